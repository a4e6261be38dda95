# A sweep on a Kubernetes cluster from 1.29 on: an Indexed Job, whose pods each run a share of the cells. It needs the image of
# deploy/container in a registry that the cluster reads, and a claim of a volume that all pods can write to. The claim is not
# in this file, so that kubectl delete -f leaves the results:
#
#   kind: PersistentVolumeClaim
#   apiVersion: v1
#   metadata: {name: choir-results}
#   spec: {accessModes: [ReadWriteMany], resources: {requests: {storage: 1Gi}}}   # and a storageClassName that has such
#
#   kubectl apply -f deploy/kubernetes/sweep.yaml
#   for end in complete failed; do kubectl wait --for=condition=$end --timeout=24h job/choir-sweep & done; wait -n; kill $(jobs -p)
#
# Afterwards `choir simulate report DIR` on the volume's directory shows all of it. A restarted pod skips finished
# cells, and resumes interrupted ones from their checkpoints. If a share fails four times, as with a cell that diverges, the
# others still run, and the job ends as Failed. Results differ between kinds of processors in the last digits, and so do the
# models' digests. Where that matters, keep the pods on one kind (nodeSelector), or set CHOIR_KERNEL=go.
apiVersion: batch/v1
kind: Job
metadata:
  name: choir-sweep
spec:
  completionMode: Indexed
  completions: 8          # shares
  parallelism: 8          # of them at a time
  backoffLimitPerIndex: 3 # a share that fails does not stop the others
  podFailurePolicy:
    rules:
      - action: Ignore # a machine that is drained or taken away is nobody's failure
        onPodConditions:
          - type: DisruptionTarget
            status: "True"
      - action: FailIndex # wrong usage: it would be wrong again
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
          image: choir # as your registry calls it, with a tag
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
            - name: JOB_COMPLETIONS # as spec.completions, which Kubernetes does not tell; it sets JOB_COMPLETION_INDEX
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
