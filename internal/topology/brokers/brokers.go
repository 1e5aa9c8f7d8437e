package brokers

import (
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/kafkatopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/natstopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/redistopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/sqstopology"
)

// All lists the kinds of broker that a manifest can name. Add a new broker here.
var All = topology.Brokers{
	rmqtopology.Broker, sqstopology.Broker, natstopology.Broker, redistopology.Broker, kafkatopology.Broker,
}
