# docs/operate/kubernetes.md explains how to install, update and scale this chart.

enabled: true # for the condition of a parent chart
# The name with which all objects begin. The default is RELEASE, or RELEASE-understudy in a dependency. Another name is another cluster.
fullnameOverride: ""

image: understudy:latest # your image, built from the Dockerfile
imagePullPolicy: IfNotPresent
imagePullSecrets: [] # such as [{name: registry}]

replicas: 3 # the number of pods; run "understudy node remove" before lowering it
replicationFactor: 3 # of a new cluster; change it later with "understudy settings"

cpu: "1"
cpuLimit: "" # of the nodes, the backups and the archive; set it only if a LimitRange or a quota requires one
memory: 4Gi # about half of it holds keys and values
storage: 10Gi # allow three times the keys and values, plus 512Mi; less than twice brings a warning
storageClass: "" # of all volumes; empty selects the default class
# The resources of the init containers, the roller and the short jobs. They request up to 50m and 128Mi by default.
helpers: {} # such as {cpu: 200m, cpuLimit: 500m, memory: 256Mi}

# A Secret with the key "password", for Redis clients. Without it, they need the cluster's secret.
passwordSecret: ""
# A Secret with the key "secret", which gives full control of the cluster. By default, one is created under the name of the cluster.
existingSecret: ""
# A Secret with tls.crt, tls.key and ca.crt turns TLS on.
tlsSecret: ""
sentinelLogin: required # or optional, if clients have no password for their Sentinels
clusterMode: mixed # or strict, if only cluster clients use port 7000
# Further settings of the nodes, such as {UNDERSTUDY_IDLE_TIMEOUT: 5m}. They override the chart's own. An empty variable counts as unset.
env: {}

onePodPerMachine: true # turn this off to test on a single machine
zones:
  required: false # leave a pod unscheduled rather than fill the zones unevenly
  lookup: true # give each node the zone of its machine; this needs a ClusterRole that may read machines
nodeSelector: {}
tolerations: []
affinity: {} # of the nodes, in addition to onePodPerMachine; the other pods get only its nodeAffinity
priorityClassName: ""

commonLabels: {} # of all objects and pods, but not of the claims that a StatefulSet creates
podLabels: {} # of all pods
podAnnotations: {} # of the nodes
jobAnnotations: {} # of the jobs, and of all pods other than the nodes, such as {sidecar.istio.io/inject: "false"}

openshift: false # omit the user and group IDs, which OpenShift assigns itself
podSecurityContext: {} # fields that override the chart's own in all pods, such as {runAsUser: 1000, fsGroup: 1000}
extraVolumes: [] # of the nodes
extraVolumeMounts: []

# Without automation, the chart needs no access to the Kubernetes API. You then create the secret, run init and restart pods yourself.
automation:
  enabled: true
  timeoutSeconds: 3600 # after this time, an update that has not replaced all pods is reported as failed

backup:
  enabled: false
  schedule: 0 3 * * * # in UTC
  keep: 7
  memory: 1Gi # must hold the largest partition
  storage: 20Gi

archive:
  enabled: false
  keep: 7d
  memory: 384Mi
  storage: 50Gi

# A PodMonitor and alert rules for the Prometheus Operator, and a ConfigMap with the Grafana dashboard.
monitoring:
  enabled: false
  labels: {} # by which your Prometheus selects them
