resource "redeliver_sqs_dead_letter_queue" "orders" { topic = "orders" }

resource "redeliver_sqs_topic" "orders" {
  name              = "orders"
  dead_letter_queue = redeliver_sqs_dead_letter_queue.orders.name
  retry             = { delays = ["5s", "30s", "2m"] }
}

# The local lets every plan read the data source. A direct reference to a resource that has drifted would defer the
# read until after the repair. For another team's topic, use file("orders.json").
locals {
  manifest = redeliver_sqs_topic.orders.manifest
}

# Inside the check block, a failed read would only warn. But OpenTofu would then report a change in every plan, and
# -detailed-exitcode would always give 2.
data "redeliver_sqs_topology" "orders" {
  manifest = local.manifest
}

check "orders" {
  assert {
    # Before the first apply, all queues are missing.
    condition = data.redeliver_sqs_topology.orders.in_order || alltrue([
      for o in data.redeliver_sqs_topology.orders.objects : o.status == "missing"
    ])
    error_message = join("\n", flatten([
      for o in data.redeliver_sqs_topology.orders.objects : [
        "${o.name} is ${o.status}",
        [for d in o.differences : "  ${d.key}: ${d.explanation}"],
      ] if o.status != "present"
    ]))
  }

  assert {
    condition     = length(data.redeliver_sqs_topology.orders.warnings) == 0
    error_message = join("\n", data.redeliver_sqs_topology.orders.warnings)
  }
}
