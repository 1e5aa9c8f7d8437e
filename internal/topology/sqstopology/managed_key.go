package sqstopology

import (
	"fmt"
	"slices"
	"strings"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// ManagedKeyFix says how to encrypt a queue that AWS services send to.
const ManagedKeyFix = `Use a KMS key whose policy allows the service kms:GenerateDataKey and kms:Decrypt, ` +
	`or SQS-managed encryption (encryption = "sqs", without kms_key).`

// HasManagedKey reports whether the queue is encrypted with the AWS managed key, named by its alias or the alias's ARN.
func (a Attributes) HasManagedKey() bool {
	return a[AttrKMSKey] == managedKMSAlias || strings.HasSuffix(a[AttrKMSKey], ":"+managedKMSAlias)
}

// BlockedServices lists the AWS services that the access policy allows to send, if the queue has the AWS managed key.
// That key's policy admits no service, and cannot be changed.
func (a Attributes) BlockedServices() (services []string) {
	if !a.HasManagedKey() {
		return nil
	}

	for _, s := range statementsOf(a[AttrPolicy]) {
		if s.Effect != "Allow" || !s.coversAction(ActionSend) {
			continue
		}
		services = append(services, s.Principal["Service"]...)
		// Older policies allow any principal, and name the service only in the source's ARN.
		for operator, keys := range s.Condition {
			for _, arn := range keys["aws:sourcearn"] {
				if parts := strings.Split(arn, ":"); len(parts) > 3 && slices.Contains(sendingServices, parts[2]) &&
					!strings.Contains(operator, "Not") {
					services = append(services, parts[2]+".amazonaws.com")
				}
			}
		}
	}
	slices.Sort(services)
	return slices.Compact(services)
}

// sendingServices send to a queue as a service principal, and not with a role of the account.
var sendingServices = []string{"sns", "s3", "events"}

// AuditSenders reports the services that cannot send to a queue. The finding's Scope, which is the region, is left
// empty.
func AuditSenders(name string, queue Attributes) []topology.Finding {
	services := queue.BlockedServices()
	if len(services) == 0 {
		return nil
	}
	return []topology.Finding{{
		Rule: RuleManagedKey, Severity: topology.SeverityError, Object: name, Fix: ManagedKeyFix,
		Key: strings.Join(services, "+"), Title: "AWS services cannot send to a queue",
		Effect: fmt.Sprintf("Queue %q receives no messages from %s. Its access policy allows them, but AWS services "+
			"cannot use the AWS managed key %s.", name, strings.Join(services, ", "), managedKMSAlias),
	}}
}
