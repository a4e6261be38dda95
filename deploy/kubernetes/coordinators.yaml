# Three coordinators. The federation stays available while any two of them are running.
#
#   kubectl apply -f deploy/kubernetes/coordinators.yaml
#
# See docs/how-to/kubernetes.md for the commands to run before and after this one, and for backups,
# upgrades and lost volumes. No pod receives the federation's root key. The Secret root-key holds a
# backup of that key, encrypted with a passphrase that is kept outside Kubernetes.
apiVersion: v1
kind: ConfigMap
metadata:
  name: coordinator
data:
  # All coordinators share this file; only CHOIR_NAME and CHOIR_ADDRESS below differ. See
  # docs/reference/configuration.md for all keys.
  coordinator.yaml: |
    cluster: shop
    listen: 0.0.0.0:7101
    dir: /var/lib/choir/coordinator
    health: 127.0.0.1:9101
    log: json
    level: info
    metrics:
      listen: 0.0.0.0:9301
      token_file: /run/choir/metrics.token
---
# Gives each coordinator a DNS name, such as coordinator-0.coordinators.choir.svc.
apiVersion: v1
kind: Service
metadata:
  name: coordinators
spec:
  clusterIP: None
  publishNotReadyAddresses: true # coordinators must reach each other to become ready
  selector:
    app: choir-coordinator
  ports:
    - name: choir
      port: 7101
    - name: metrics
      port: 9301
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: coordinator
spec:
  serviceName: coordinators
  replicas: 3 # use an odd number; each added coordinator needs a token and an approval
  podManagementPolicy: Parallel # an ordered start would deadlock, as readiness needs a majority
  minReadySeconds: 10
  selector:
    matchLabels:
      app: choir-coordinator
  template:
    metadata:
      labels:
        app: choir-coordinator
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      terminationGracePeriodSeconds: 60 # shutdown transfers leadership and takes seconds
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch # Always would make the keys group-readable at every start
        seccompProfile:
          type: RuntimeDefault
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution: # one coordinator per machine
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels:
                  app: choir-coordinator
      topologySpreadConstraints:
        - topologyKey: topology.kubernetes.io/zone
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              app: choir-coordinator
      containers:
        - name: choir
          image: choir # replace with the image name and tag in your registry
          # The arguments are the same on every start. A coordinator that has already joined resumes
          # and does not need its token.
          args: [coordinator, --join, /run/choir/$(CHOIR_NAME).token, --config, /etc/choir/coordinator.yaml]
          env:
            - name: CHOIR_NAME
              valueFrom:
                fieldRef:
                  fieldPath: metadata.name
            - name: NAMESPACE
              valueFrom:
                fieldRef:
                  fieldPath: metadata.namespace
            - name: CHOIR_ADDRESS # recorded permanently in the federation's log, tokens and contexts
              value: $(CHOIR_NAME).coordinators.$(NAMESPACE).svc:7101
          ports:
            - name: choir
              containerPort: 7101
            - name: metrics
              containerPort: 9301
          startupProbe: # waits up to a day for approval; after a restart it applies again
            exec:
              command: [/choir, coordinator, ready, --alive, --config, /etc/choir/coordinator.yaml]
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 8640
          readinessProbe:
            exec:
              command: [/choir, coordinator, ready, --config, /etc/choir/coordinator.yaml]
            periodSeconds: 10
            timeoutSeconds: 5
          livenessProbe: # not readiness, which needs a majority that a restart cannot restore
            exec:
              command: [/choir, coordinator, ready, --alive, --config, /etc/choir/coordinator.yaml]
            periodSeconds: 30
            timeoutSeconds: 5
            failureThreshold: 4
          resources:
            requests:
              cpu: 250m
              memory: 256Mi
            limits:
              memory: 2Gi
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: [ALL]
          volumeMounts:
            - name: data
              mountPath: /var/lib/choir
            - name: config
              mountPath: /etc/choir
            - name: secrets
              mountPath: /run/choir
            - name: tmp
              mountPath: /tmp
      volumes:
        - name: config
          configMap:
            name: coordinator
        - name: secrets
          projected:
            defaultMode: 0440
            sources:
              - secret:
                  name: coordinator-metrics
              - secret:
                  name: coordinator-tokens
                  optional: true # not needed once all coordinators have joined
        - name: tmp
          emptyDir: {}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests:
            storage: 10Gi
---
# Drains machines one at a time, so that a majority of the coordinators keeps running.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: coordinator
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      app: choir-coordinator
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: coordinator
spec:
  podSelector:
    matchLabels:
      app: choir-coordinator
  policyTypes: [Ingress]
  ingress:
    - ports:
        - port: 7101
      from:
        - podSelector: # the other coordinators
            matchLabels:
              app: choir-coordinator
        - ipBlock: # set to your nodes' and operators' networks; callers need a certificate or token
            cidr: 10.0.0.0/8
        - ipBlock:
            cidr: 172.16.0.0/12
        - ipBlock:
            cidr: 192.168.0.0/16
    - ports:
        - port: 9301
      from:
        - namespaceSelector: # where Prometheus runs
            matchLabels:
              kubernetes.io/metadata.name: monitoring
