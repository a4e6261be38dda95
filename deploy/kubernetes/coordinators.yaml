# Three coordinators, which go on while any two of them run. docs/how-to/kubernetes.md has the commands before and after
#
#   kubectl apply -f deploy/kubernetes/coordinators.yaml
#
# and says what to do about backups, upgrades and lost volumes. No pod gets the federation's root key.
# The Secret root-key holds a backup of it, encrypted with a passphrase that stays out of the cluster.
apiVersion: v1
kind: ConfigMap
metadata:
  name: coordinator
data:
  # One file for all of them; CHOIR_NAME and CHOIR_ADDRESS below are what differs. docs/reference/configuration.md explains all keys.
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
# Gives each coordinator a name in DNS: coordinator-0.coordinators.choir.svc, and so on.
apiVersion: v1
kind: Service
metadata:
  name: coordinators
spec:
  clusterIP: None
  publishNotReadyAddresses: true # they find each other before they are ready: that takes a majority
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
  replicas: 3 # an odd number; one more needs a token and an approval
  podManagementPolicy: Parallel # after an outage the first alone would never be ready, and the others would wait for it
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
      terminationGracePeriodSeconds: 60 # it hands leadership on and ends within seconds
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch # Always would open the keys on the volume to the group, and choir then refuses them
        seccompProfile:
          type: RuntimeDefault
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution: # each on a machine of its own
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
          image: choir # as your registry calls it, with a tag
          # The same at each start: a coordinator that has joined resumes, with or without its token.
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
            - name: CHOIR_ADDRESS # stays for good in the federation's log, in tokens and in contexts
              value: $(CHOIR_NAME).coordinators.$(NAMESPACE).svc:7101
          ports:
            - name: choir
              containerPort: 7101
            - name: metrics
              containerPort: 9301
          startupProbe: # until somebody has approved it, for at most a day; then it asks again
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
          livenessProbe: # not whether it is ready: without a majority none is, and a restart would not help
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
                  optional: true # of no use once all have joined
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
# Machines are drained one at a time, so that a majority stays.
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
        - ipBlock: # nodes and operators come from the machines' networks: name yours. Each shows a certificate or a token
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
