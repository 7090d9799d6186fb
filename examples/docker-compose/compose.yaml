# docker compose up: three containers of the app of ../kubernetes that share one cache.
services:
  app:
    build: ../kubernetes
    environment:
      PORT: '8080'
      CACHE_PORT: '4001'
      # this service's own name: compose's DNS server answers it with the addresses of all its containers
      CACHE_HOSTNAME: app
      CACHE_SECRET_FILE: /run/secrets/cache
    secrets:
      - cache
    # one for each container; a proxy in front of them is what one uses in production
    ports:
      - 127.0.0.1:8080-8082:8080
    deploy:
      replicas: 3
    # the requests under way, and up to 5 s of handing over; 10 s otherwise
    stop_grace_period: 30s
    healthcheck:
      test: ['CMD', 'node', '-e', "fetch('http://127.0.0.1:8080/healthz').then(({ ok }) => process.exit(ok ? 0 : 1), () => process.exit(1))"]
      interval: 5s
      timeout: 3s
      start_period: 30s

secrets:
  cache:
    # openssl rand -base64 32 > cache-secret
    file: ./cache-secret
