# Scales the consumers of topic orders with KEDA. docs/guides/alerts.md explains it.
apiVersion: keda.sh/v1alpha1
kind: ScaledObject
metadata:
  name: orders
spec:
  scaleTargetRef:
    name: orders # your Deployment
  minReplicaCount: 1 # the fallback starts no instance from 0
  maxReplicaCount: 10 # on Kafka, at most the number of partitions
  fallback: # while the backlog is unknown
    failureThreshold: 3
    replicas: 2
    behavior: currentReplicasIfHigher # remove this line before KEDA 2.17
  triggers:
    - type: metrics-api
      metricType: AverageValue
      metadata:
        url: http://redeliver-status.shop.svc:9464/backlog/orders
        valueLocation: backlog
        targetValue: "20" # messages for each instance
