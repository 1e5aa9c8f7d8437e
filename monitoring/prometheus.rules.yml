# Prometheus alert rules for redeliverprom, redeliverotel and the sidecar. docs/guides/alerts.md explains them.
# Every rule keeps the labels that tell environments apart: cluster, namespace, env, environment, job.
groups:
  - name: redeliver
    rules:
      - alert: RedeliverConsumerDown
        # Health 2 is down, and a consumer that has ended reports only counters. One working instance keeps the alert quiet.
        expr: >-
          min by (cluster, namespace, env, environment, job,
          redeliver_vhost, redeliver_topic, messaging_destination_name)
          (redeliver_health_ratio or redeliver_handled_total * 0 + 2) == 2
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: "No consumer of queue {{ $labels.messaging_destination_name }} is subscribed"
          description: "Check the broker and the consumers' logs."

      - alert: RedeliverConsumerStalled
        expr: redeliver_running > 0 and increase(redeliver_handled_total[10m]) == 0
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: "A consumer of queue {{ $labels.messaging_destination_name }} is stalled"
          description: "Its handlers are busy and have made no progress for 15 minutes. Set HandlerTimeout."

      - alert: RedeliverConsumerFull
        expr: increase(redeliver_held_full_total[5m]) > 0
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "A consumer of queue {{ $labels.messaging_destination_name }} is full of retries"
          description: "New messages wait behind them. Fix the failures, shorten the delays, or use the hybrid strategy."

      - alert: RedeliverHoldQueueMissing
        expr: >-
          sum by (cluster, namespace, env, environment, job,
          redeliver_vhost, redeliver_topic)
          (increase(redeliver_retry_hold_queue_missing_total[15m])) > 0
        labels: { severity: warning }
        annotations:
          summary: "A hold queue of topic {{ $labels.redeliver_topic }} is missing"
          description: "Retries wait in the consumers instead. Run terraform apply."

      - alert: RedeliverDeadLetteringFailed
        # This series appears with the first failure, which increase() alone would miss.
        expr: >-
          sum by (cluster, namespace, env, environment, job,
          redeliver_vhost, redeliver_topic, redeliver_target) (
            (redeliver_set_aside_failed_total unless last_over_time(redeliver_set_aside_failed_total[1d] offset 15m))
            or increase(redeliver_set_aside_failed_total[15m])
          ) > 0
        labels: { severity: critical }
        annotations:
          summary: "Queue {{ $labels.redeliver_target }} does not accept failed messages"
          description: "They stay in the work queue. Check the queue and the consumer's write permission."

      - alert: RedeliverDeadLetterBurst
        expr: >-
          sum by (cluster, namespace, env, environment, job,
          redeliver_vhost, redeliver_topic) (increase(redeliver_dead_lettered_total[10m])) >= 100
        labels: { severity: warning }
        annotations:
          summary: "Topic {{ $labels.redeliver_topic }} is dead-lettering many messages"
          description: "Run redeliver dlq summary with the topic's manifest to see the causes."

      - alert: RedeliverDeadLettersGrowing
        expr: >-
          sum by (cluster, namespace, env, environment, job,
          redeliver_vhost, redeliver_topic) (increase(redeliver_dead_lettered_total[10m])) > 0
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "The dead-letter queue of topic {{ $labels.redeliver_topic }} is growing"
          description: "Run redeliver dlq summary with the topic's manifest to see the causes."

      - alert: RedeliverPolicyMismatch
        # A digest is missing from some instances of a job. One process can have several, for several groups of a topic.
        expr: >-
          min without (redeliver_policy) (count without (instance) (
            group by (cluster, namespace, env, environment, job,
            redeliver_vhost, redeliver_topic, messaging_destination_name, instance, redeliver_policy)
            (redeliver_policy_info)
          )) < count without (instance) (
            group by (cluster, namespace, env, environment, job,
            redeliver_vhost, redeliver_topic, messaging_destination_name, instance)
            (redeliver_policy_info)
          )
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "Instances of topic {{ $labels.redeliver_topic }} use different manifests"
          description: "Compare redeliver_policy_info with redeliver manifest digest, and read the stale instance's health."
