# docs/guides/kubernetes.md explains this chart. Install one release for each broker.

# The image from "make image", in your registry. Required.
image: ""
imagePullSecrets: []

# The manifests, as [{configMap: manifests}]. Every key that ends in .json is read, also a key that is added later. To
# read only one, add "key: orders.json". To find the topics on the broker instead, leave this empty.
manifests: []

# Variables of both programs, such as REDELIVER_RABBITMQ_ENDPOINTS. A value is a text, or a map with valueFrom.
env: {}

podLabels: {}
podSecurityContext: {runAsNonRoot: true, seccompProfile: {type: RuntimeDefault}}
nodeSelector: {}
tolerations: []

exporter:
  enabled: true
  # A Secret whose keys become files in /etc/redeliver/secrets.
  secret: ""
  # Further variables and flags.
  env: {}
  args: []
  # A ServiceAccount, such as one with an AWS role.
  serviceAccountName: ""
  resources:
    requests: {cpu: 10m, memory: 64Mi}
  podAnnotations: {}
  extraVolumes: []
  extraVolumeMounts: []

page:
  enabled: true
  # As for the exporter. It is required, and needs the key link-token.
  secret: ""
  env: {}
  args: []
  serviceAccountName: ""
  resources:
    requests: {cpu: 10m, memory: 128Mi}
  podAnnotations: {}
  extraVolumes: []
  extraVolumeMounts: []
  # Enables replay, purge, pause, resume, and the actions on waiting retries.
  allowWrites: false
  # The headless Services of your consumers, as [orders-replicas:9090]. To list their retries and running calls, find
  # a message or pause them, add --action-token-file to args.
  consumers: []
  # The page's URL at your reverse proxy. If it is set, the page gets a Service. Otherwise only port-forward reaches it.
  publicURL: ""

# The next two need the Prometheus Operator. Their labels must match its selectors.
serviceMonitor:
  enabled: false
  labels: {}
# The rules cover every environment of one Prometheus, so enable them in one release.
rules:
  enabled: false
  labels: {}
# A ConfigMap that Grafana's sidecar loads.
dashboard:
  enabled: false
  labels: {grafana_dashboard: "1"}
