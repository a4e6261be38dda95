# Gives each coordinator an external address, for nodes that cannot reach the pods directly:
# KubeEdge machines, machines in other Kubernetes clusters, and machines without Kubernetes. See
# docs/how-to/kubernetes.md for what to change before you create the federation.
apiVersion: v1
kind: Service
metadata:
  name: coordinator-0
spec:
  type: LoadBalancer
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
  type: LoadBalancer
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
  type: LoadBalancer
  publishNotReadyAddresses: true
  selector:
    statefulset.kubernetes.io/pod-name: coordinator-2
  ports:
    - name: choir
      port: 7101
