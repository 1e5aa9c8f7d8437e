package rmqprovider

import (
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqplan"
	"github.com/redeliver/terraform-provider-redeliver/internal/provider/rmqprovider/rmqchange"
	"github.com/redeliver/terraform-provider-redeliver/internal/provider/rmqprovider/rmqconfig"
)

// Runtime is the state that the resources of one Terraform plan or apply share.
type Runtime = rmqconfig.Runtime

// The topic's resource type, and the values of on_argument_change. The diagnostics of rmqchange name them too.
const (
	TopicTypeName   = rmqchange.TopicTypeName
	OnChangeReplace = rmqplan.OnChangeReplace
	OnChangeMigrate = rmqplan.OnChangeMigrate
)

// These functions are re-exported from the subpackages.
var (
	NewRuntime       = rmqconfig.NewRuntime
	RabbitMQSettings = rmqconfig.RabbitMQSettings
	AddBrokerError   = rmqchange.AddBrokerError
	LogProgress      = rmqchange.LogProgress
)
