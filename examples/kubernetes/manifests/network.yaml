# Only the shop's pods may reach each other's cache port. Add what else your app needs, such as its database.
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
    # The pods find each other through DNS. Allow any address: on GKE and with NodeLocal DNSCache, no pod selector matches the server.
    - ports:
        - protocol: UDP
          port: 53
        - protocol: TCP
          port: 53
        # OpenShift's DNS pods listen on this port
        - protocol: UDP
          port: 5353
        - protocol: TCP
          port: 5353
