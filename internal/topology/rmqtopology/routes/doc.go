// Package routes follows messages through the exchanges of a RabbitMQ vhost: [Map.Publish] says which queues a message
// reaches, and [Map.DeadLetters] which ones a queue's dead letters reach. It is pure: the caller reads the vhost first.
//
// Some answers depend on unknown facts, such as the rules of a plugin's exchange type or the routing key of a message
// that is dead-lettered. Then a queue is [Reached.Possible] and not [Reached.Certain].
//
// The rules are RabbitMQ's, measured on 3.10 and 4.3. Start reading at [Map.Publish].
package routes
