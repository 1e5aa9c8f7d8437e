image: registry.example.com/redeliver:1.0.0
manifests:
  - {configMap: orders-manifest}
env:
  REDELIVER_RABBITMQ_ENDPOINTS: http://rabbitmq:15672
  REDELIVER_RABBITMQ_AMQP_ENDPOINTS: amqp://rabbitmq:5672
  REDELIVER_RABBITMQ_PASSWORD_FILE: /etc/redeliver/secrets/password
exporter:
  secret: monitor
  env: {REDELIVER_RABBITMQ_USERNAME: monitor}
page:
  secret: operator
  env: {REDELIVER_RABBITMQ_USERNAME: operator}
  args: [--action-token-file=/etc/redeliver/secrets/action-token]
  allowWrites: true
  consumers: ["orders-replicas:9090"]
