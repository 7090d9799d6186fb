apiVersion: apps/v1
kind: Deployment
metadata:
  name: shop
  namespace: shop
  labels:
    app.kubernetes.io/name: shop
spec:
  replicas: 3
  selector:
    matchLabels:
      app.kubernetes.io/name: shop
  # The default rolling update keeps the values. A quorum needs a slower one: see docs/coherence.md.
  template:
    metadata:
      labels:
        app.kubernetes.io/name: shop
        # The network policy selects this label, which stores carry too.
        app.kubernetes.io/part-of: shop
    spec:
      # time for preStop (5 s), and for the hand-over, the requests and the writes in progress (20 s)
      terminationGracePeriodSeconds: 30
      # the app does not use the Kubernetes API
      automountServiceAccountToken: false
      # spread the pods, so that they do not all fail with one node
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              app.kubernetes.io/name: shop
      securityContext:
        runAsNonRoot: true
        runAsUser: 1000
        seccompProfile:
          type: RuntimeDefault
      containers:
        - name: shop
          image: shop:1.0.0
          ports:
            - name: http
              containerPort: 8080
            - name: groupcache
              containerPort: 4001
          env:
            - name: PORT
              value: '8080'
            - name: CACHE_PORT
              value: '4001'
            # SERVICE.NAMESPACE.svc.CLUSTER-DOMAIN of the headless service
            - name: CACHE_HOSTNAME
              value: shop-cache.shop.svc.cluster.local
            # the app includes this name in its responses
            - name: POD_NAME
              valueFrom:
                fieldRef:
                  fieldPath: metadata.name
            - name: CACHE_SECRET
              valueFrom:
                secretKeyRef:
                  name: shop-cache
                  key: secret
          # a pod that has not started after a minute is restarted
          startupProbe:
            httpGet:
              path: /healthz
              port: http
            periodSeconds: 2
            failureThreshold: 30
          readinessProbe:
            httpGet:
              path: /healthz
              port: http
            periodSeconds: 2
            failureThreshold: 2
          livenessProbe:
            httpGet:
              path: /healthz
              port: http
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 3
          lifecycle:
            # requests keep arriving until all load balancers know that this pod is stopping
            preStop:
              exec:
                command: ['sleep', '5']
          resources:
            requests:
              # on a busy node a pod gets no more than this, and a hand-over needs CPU time
              cpu: 500m
              memory: 256Mi
            # at least 1.5 × maxBytes + 350 MB + what the app needs; see docs/performance.md#memory
            # without the option, maxBytes is up to a quarter of this limit
            limits:
              memory: 768Mi
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: ['ALL']
