# docs/KUBERNETES.md has examples.

# Required: the image of `make image`, with its version, where your nodes can pull it.
image: ""
imagePullSecrets: []

# The number of brokers. Drain a broker before you lower it.
replicas: 3

# Settings of all brokers, as in docs/CONFIGURATION.md. From three brokers on, default.replication.factor is 3 and
# min.insync.replicas is 2, unless they are set here. Put numbers of more than 15 digits in quotes.
config: {}

# Further variables of the brokers, for example a setting from a secret.
extraEnv: []

# An existing service account for the brokers, for example one whose role may write to the bucket of the backup.
serviceAccountName: ""

# Runs no brokers, but a pod in which you restore a backup. It is meant for a new installation.
restoring: false

# The DNS domain of the Kubernetes cluster. The console and the HTTP API accept the full names of their services in it.
clusterDomain: cluster.local

storage:
  size: 20Gi
  className: ""

# A broker fits its shards and buffers to the limits. The memory limit includes its page cache.
resources:
  requests: {cpu: 500m, memory: 2Gi}
  limits: {memory: 2Gi}

zones:
  # Spreads the pods over the zones, and makes a broker's zone its rack. Needs Kubernetes 1.35.
  enabled: false

tls:
  # A secret with tls.crt, tls.key and ca.crt. It turns TLS on for all ports of the brokers.
  secretName: ""

users:
  # A secret with client-users, client-passwords and inter-broker-password. It turns logins and ACLs on, and needs TLS.
  secretName: ""
  superUsers: [admin]

# Access from outside Kubernetes, by a service for each broker.
external:
  # NodePort, LoadBalancer, or empty for none.
  type: ""
  # Clients reach a broker as POD.DOMAIN. Without a domain, NodePort uses the address of the broker's node.
  domain: ""
  # Broker N has this node port plus N.
  firstNodePort: 30092
  annotations: {}
  loadBalancerSourceRanges: []
  # Lets everybody who reaches the services do everything, if there are no users.
  allowAnonymous: false

# For the Prometheus Operator.
serviceMonitor:
  enabled: false
  labels: {}

# The chart's own etcd, of three members. It is left out if existingEtcd.url is set.
etcd:
  image: gcr.io/etcd-development/etcd:v3.6.16
  # A member with an empty volume founds a cluster (new), or joins the running one (existing).
  initialClusterState: new
  storage:
    size: 4Gi
    className: ""
  resources:
    requests: {cpu: 100m, memory: 256Mi}

existingEtcd:
  # etcd://HOST:2379,HOST:2379/NAME, or etcds:// for TLS.
  url: ""
  # A secret with ca.crt.
  caSecretName: ""
  # A secret with tls.crt and tls.key. If etcd has users, the certificate must have no common name.
  certificateSecretName: ""
  # A secret with username and password.
  userSecretName: ""

# The rest is for the pods of both the brokers and etcd.

# A new pod has a new address. It is not ready, and the next one is not taken, until DNS caches have dropped the old one.
readinessDelaySeconds: 30
podAnnotations: {}
nodeSelector: {}
tolerations: []
affinity: {}
podSecurityContext:
  runAsNonRoot: true
  runAsUser: 1000
  fsGroup: 1000
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: {type: RuntimeDefault}
