# The Service for the shop's clients.
apiVersion: v1
kind: Service
metadata:
  name: {{ .Release.Name }}
  namespace: {{ .Release.Namespace }}
spec:
  selector:
    app.kubernetes.io/instance: {{ .Release.Name }}
  ports:
    - name: http
      port: 80
      targetPort: http
---
# The Service through which the pods find each other. It is headless, so its name has a DNS record for each pod.
apiVersion: v1
kind: Service
metadata:
  name: {{ .Release.Name }}-cache
  namespace: {{ .Release.Namespace }}
spec:
  clusterIP: None
  # pods become ready after they have found each other, so DNS must list them before that
  publishNotReadyAddresses: true
  selector:
    app.kubernetes.io/instance: {{ .Release.Name }}
  ports:
    - name: groupcache
      port: 4001
      targetPort: groupcache
