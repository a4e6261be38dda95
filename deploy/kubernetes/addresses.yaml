# An address outside of the cluster for each coordinator, for nodes that cannot reach its pods: machines of KubeEdge, of other
# clusters, and those without Kubernetes. docs/how-to/kubernetes.md says what to change before the federation is founded.
apiVersion: v1
kind: Service
metadata:
  name: coordinator-0
spec:
  type: LoadBalancer
  publishNotReadyAddresses: true # coordinators find each other here, too, before they are ready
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
