import {
  to = redeliver_rabbitmq_policy.jobs
  identity = {
    vhost = "/"
    name  = "jobs"
  }
}
