# A template of the Secret. Create the real one with kubectl, as the README shows. The app refuses to start with this value.
apiVersion: v1
kind: Secret
metadata:
  name: shop-cache
  namespace: shop
type: Opaque
stringData:
  secret: 'replace me: openssl rand -base64 32'
