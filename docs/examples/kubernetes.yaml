# A cluster of three nodes. docs/kubernetes.md says how to start, scale and update it.

# Gives each pod a name, and lets nodes find each other.
apiVersion: v1
kind: Service
metadata:
  name: understudy-nodes
spec:
  clusterIP: None
  publishNotReadyAddresses: true # a node gets ready only after it has reached the others
  selector: {app.kubernetes.io/name: understudy}
  ports:
    - {name: nodes, port: 7100, targetPort: nodes}
---
# For Redis clients: any node that is ready answers for any key.
apiVersion: v1
kind: Service
metadata:
  name: understudy
spec:
  selector: {app.kubernetes.io/name: understudy}
  ports:
    - {name: redis, port: 7000, targetPort: redis}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: understudy
spec:
  maxUnavailable: 1 # any two nodes may be the majority of a partition
  selector:
    matchLabels: {app.kubernetes.io/name: understudy}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: understudy
spec:
  replicas: 3 # before you lower it: understudy node remove
  serviceName: understudy-nodes
  podManagementPolicy: Parallel # one pod alone is no majority, and would never get ready
  # With Parallel, RollingUpdate would stop a pod while another is down, and it ignores the disruption budget.
  updateStrategy: {type: OnDelete}
  minReadySeconds: 5
  selector:
    matchLabels: {app.kubernetes.io/name: understudy}
  template:
    metadata:
      labels: {app.kubernetes.io/name: understudy}
    spec:
      terminationGracePeriodSeconds: 30
      automountServiceAccountToken: false
      enableServiceLinks: false # their variables would begin with UNDERSTUDY_, too
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {type: RuntimeDefault}
      affinity:
        podAntiAffinity: # one pod a machine; delete this to try it on a single one
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels: {app.kubernetes.io/name: understudy}
      containers:
        - name: understudy
          image: understudy:latest # yours, built with the Dockerfile
          imagePullPolicy: IfNotPresent
          command: [understudy, serve]
          env: # not arguments, so that commands under kubectl exec have them, too
            - name: POD
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            - name: NAMESPACE
              valueFrom: {fieldRef: {fieldPath: metadata.namespace}}
            - {name: UNDERSTUDY_JOIN, value: "understudy-nodes.$(NAMESPACE).svc:7100"}
            - {name: UNDERSTUDY_ADVERTISE, value: "$(POD).understudy-nodes.$(NAMESPACE).svc:7100"}
            - {name: UNDERSTUDY_ADVERTISE_REDIS, value: "$(POD).understudy-nodes.$(NAMESPACE).svc:7000"}
            - {name: UNDERSTUDY_HTTP, value: "0.0.0.0:7200"}
            - {name: UNDERSTUDY_DATA_DIR, value: /var/lib/understudy}
            - {name: UNDERSTUDY_SECRET_FILE, value: /etc/understudy/secret}
            - {name: UNDERSTUDY_MAX_MEMORY, value: 1536MiB} # keys and values only; change it with limits.memory
          ports:
            - {name: redis, containerPort: 7000}
            - {name: nodes, containerPort: 7100}
            - {name: http, containerPort: 7200}
          readinessProbe:
            httpGet: {path: /readyz, port: http}
            periodSeconds: 2
          livenessProbe:
            httpGet: {path: /livez, port: http}
            timeoutSeconds: 5
            failureThreshold: 6
          resources:
            requests: {cpu: "1", memory: 4Gi}
            limits: {memory: 4Gi}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: data, mountPath: /var/lib/understudy}
            - {name: secret, mountPath: /etc/understudy, readOnly: true} # no subPath, which would never see a rotation
      volumes:
        - name: secret
          secret: {secretName: understudy, defaultMode: 0440} # create it first, as docs/kubernetes.md shows
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: {storage: 10Gi}
