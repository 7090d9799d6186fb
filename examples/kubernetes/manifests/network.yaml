# Only the pods of the shop reach each other's cache. Add what your app needs besides: its database, for one.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: shop
  namespace: shop
spec:
  podSelector:
    matchLabels:
      app.kubernetes.io/part-of: shop
  policyTypes: ['Ingress', 'Egress']
  ingress:
    - ports:
        - protocol: TCP
          port: http
    - from:
        - podSelector:
            matchLabels:
              app.kubernetes.io/part-of: shop
      ports:
        - protocol: TCP
          port: groupcache
  egress:
    - to:
        - podSelector:
            matchLabels:
              app.kubernetes.io/part-of: shop
      ports:
        - protocol: TCP
          port: groupcache
    # DNS, by which they find each other. Wherever it is: on GKE, and with NodeLocal DNSCache, it is no pod that a selector finds.
    - ports:
        - protocol: UDP
          port: 53
        - protocol: TCP
          port: 53
        # OpenShift's pods for DNS listen here
        - protocol: UDP
          port: 5353
        - protocol: TCP
          port: 5353
