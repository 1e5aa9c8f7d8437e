// Package mainjob tests the README's example from its apply to its destroy, with real Terraform on a real RabbitMQ. It
// is part of "make test".
package mainjob
