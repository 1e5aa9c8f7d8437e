# promtool test rules prometheus.test.yml
rule_files: [prometheus.rules.yml]
tests:
  - name: down only if every replica is
    interval: 1m
    input_series:
      - series: 'redeliver_health_ratio{redeliver_vhost="/",redeliver_topic="orders",messaging_destination_name="orders",instance="a"}'
        values: 2x40
      - series: 'redeliver_health_ratio{redeliver_vhost="/",redeliver_topic="orders",messaging_destination_name="orders",instance="b"}'
        values: 0x20 2x19
    alert_rule_test:
      - { eval_time: 20m, alertname: RedeliverConsumerDown, exp_alerts: [] }
      - { eval_time: 24m, alertname: RedeliverConsumerDown, exp_alerts: [] }
      - eval_time: 27m
        alertname: RedeliverConsumerDown
        exp_alerts:
          - exp_labels: { severity: critical, redeliver_vhost: /, redeliver_topic: orders, messaging_destination_name: orders }
            exp_annotations:
              summary: "No consumer of queue orders is subscribed"
              description: "Check the broker and the consumers' logs."

  - name: an idle consumer is not stalled
    interval: 1m
    input_series:
      - series: 'redeliver_running{redeliver_vhost="/",redeliver_topic="orders",messaging_destination_name="orders",instance="a"}'
        values: 1x20 0x20 1x20
      - series: 'redeliver_handled_total{redeliver_vhost="/",redeliver_topic="orders",messaging_destination_name="orders",instance="a"}'
        values: 0+5x20 100x41
    alert_rule_test:
      - { eval_time: 20m, alertname: RedeliverConsumerStalled, exp_alerts: [] }
      - { eval_time: 40m, alertname: RedeliverConsumerStalled, exp_alerts: [] }
      - eval_time: 50m
        alertname: RedeliverConsumerStalled
        exp_alerts:
          - exp_labels: { severity: critical, redeliver_vhost: /, redeliver_topic: orders, messaging_destination_name: orders, instance: a }
            exp_annotations:
              summary: "A consumer of queue orders is stalled"
              description: "Its handlers are busy and have made no progress for 15 minutes. Set HandlerTimeout."

  - name: a short burst does not count as full
    interval: 1m
    input_series:
      - series: 'redeliver_held_full_total{redeliver_vhost="/",redeliver_topic="orders",messaging_destination_name="orders",instance="a"}'
        values: 0 9x19 10+1x20
    alert_rule_test:
      - { eval_time: 12m, alertname: RedeliverConsumerFull, exp_alerts: [] }
      - { eval_time: 25m, alertname: RedeliverConsumerFull, exp_alerts: [] }
      - eval_time: 35m
        alertname: RedeliverConsumerFull
        exp_alerts:
          - exp_labels: { severity: warning, redeliver_vhost: /, redeliver_topic: orders, messaging_destination_name: orders, instance: a }
            exp_annotations:
              summary: "A consumer of queue orders is full of retries"
              description: "New messages wait behind them. Fix the failures, shorten the delays, or use the hybrid strategy."

  - name: one missed hold queue is enough
    interval: 1m
    input_series:
      - series: 'redeliver_retry_hold_queue_missing_total{redeliver_vhost="/",redeliver_topic="orders",messaging_destination_name="orders",instance="a"}'
        values: 0x10 1x30
    alert_rule_test:
      - { eval_time: 10m, alertname: RedeliverHoldQueueMissing, exp_alerts: [] }
      - { eval_time: 30m, alertname: RedeliverHoldQueueMissing, exp_alerts: [] }
      - eval_time: 12m
        alertname: RedeliverHoldQueueMissing
        exp_alerts:
          - exp_labels: { severity: warning, redeliver_vhost: /, redeliver_topic: orders }
            exp_annotations:
              summary: "A hold queue of topic orders is missing"
              description: "Retries wait in the consumers instead. Run terraform apply."

  - name: the first failure starts the series
    interval: 1m
    input_series:
      - series: 'redeliver_set_aside_failed_total{redeliver_vhost="/",redeliver_topic="orders",messaging_destination_name="orders",redeliver_target="orders-dlq"}'
        values: _x10 1x30
    alert_rule_test:
      - { eval_time: 5m, alertname: RedeliverDeadLetteringFailed, exp_alerts: [] }
      - { eval_time: 30m, alertname: RedeliverDeadLetteringFailed, exp_alerts: [] }
      - eval_time: 11m
        alertname: RedeliverDeadLetteringFailed
        exp_alerts:
          - exp_labels: { severity: critical, redeliver_vhost: /, redeliver_topic: orders, redeliver_target: orders-dlq }
            exp_annotations:
              summary: "Queue orders-dlq does not accept failed messages"
              description: "They stay in the work queue. Check the queue and the consumer's write permission."

  - name: later failures count too
    interval: 1m
    input_series:
      - series: 'redeliver_set_aside_failed_total{redeliver_vhost="/",redeliver_topic="orders",messaging_destination_name="orders",redeliver_target="orders-dlq"}'
        values: 1x30 2x10
    alert_rule_test:
      - { eval_time: 29m, alertname: RedeliverDeadLetteringFailed, exp_alerts: [] }
      - eval_time: 33m
        alertname: RedeliverDeadLetteringFailed
        exp_alerts:
          - exp_labels: { severity: critical, redeliver_vhost: /, redeliver_topic: orders, redeliver_target: orders-dlq }
            exp_annotations:
              summary: "Queue orders-dlq does not accept failed messages"
              description: "They stay in the work queue. Check the queue and the consumer's write permission."

  - name: one dead letter or a restart is no growth
    interval: 1m
    input_series:
      - series: 'redeliver_dead_lettered_total{redeliver_vhost="/",redeliver_topic="orders",messaging_destination_name="orders",instance="a"}'
        values: 0 1x19 0x19 1+1x30
    alert_rule_test:
      - { eval_time: 9m, alertname: RedeliverDeadLettersGrowing, exp_alerts: [] }
      - { eval_time: 17m, alertname: RedeliverDeadLettersGrowing, exp_alerts: [] }
      - { eval_time: 38m, alertname: RedeliverDeadLettersGrowing, exp_alerts: [] }
      - eval_time: 60m
        alertname: RedeliverDeadLettersGrowing
        exp_alerts:
          - exp_labels: { severity: warning, redeliver_vhost: /, redeliver_topic: orders }
            exp_annotations:
              summary: "The dead-letter queue of topic orders is growing"
              description: "Run redeliver dlq summary with the topic's manifest to see the causes."

  - name: a burst, an ended consumer, and an old failure after a scrape gap
    interval: 1m
    input_series:
      - series: 'redeliver_dead_lettered_total{redeliver_vhost="/",redeliver_topic="orders",messaging_destination_name="orders"}'
        values: 0x10 20000x40
      - series: 'redeliver_handled_total{redeliver_vhost="/",redeliver_topic="orders",messaging_destination_name="orders"}'
        values: 5x50
      - series: 'redeliver_health_ratio{redeliver_vhost="/",redeliver_topic="orders",messaging_destination_name="orders"}'
        values: 0x10 stale
      - series: 'redeliver_set_aside_failed_total{redeliver_vhost="/",redeliver_topic="orders",messaging_destination_name="orders",redeliver_target="orders-dlq"}'
        values: 1x10 _x10 1x30
    alert_rule_test:
      - { eval_time: 10m, alertname: RedeliverConsumerDown, exp_alerts: [] }
      - { eval_time: 33m, alertname: RedeliverDeadLetteringFailed, exp_alerts: [] }
      - eval_time: 12m
        alertname: RedeliverDeadLetterBurst
        exp_alerts:
          - exp_labels: { severity: warning, redeliver_vhost: /, redeliver_topic: orders }
            exp_annotations:
              summary: Topic orders is dead-lettering many messages
              description: "Run redeliver dlq summary with the topic's manifest to see the causes."
      - eval_time: 18m
        alertname: RedeliverConsumerDown
        exp_alerts:
          - exp_labels: { severity: critical, redeliver_vhost: /, redeliver_topic: orders, messaging_destination_name: orders }
            exp_annotations:
              summary: No consumer of queue orders is subscribed
              description: "Check the broker and the consumers' logs."

  - name: a stale replica is a mismatch, and a rollout or a second group is not
    interval: 1m
    input_series:
      - series: 'redeliver_policy_info{redeliver_topic="orders",job="shop",instance="a",redeliver_policy="new"}'
        values: 1x30
      - series: 'redeliver_policy_info{redeliver_topic="orders",job="shop",instance="b",redeliver_policy="old"}'
        values: 1x20 stale
      - series: 'redeliver_policy_info{redeliver_topic="orders",job="shop",instance="b",redeliver_policy="new"}'
        values: _x21 1x9
      - series: 'redeliver_policy_info{redeliver_topic="orders",job="audit",instance="c",redeliver_policy="one"}'
        values: 1x30
      - series: 'redeliver_policy_info{redeliver_topic="orders",job="audit",instance="c",redeliver_policy="two"}'
        values: 1x30
    alert_rule_test:
      - { eval_time: 10m, alertname: RedeliverPolicyMismatch, exp_alerts: [] }
      - { eval_time: 23m, alertname: RedeliverPolicyMismatch, exp_alerts: [] }
      - eval_time: 16m
        alertname: RedeliverPolicyMismatch
        exp_alerts:
          - exp_labels: { severity: warning, job: shop, redeliver_topic: orders }
            exp_annotations:
              summary: "Instances of topic orders use different manifests"
              description: "Compare redeliver_policy_info with redeliver manifest digest, and read the stale instance's health."

  - name: a pause fires nothing
    interval: 1m
    input_series:
      - { series: 'redeliver_health_ratio{redeliver_topic="orders"}', values: 0 1x60 }
      - { series: 'redeliver_running{redeliver_topic="orders"}', values: 4 0x60 }
      - { series: 'redeliver_handled_total{redeliver_topic="orders"}', values: 9x61 }
    promql_expr_test:
      - { expr: ALERTS, eval_time: 60m, exp_samples: [] }
