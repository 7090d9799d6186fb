image: shop:1.0.0
replicas: 3
# the name of a Secret in the release's namespace, with the cache's secret under the key `secret`:
# kubectl create secret generic shop-cache --from-literal=secret="$(openssl rand -base64 32)"
secretName: shop-cache
clusterDomain: cluster.local
memory: 512Mi
