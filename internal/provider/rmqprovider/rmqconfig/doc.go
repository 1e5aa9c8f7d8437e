// Package rmqconfig reads the provider's rabbitmq attribute, and gives the resulting [Runtime] to each resource.
package rmqconfig
