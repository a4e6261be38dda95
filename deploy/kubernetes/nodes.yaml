# Runs a node on each edge machine that has the label choir.example/edge=true. All nodes join with
# the same token. Each generates its own key and is named after its machine. See
# docs/how-to/kubernetes.md for the commands, and for what differs with KubeEdge.
#
#   kubectl label node MACHINE choir.example/edge=true
#   kubectl apply -f deploy/kubernetes/nodes.yaml
#
# Keys and private data are stored in /var/lib/choir on the machine, so the data and the node's
# membership survive when the pod is replaced.
apiVersion: v1
kind: ConfigMap
metadata:
  name: node
data:
  # All nodes share this file; only CHOIR_NAME below differs. See docs/reference/configuration.md
  # for all keys.
  node.yaml: |
    dir: /var/lib/choir/node
    http: 127.0.0.1:8080
    health: 127.0.0.1:9201
    log: json
    level: info
  # Replaces the machine's hosts file, which a pod with hostNetwork would otherwise inherit. An
  # operator may have pointed the coordinators' names at a forwarded port in that file. Add any
  # names here that DNS does not resolve.
  hosts: |
    127.0.0.1 localhost
    ::1 localhost
---
apiVersion: apps/v1
kind: DaemonSet
metadata:
  name: node
spec:
  selector:
    matchLabels:
      app: choir-node
  minReadySeconds: 30 # halts the upgrade if the new version crashes soon after starting
  updateStrategy:
    rollingUpdate:
      maxUnavailable: 10% # includes offline machines; see "Upgrading nodes" in docs/how-to/kubernetes.md
  template:
    metadata:
      labels:
        app: choir-node
    spec:
      nodeSelector:
        choir.example/edge: "true"
      # Uses the host network, so that programs on the machine, and only those, can request
      # predictions at 127.0.0.1:8080. A NetworkPolicy does not apply to the host network. None is
      # needed, because a node only connects out to the coordinators and listens on loopback.
      hostNetwork: true
      dnsPolicy: ClusterFirstWithHostNet
      automountServiceAccountToken: false
      enableServiceLinks: false
      terminationGracePeriodSeconds: 60 # shutdown saves pending updates and takes seconds
      securityContext:
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        seccompProfile:
          type: RuntimeDefault
      initContainers:
        - name: owner # changes the owner of the directory, which the kubelet creates as root
          image: busybox:1.37
          command: [chown, "65532:65532", /var/lib/choir]
          resources:
            requests:
              cpu: 10m
              memory: 16Mi
            limits:
              memory: 64Mi
          securityContext:
            runAsUser: 0
            runAsGroup: 0
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: [ALL]
              add: [CHOWN]
          volumeMounts:
            - name: data
              mountPath: /var/lib/choir
      containers:
        - name: choir
          image: choir # replace with the image name and tag in your registry
          # The arguments are the same on every start. A node that has already enrolled resumes and
          # does not need the token.
          args: [node, --join-file, /run/choir/node.token, --config, /etc/choir/node.yaml]
          env:
            - name: CHOIR_NAME
              valueFrom:
                fieldRef:
                  fieldPath: spec.nodeName
            - name: CHOIR_CONTEXT # lets choir data, predict and feedback find this node
              value: /var/lib/choir/context
          startupProbe: # passes while waiting for coordinators; migrating a large store may take hours
            exec:
              command: [/choir, node, ready, --alive, --config, /etc/choir/node.yaml]
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 8640
          # Kubernetes removes unready pods from Services, and an upgrade replaces all unready pods
          # at once. A node that cannot reach a coordinator or install releases still serves
          # predictions, so its pod stays ready.
          readinessProbe:
            exec:
              command: [/choir, node, ready, --alive, --config, /etc/choir/node.yaml]
            periodSeconds: 30
            timeoutSeconds: 5
          livenessProbe: # not readiness, as a node serves predictions even without coordinators
            exec:
              command: [/choir, node, ready, --alive, --config, /etc/choir/node.yaml]
            periodSeconds: 60
            timeoutSeconds: 5
            failureThreshold: 4
          resources:
            requests:
              cpu: 100m
              memory: 128Mi
            limits:
              memory: 1Gi
          securityContext:
            runAsNonRoot: true
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: [ALL]
          volumeMounts:
            - name: data
              mountPath: /var/lib/choir
            - name: config
              mountPath: /etc/choir
            - name: config
              mountPath: /etc/hosts
              subPath: hosts
            - name: secrets
              mountPath: /run/choir
            - name: tmp
              mountPath: /tmp
      volumes:
        - name: data
          hostPath:
            path: /var/lib/choir
            type: DirectoryOrCreate
        - name: config
          configMap:
            name: node
        - name: secrets
          secret:
            secretName: node-token
            defaultMode: 0440
            optional: true # not needed once all nodes have joined
        - name: tmp
          emptyDir: {}
