# A queue of any name with AWS's defaults. Any queue may redrive to it.
resource "redeliver_sqs_dead_letter_queue" "errors" {
  convention = "custom"
  name       = "shop_errors"
}
