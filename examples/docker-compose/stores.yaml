# docker compose --file stores.yaml up: two stores keep the values, and the app's containers are client-only members.
# Each store is a service of its own, because Compose recreates all replicas of a service at once. See the README.
services:
  store-a: &store
    build: ../kubernetes
    command: ['node_modules/.bin/groupcache', 'store']
    networks:
      default:
        # DNS resolves this name to the addresses of both stores
        aliases: [store]
    environment:
      GROUPCACHE_CLUSTER: shop
      GROUPCACHE_LISTEN: /ip4/0.0.0.0/tcp/4001
      GROUPCACHE_DISCOVERY: dns:store:4001
      GROUPCACHE_SECRET_FILE: /run/secrets/cache
      # the container needs 1.5 times as much, plus 350 MB; see docs/performance.md#memory
      GROUPCACHE_MAX_BYTES: 1GB
    secrets:
      - cache
    # time to hand over to the other store
    stop_grace_period: 20s
    healthcheck:
      test: ['CMD', 'node', '--eval', 'fetch("http://127.0.0.1:4580/readyz").then(({ ok }) => process.exit(ok ? 0 : 1))']
      interval: 10s
      timeout: 5s
      start_period: 30s

  store-b: *store

  app:
    build: ../kubernetes
    environment:
      PORT: '8080'
      CACHE_PORT: '4001'
      CACHE_HOSTNAME: store
      # client-only: the app owns no keys, and needs no open cache port
      CACHE_WEIGHT: '0'
      CACHE_SECRET_FILE: /run/secrets/cache
    secrets:
      - cache
    ports:
      - 127.0.0.1:8080-8082:8080
    deploy:
      replicas: 3
    stop_grace_period: 30s

secrets:
  cache:
    # openssl rand -base64 32 > cache-secret
    file: ./cache-secret
