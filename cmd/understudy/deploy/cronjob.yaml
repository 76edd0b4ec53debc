# Daily backups of the cluster that "understudy gen kubernetes" describes. See docs/operate/kubernetes.md.

apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: understudy-backups
spec:
  accessModes: [ReadWriteOnce]
  resources:
    requests: {storage: 20Gi} # the backups that are kept, the one being written, and its temporary files
---
apiVersion: batch/v1
kind: CronJob
metadata:
  name: understudy-backup
spec:
  schedule: "0 3 * * *"
  timeZone: Etc/UTC
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      backoffLimit: 3
      activeDeadlineSeconds: 43200 # a job that hangs must not hold up the next one
      template:
        metadata:
          # Not the label of the nodes, whose services and disruption budget would otherwise select this pod.
          labels: {app.kubernetes.io/name: understudy-backup}
        spec:
          restartPolicy: Never
          automountServiceAccountToken: false
          enableServiceLinks: false # service link variables would also start with UNDERSTUDY_
          securityContext:
            runAsNonRoot: true
            runAsUser: 65532
            runAsGroup: 65532
            fsGroup: 65532
            fsGroupChangePolicy: OnRootMismatch
            seccompProfile: {type: RuntimeDefault}
          containers:
            - name: backup
              image: understudy:latest # replace with the image of the nodes, and update both together
              imagePullPolicy: IfNotPresent
              # Writes /backups/understudy-TIME.rdb, and then deletes all but the newest seven backups.
              command: [understudy, backup, /backups]
              env:
                - name: NAMESPACE
                  valueFrom: {fieldRef: {fieldPath: metadata.namespace}}
                - {name: UNDERSTUDY_ADDR, value: "understudy-nodes.$(NAMESPACE).svc:7100"}
                - {name: UNDERSTUDY_SECRET_FILE, value: /etc/understudy/secret}
                - {name: UNDERSTUDY_SECRET_STRICT, value: "true"}
                - {name: UNDERSTUDY_KEEP, value: "7"}
              resources:
                requests: {cpu: 500m, memory: 1Gi}
                limits: {memory: 1Gi} # must hold the largest partition
              securityContext:
                allowPrivilegeEscalation: false
                readOnlyRootFilesystem: true
                capabilities: {drop: [ALL]}
              volumeMounts:
                - {name: backups, mountPath: /backups}
                - {name: secret, mountPath: /etc/understudy, readOnly: true}
          volumes:
            - name: backups
              persistentVolumeClaim: {claimName: understudy-backups}
            - name: secret
              secret: {secretName: understudy, defaultMode: 0440}
