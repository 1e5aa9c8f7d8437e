// Package rmqaccess has the RabbitMQ resources that need an administrator or a policymaker: vhosts, users, permissions
// and policies.
package rmqaccess
