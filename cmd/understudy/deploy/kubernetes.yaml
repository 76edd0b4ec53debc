# A three-node cluster. docs/operate/kubernetes.md explains how to start, scale and update it.

# Gives each pod a DNS name, so that nodes, Go clients and Sentinel clients can find it.
apiVersion: v1
kind: Service
metadata:
  name: understudy-nodes
spec:
  clusterIP: None
  publishNotReadyAddresses: true # a node must reach the others before it can become ready
  selector: {app.kubernetes.io/name: understudy}
  ports:
    - {name: nodes, port: 7100, targetPort: nodes}
    - {name: sentinel, port: 26379, targetPort: sentinel}
---
# For Redis clients: any ready node answers for any key.
apiVersion: v1
kind: Service
metadata:
  name: understudy
spec:
  selector: {app.kubernetes.io/name: understudy}
  ports:
    - {name: standalone, port: 6379, targetPort: standalone}
    - {name: sentinel, port: 26379, targetPort: sentinel} # for Sentinel clients that accept only one address
    - {name: redis, port: 7000, targetPort: redis} # for cluster clients
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: understudy
spec:
  maxUnavailable: 1 # any two nodes may form a partition's majority
  selector:
    matchLabels: {app.kubernetes.io/name: understudy}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: understudy
spec:
  replicas: 3 # run "understudy node remove" before lowering this
  serviceName: understudy-nodes
  podManagementPolicy: Parallel # a single pod has no majority, so it would never become ready
  # With Parallel, RollingUpdate would stop a pod while another is down, and it ignores the disruption budget.
  updateStrategy: {type: OnDelete}
  minReadySeconds: 5
  selector:
    matchLabels: {app.kubernetes.io/name: understudy}
  template:
    metadata:
      labels: {app.kubernetes.io/name: understudy}
    spec:
      terminationGracePeriodSeconds: 45
      automountServiceAccountToken: false
      enableServiceLinks: false # service link variables would also start with UNDERSTUDY_
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {type: RuntimeDefault}
      topologySpreadConstraints:
        - topologyKey: topology.kubernetes.io/zone
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway # DoNotSchedule is stricter, but needs a zone label on every machine
          labelSelector:
            matchLabels: {app.kubernetes.io/name: understudy}
      affinity:
        podAntiAffinity: # one pod per machine; remove this to test on a single machine
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels: {app.kubernetes.io/name: understudy}
      containers:
        - name: understudy
          image: understudy:latest # replace with your image, built from the Dockerfile
          imagePullPolicy: IfNotPresent
          command: [understudy, serve]
          env: # variables rather than flags, so that subcommands under kubectl exec inherit them
            - name: POD
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            - name: NAMESPACE
              valueFrom: {fieldRef: {fieldPath: metadata.namespace}}
            - name: UNDERSTUDY_ZONE # empty unless Kubernetes copies this label from the machine to the pod
              valueFrom: {fieldRef: {fieldPath: "metadata.labels['topology.kubernetes.io/zone']"}}
            - {name: UNDERSTUDY_JOIN, value: "understudy-nodes.$(NAMESPACE).svc:7100"}
            - {name: UNDERSTUDY_ADVERTISE, value: "$(POD).understudy-nodes.$(NAMESPACE).svc:7100"}
            - {name: UNDERSTUDY_ADVERTISE_REDIS, value: "$(POD).understudy-nodes.$(NAMESPACE).svc:7000"}
            - {name: UNDERSTUDY_ADVERTISE_STANDALONE, value: "$(POD).understudy-nodes.$(NAMESPACE).svc:6379"}
            - {name: UNDERSTUDY_ADVERTISE_SENTINEL, value: "$(POD).understudy-nodes.$(NAMESPACE).svc:26379"}
            - {name: UNDERSTUDY_ADVERTISE_REPLICA, value: "off"} # without "off", a node keeps the setting of its previous start
            - {name: UNDERSTUDY_SENTINEL_LOGIN, value: required} # or optional, if clients have no password for their Sentinels
            - {name: UNDERSTUDY_CLUSTER_MODE, value: mixed} # or strict, if only cluster clients use port 7000
            - {name: UNDERSTUDY_HTTP, value: "0.0.0.0:7200"}
            - {name: UNDERSTUDY_DATA_DIR, value: /var/lib/understudy}
            - {name: UNDERSTUDY_SECRET_FILE, value: /etc/understudy/secret}
            - {name: UNDERSTUDY_SECRET_STRICT, value: "true"}
            - {name: UNDERSTUDY_TLS_CERT, value: "off"}
            - {name: UNDERSTUDY_PASSWORD_FILE, value: "off"} # with a file, applications need not know the secret
            - {name: UNDERSTUDY_MAX_MEMORY, value: auto} # keys and values may use about half of limits.memory
          ports:
            - {name: standalone, containerPort: 6379}
            - {name: sentinel, containerPort: 26379}
            - {name: redis, containerPort: 7000}
            - {name: nodes, containerPort: 7100}
            - {name: http, containerPort: 7200}
          readinessProbe: # the node can serve clients, and counts toward its majorities, as the disruption budget assumes
            httpGet: {path: "/servez?majority", port: http}
            periodSeconds: 1
            failureThreshold: 2
          lifecycle: # the Services stop sending clients to a terminating pod before the node drains the clients that it has
            preStop:
              sleep: {seconds: 3}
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
            - {name: secret, mountPath: /etc/understudy, readOnly: true} # a subPath mount would not receive a rotated secret
      volumes:
        - name: secret
          secret: {secretName: understudy, defaultMode: 0440} # create it first, as docs/operate/kubernetes.md shows
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: {storage: 10Gi}
