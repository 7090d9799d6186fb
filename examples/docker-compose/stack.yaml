# docker stack deploy --compose-file stack.yaml shop: the same app on a swarm, which builds no images and publishes one port for all containers.
services:
  app:
    image: shop:1.0.0
    environment:
      PORT: '8080'
      CACHE_PORT: '4001'
      # on a swarm, a service's name is one virtual address; tasks.NAME has a record for each container
      CACHE_HOSTNAME: tasks.app
      CACHE_SECRET_FILE: /run/secrets/cache
    secrets:
      - cache
    # published on all interfaces of every host in the swarm
    ports:
      - 8080:8080
    deploy:
      replicas: 3
      update_config:
        # the new container starts first; then the old one hands over its values and stops
        order: start-first
        parallelism: 1
        # time for the new container to find the others and receive its values
        delay: 20s
    # time for the requests in progress and the hand-over; the default is 10 s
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
