# Two stores that keep the values of the app. In manifests/deployment.yaml, CACHE_HOSTNAME is shop-store.shop.svc.cluster.local then, and CACHE_WEIGHT '0'.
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
  # one is replaced after the other, and hands its values over
  replicas: 2
  # ready means that a store answers: it needs time to meet the other one, before that one is told to end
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
            # the same place on the ring after a restart
            - name: GROUPCACHE_NAME
              valueFrom:
                fieldRef:
                  fieldPath: metadata.name
            - name: GROUPCACHE_SECRET
              valueFrom:
                secretKeyRef:
                  name: shop-cache
                  key: secret
          readinessProbe:
            exec:
              command: ['node_modules/.bin/groupcache', 'status']
            periodSeconds: 10
            timeoutSeconds: 5
          resources:
            requests:
              cpu: 100m
              memory: 6Gi
            # 1.6 times its values
            limits:
              memory: 7Gi
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: ['ALL']
