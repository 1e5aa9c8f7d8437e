package topology

// All are the kinds of broker that a manifest can be of. A new one adds its entry here.
var All = Brokers{rabbitMQ, amazonSQS}
