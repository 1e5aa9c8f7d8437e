variable "service_password" {
  type      = string
  sensitive = true
  ephemeral = true # keeps it out of saved plans
}

resource "redeliver_rabbitmq_user" "service" {
  name                = "payments-service"
  password_wo         = var.service_password
  password_wo_version = 1 # raise it to rotate the password
}
