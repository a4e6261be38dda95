# Runs a sweep on Kubernetes 1.29 or later as an Indexed Job. Each pod runs one shard of the sweep's
# cells. You need the image from deploy/container in a registry that the cluster can pull from, and
# a volume claim that all pods can write to. Create the claim separately, so that kubectl delete -f
# does not delete the results:
#
#   kind: PersistentVolumeClaim
#   apiVersion: v1
#   metadata: {name: choir-results}
#   spec: {accessModes: [ReadWriteMany], resources: {requests: {storage: 1Gi}}}   # add a storageClassName if needed
#
#   kubectl apply -f deploy/kubernetes/sweep.yaml
#   for end in complete failed; do kubectl wait --for=condition=$end --timeout=24h job/choir-sweep & done; wait -n; kill $(jobs -p)
#
# Afterwards, run `choir simulate report DIR` on the volume's directory to see all results. A
# restarted pod skips finished cells and resumes interrupted cells from their checkpoints. If a
# shard fails four times, for example because a cell diverges, the other shards still run and the
# Job ends as Failed. Results differ in the last digits between processor types, so model digests
# differ too. To avoid that, keep the pods on one processor type (nodeSelector), or set
# CHOIR_KERNEL=go.
apiVersion: batch/v1
kind: Job
metadata:
  name: choir-sweep
spec:
  completionMode: Indexed
  completions: 8          # number of shards
  parallelism: 8          # shards that run at the same time
  backoffLimitPerIndex: 3 # a failed shard does not stop the others
  podFailurePolicy:
    rules:
      - action: Ignore # a drained or removed machine does not count as a failure
        onPodConditions:
          - type: DisruptionTarget
            status: "True"
      - action: FailIndex # a usage error, which a retry would not fix
        onExitCodes:
          operator: In
          values: [2]
  template:
    spec:
      restartPolicy: Never
      automountServiceAccountToken: false
      securityContext:
        fsGroup: 65532
        seccompProfile:
          type: RuntimeDefault
      containers:
        - name: choir
          image: choir # replace with the image name and tag in your registry
          args:
            - simulate
            - sweep
            - quick
            - --grid
            - local.learning_rate=0.03,0.1,0.3
            - --grid
            - strategy.server_rate=0.3,1
            - --seeds
            - 0-9
            - --out
            - /results/rates
          env:
            - name: JOB_COMPLETIONS # must equal spec.completions; Kubernetes sets only JOB_COMPLETION_INDEX
              value: "8"
          resources:
            requests:
              cpu: "2"
              memory: 512Mi
            limits:
              cpu: "2"
              memory: 2Gi
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            runAsNonRoot: true
            runAsUser: 65532
            capabilities:
              drop: [ALL]
          volumeMounts:
            - name: results
              mountPath: /results
      volumes:
        - name: results
          persistentVolumeClaim:
            claimName: choir-results # ReadWriteMany
