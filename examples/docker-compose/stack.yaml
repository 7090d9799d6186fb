# docker stack deploy --compose-file stack.yaml shop: the same on a swarm, which builds no images and publishes one port for all containers.
services:
  app:
    image: shop:1.0.0
    environment:
      PORT: '8080'
      CACHE_PORT: '4001'
      # the name of a service is one address for all its containers here; tasks.NAME has a record for each
      CACHE_HOSTNAME: tasks.app
      CACHE_SECRET_FILE: /run/secrets/cache
    secrets:
      - cache
    # at each host of the swarm, on all its interfaces
    ports:
      - 8080:8080
    deploy:
      replicas: 3
      update_config:
        # one comes, then one goes, and hands over what it has
        order: start-first
        parallelism: 1
        # the new one finds the others, and gets what is its own
        delay: 20s
    # the requests under way, and up to 5 s of handing over; 10 s otherwise
    stop_grace_period: 30s
    # A container is listed in tasks.app only while it is healthy, so its health must not depend on finding the others.
    healthcheck:
      test: ['CMD', 'node', '-e', "fetch('http://127.0.0.1:8080/healthz').then(({ ok }) => process.exit(ok ? 0 : 1), () => process.exit(1))"]
      interval: 5s
      timeout: 3s
      start_period: 30s

secrets:
  cache:
    # openssl rand -base64 32 > cache-secret
    file: ./cache-secret
