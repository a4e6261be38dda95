# Takes the first coordinator's directory from the machine on which the federation was founded to that coordinator's volume.
# docs/how-to/kubernetes.md has the commands. The pod is deleted afterwards; the claim stays, and coordinator-0 takes it over by its name.
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: data-coordinator-0
spec: # as volumeClaimTemplates in coordinators.yaml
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
      image: busybox:1.37 # kubectl cp needs its tar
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
