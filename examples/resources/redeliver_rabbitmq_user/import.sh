# The name, percent-encoded. The next apply sets the password if the configuration has password_wo_version.
terraform import redeliver_rabbitmq_user.service payments-service
