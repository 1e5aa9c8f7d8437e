package brokers

import (
	"slices"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rabbitmq/audit"
	sqstopology "github.com/redeliver/terraform-provider-redeliver/internal/topology/sqs"
)

// AuditRules lists the audit rules of all brokers.
func AuditRules() []topology.AuditRule { return slices.Concat(audit.Rules(), sqstopology.AuditRules()) }
