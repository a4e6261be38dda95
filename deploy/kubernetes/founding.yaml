# A helper pod for copying the first coordinator's directory from the machine where you created the
# federation to that coordinator's volume. See docs/how-to/kubernetes.md for the commands. Delete
# the pod afterwards. The claim remains, and coordinator-0 finds it by name.
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: data-coordinator-0
spec: # must match volumeClaimTemplates in coordinators.yaml
  accessModes: [ReadWriteOnce]
  resources:
    requests:
      storage: 10Gi
---
apiVersion: v1
kind: Pod
metadata:
  name: founding
spec:
  restartPolicy: Never
  automountServiceAccountToken: false
  terminationGracePeriodSeconds: 0
  securityContext:
    runAsNonRoot: true
    runAsUser: 65532
    runAsGroup: 65532
    fsGroup: 65532
    fsGroupChangePolicy: OnRootMismatch
    seccompProfile:
      type: RuntimeDefault
  containers:
    - name: files
      image: busybox:1.37 # provides tar, which kubectl cp needs
      command: [sleep, "3600"]
      resources:
        requests:
          cpu: 10m
          memory: 16Mi
        limits:
          memory: 64Mi
      securityContext:
        allowPrivilegeEscalation: false
        readOnlyRootFilesystem: true
        capabilities:
          drop: [ALL]
      volumeMounts:
        - name: data
          mountPath: /var/lib/choir
  volumes:
    - name: data
      persistentVolumeClaim:
        claimName: data-coordinator-0
