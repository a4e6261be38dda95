# Publishes the coordinators on port 443 of your ingress controller, each under its own host name.
# This serves nodes that cannot reach the pods directly: KubeEdge machines, machines in other
# Kubernetes clusters, and machines without Kubernetes. The controller ends TLS, and must forward
# WebSockets. See docs/how-to/kubernetes.md for what to change before you create the federation.
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata:
  name: coordinators
spec:
  tls:
    - hosts: [coordinator-0.choir.example, coordinator-1.choir.example, coordinator-2.choir.example]
      secretName: coordinators-tls # a certificate for these names that the nodes' systems trust
  rules:
    - host: coordinator-0.choir.example
      http:
        paths:
          - path: /choir
            pathType: Exact
            backend:
              service:
                name: coordinator-0
                port:
                  name: choir
    - host: coordinator-1.choir.example
      http:
        paths:
          - path: /choir
            pathType: Exact
            backend:
              service:
                name: coordinator-1
                port:
                  name: choir
    - host: coordinator-2.choir.example
      http:
        paths:
          - path: /choir
            pathType: Exact
            backend:
              service:
                name: coordinator-2
                port:
                  name: choir
---
apiVersion: v1
kind: Service
metadata:
  name: coordinator-0
spec:
  publishNotReadyAddresses: true # coordinators also use this address before they are ready
  selector:
    statefulset.kubernetes.io/pod-name: coordinator-0
  ports:
    - name: choir
      port: 7101
---
apiVersion: v1
kind: Service
metadata:
  name: coordinator-1
spec:
  publishNotReadyAddresses: true
  selector:
    statefulset.kubernetes.io/pod-name: coordinator-1
  ports:
    - name: choir
      port: 7101
---
apiVersion: v1
kind: Service
metadata:
  name: coordinator-2
spec:
  publishNotReadyAddresses: true
  selector:
    statefulset.kubernetes.io/pod-name: coordinator-2
  ports:
    - name: choir
      port: 7101
---
# Adds the ingress controller to the callers that coordinators.yaml allows.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: coordinator-ingress
spec:
  podSelector:
    matchLabels:
      app: choir-coordinator
  policyTypes: [Ingress]
  ingress:
    - ports:
        - port: 7101
      from:
        - namespaceSelector: # where the ingress controller runs
            matchLabels:
              kubernetes.io/metadata.name: ingress
