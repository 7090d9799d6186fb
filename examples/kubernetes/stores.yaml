# Two stores that keep the app's values. In manifests/deployment.yaml, set CACHE_HOSTNAME to shop-store.shop.svc.cluster.local, and CACHE_WEIGHT to '0'.
apiVersion: v1
kind: Service
metadata:
  name: shop-store
  namespace: shop
spec:
  clusterIP: None
  # so that a store is found as soon as it listens
  publishNotReadyAddresses: true
  selector:
    app.kubernetes.io/name: shop-store
  ports:
    - name: groupcache
      port: 4001
      targetPort: groupcache
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: shop-store
  namespace: shop
spec:
  serviceName: shop-store
  # a store that stops hands its values over to the other
  replicas: 2
  # a new store is ready when it has joined, and needs a moment more to receive its values before the other one stops
  minReadySeconds: 10
  selector:
    matchLabels:
      app.kubernetes.io/name: shop-store
  template:
    metadata:
      labels:
        # The app's Service selects the name `shop`, and must not send its traffic here.
        app.kubernetes.io/name: shop-store
        app.kubernetes.io/part-of: shop
    spec:
      terminationGracePeriodSeconds: 30
      automountServiceAccountToken: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 1000
        seccompProfile:
          type: RuntimeDefault
      containers:
        - name: store
          image: shop:1.0.0
          command: ['node_modules/.bin/groupcache', 'store']
          ports:
            - name: groupcache
              containerPort: 4001
          env:
            - name: GROUPCACHE_CLUSTER
              value: shop
            - name: GROUPCACHE_LISTEN
              value: /ip4/0.0.0.0/tcp/4001
            - name: GROUPCACHE_DISCOVERY
              value: dns:shop-store.shop.svc.cluster.local:4001
            - name: GROUPCACHE_MAX_BYTES
              value: 4GB
            # a stable name gives the store the same keys after a restart
            - name: GROUPCACHE_NAME
              valueFrom:
                fieldRef:
                  fieldPath: metadata.name
            - name: GROUPCACHE_SECRET
              valueFrom:
                secretKeyRef:
                  name: shop-cache
                  key: secret
          # the store's HTTP server listens on loopback, which an httpGet probe cannot reach
          readinessProbe:
            exec:
              command: ['node', '--eval', 'fetch("http://127.0.0.1:4580/readyz").then(({ ok }) => process.exit(ok ? 0 : 1))']
            periodSeconds: 10
            timeoutSeconds: 5
          resources:
            requests:
              # on a busy node a pod gets no more than this, and a hand-over needs CPU time
              cpu: '1'
              memory: 6Gi
            # at least 1.5 × GROUPCACHE_MAX_BYTES + 350 MB; see docs/performance.md#memory
            limits:
              memory: 7Gi
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: ['ALL']
---
# Draining nodes must leave a store running.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: shop-store
  namespace: shop
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      app.kubernetes.io/name: shop-store
