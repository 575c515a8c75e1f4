# Saves a backup of the cluster demo on a volume every night, and keeps it for 30 days.
#   kubectl apply -f examples/backup.yaml
#   kubectl create job backup-now --from=cronjob/demo-backup
# A job with the variable RESTORE restores that file instead: see "Backup and restore" in docs/kubernetes.md.
apiVersion: batch/v1
kind: CronJob
metadata: {name: demo-backup}
spec:
  schedule: "17 3 * * *"
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      activeDeadlineSeconds: 1800
      template:
        spec:
          serviceAccountName: demo-backup
          restartPolicy: Never
          securityContext:
            runAsNonRoot: true
            # On OpenShift, leave out these two.
            runAsUser: 65532
            fsGroup: 65532
            seccompProfile: {type: RuntimeDefault}
          containers:
            - name: backup
              image: docker.io/alpine/k8s:1.31.1   # or any image with kubectl and a shell
              command:
                - sh
                - -euc
                - |
                  cd /backups
                  if [ -n "${RESTORE:-}" ]; then
                    exec kubectl exec -i demo-0 -c kapacitord -- kapacitor restore - < "$RESTORE"
                  fi
                  umask 077
                  kubectl exec demo-0 -c kapacitord -- kapacitor backup - > partial
                  mv partial "demo-$(date -u +%Y%m%d-%H%M%S).redb"
                  find . -maxdepth 1 -name 'demo-*.redb' -mtime +30 -delete
                  ls -l
              securityContext:
                allowPrivilegeEscalation: false
                capabilities: {drop: [ALL]}
              volumeMounts: [{name: backups, mountPath: /backups}]
          volumes: [{name: backups, persistentVolumeClaim: {claimName: demo-backup}}]
---
# Choose a storage class that does not fail together with the members' volumes.
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: demo-backup}
spec:
  accessModes: [ReadWriteOnce]
  resources: {requests: {storage: 2Gi}}
---
apiVersion: v1
kind: ServiceAccount
metadata: {name: demo-backup}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {name: demo-backup}
rules:
  - {apiGroups: [""], resources: [pods], resourceNames: [demo-0], verbs: [get]}
  - {apiGroups: [""], resources: [pods/exec], resourceNames: [demo-0], verbs: [get, create]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {name: demo-backup}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: demo-backup}
subjects: [{kind: ServiceAccount, name: demo-backup}]
