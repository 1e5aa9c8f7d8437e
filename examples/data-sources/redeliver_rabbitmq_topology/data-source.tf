resource "redeliver_rabbitmq_dead_letter_queue" "orders" { topic = "orders" }

resource "redeliver_rabbitmq_topic" "orders" {
  name              = "orders"
  dead_letter_queue = redeliver_rabbitmq_dead_letter_queue.orders.name
  retry             = { delays = ["1s", "10s", "1m"] }
}

# The local lets every plan read the data source. A direct reference to a resource that has drifted would defer the
# read until after the repair. For another team's topic, use file("orders.json").
locals {
  manifest = redeliver_rabbitmq_topic.orders.manifest
}

# Inside the check block, a failed read would only warn. But OpenTofu would then report a change in every plan, and
# -detailed-exitcode would always give 2.
data "redeliver_rabbitmq_topology" "orders" {
  manifest = local.manifest
}

check "orders" {
  assert {
    # Before the first apply, all queues are missing.
    condition = data.redeliver_rabbitmq_topology.orders.in_order || alltrue([
      for o in data.redeliver_rabbitmq_topology.orders.objects : o.status == "missing" if o.kind == "queue"
    ])
    error_message = join("\n", flatten([
      for o in data.redeliver_rabbitmq_topology.orders.objects : [
        "${o.kind} ${o.name} is ${o.status}",
        [for d in o.differences : "  ${d.key}: ${d.explanation}"],
        [for policy in o.overridden_by : "  ${policy.explanation}"],
      ] if o.status != "present"
    ]))
  }

  assert {
    condition     = length(data.redeliver_rabbitmq_topology.orders.warnings) == 0
    error_message = join("\n", data.redeliver_rabbitmq_topology.orders.warnings)
  }
}
