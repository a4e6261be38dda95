# A node on each edge machine that has the label choir.example/edge=true. docs/how-to/kubernetes.md has the commands, and says what
# is different with KubeEdge. All machines join by one token; each makes its own key, and takes its machine's name.
#
#   kubectl label node MACHINE choir.example/edge=true
#   kubectl apply -f deploy/kubernetes/nodes.yaml
#
# Keys and private data are in /var/lib/choir on the machine. They outlive the pod, and so does the membership.
apiVersion: v1
kind: ConfigMap
metadata:
  name: node
data:
  # One file for all of them; CHOIR_NAME below is what differs. docs/reference/configuration.md explains all keys.
  node.yaml: |
    dir: /var/lib/choir/node
    http: 127.0.0.1:8080
    health: 127.0.0.1:9201
    log: json
    level: info
  # With hostNetwork a pod would get the machine's hosts file, where an operator may have sent the coordinators' names to a
  # forwarded port. Add names here that DNS does not know.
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
  minReadySeconds: 30 # a version that crashes soon after its start stops the upgrade
  updateStrategy:
    rollingUpdate:
      maxUnavailable: 10% # machines that are off count, too: see "Upgrading nodes" in docs/how-to/kubernetes.md
  template:
    metadata:
      labels:
        app: choir-node
    spec:
      nodeSelector:
        choir.example/edge: "true"
      # The machine's own network: its programs ask for predictions at 127.0.0.1:8080, which nobody else reaches. A NetworkPolicy
      # does not apply there, and none is needed: a node dials out, to the coordinators, and listens on loopback alone.
      hostNetwork: true
      dnsPolicy: ClusterFirstWithHostNet
      automountServiceAccountToken: false
      enableServiceLinks: false
      terminationGracePeriodSeconds: 60 # it keeps updates that are under way and ends within seconds
      securityContext:
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        seccompProfile:
          type: RuntimeDefault
      initContainers:
        - name: owner # the kubelet makes the directory for root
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
          image: choir # as your registry calls it, with a tag
          # The same at each start: a node that has enrolled resumes, with or without the token.
          args: [node, --join-file, /run/choir/node.token, --config, /etc/choir/node.yaml]
          env:
            - name: CHOIR_NAME
              valueFrom:
                fieldRef:
                  fieldPath: spec.nodeName
            - name: CHOIR_CONTEXT # where choir data, predict and feedback look for this node
              value: /var/lib/choir/context
          startupProbe: # a node that waits for its coordinators is alive; converting a large store may take hours
            exec:
              command: [/choir, node, ready, --alive, --config, /etc/choir/node.yaml]
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 8640
          # Kubernetes takes unready pods out of Services, and an upgrade replaces them all at once. A node that reaches no
          # coordinator or cannot take releases still answers predictions, so its pod stays ready.
          readinessProbe:
            exec:
              command: [/choir, node, ready, --alive, --config, /etc/choir/node.yaml]
            periodSeconds: 30
            timeoutSeconds: 5
          livenessProbe: # not whether it is ready: it answers predictions also while no coordinator can be reached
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
            optional: true # of no use once all have joined
        - name: tmp
          emptyDir: {}
