# Continuous archive of the cluster that "understudy gen kubernetes" describes. See docs/operate/kubernetes.md.

# Unlike a Deployment, a StatefulSet starts no new pod while the old pod may still be writing.
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: understudy-archive
spec:
  replicas: 1 # an archive has one writer
  serviceName: understudy-archive # nothing connects to the pod, so this service need not exist
  selector:
    matchLabels: {app.kubernetes.io/name: understudy-archive}
  template:
    metadata:
      # Not the label of the nodes, whose services and disruption budget would otherwise select this pod.
      labels: {app.kubernetes.io/name: understudy-archive}
    spec:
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
        - name: archive
          image: understudy:latest # replace with the image of the nodes, and update both together
          imagePullPolicy: IfNotPresent
          # A subdirectory is private, and leaves the rest of the volume for restored backups.
          command: [understudy, archive, follow, /data/archive]
          env: # variables rather than flags, so that subcommands under kubectl exec inherit them
            - name: NAMESPACE
              valueFrom: {fieldRef: {fieldPath: metadata.namespace}}
            - {name: UNDERSTUDY_ADDR, value: "understudy-nodes.$(NAMESPACE).svc:7100"}
            - {name: UNDERSTUDY_SECRET_FILE, value: /etc/understudy/secret}
            - {name: UNDERSTUDY_SECRET_STRICT, value: "true"}
            - {name: UNDERSTUDY_ARCHIVE_KEEP, value: 7d}
          resources:
            requests: {cpu: 250m, memory: 384Mi}
            limits: {memory: 384Mi} # follow needs up to 256 MiB; restore and verify also need the largest partition
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: data, mountPath: /data}
            - {name: secret, mountPath: /etc/understudy, readOnly: true}
      volumes:
        - name: secret
          secret: {secretName: understudy, defaultMode: 0440}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: {storage: 50Gi} # a copy of the data for each day, all writes of those days, and a restored backup
