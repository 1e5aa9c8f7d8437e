package brokers

import (
	"slices"
	"testing"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/drift"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/kafkatopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/natstopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/redistopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology/audit"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology/judge"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/sqstopology"
)

// coverage says how an audit finds a hazard of the plan.
type coverage struct {
	rules []topology.Rule
	// gap says which cases the rules miss, and why. The audit's guide lists them under "Limits".
	gap string
}

func foundBy(rules ...topology.Rule) coverage { return coverage{rules: rules} }

func (c coverage) except(gap string) coverage { return coverage{c.rules, gap} }

// coverages has the hazards for which an audit has no rule of the same name, or one with a gap.
var coverages = map[string]coverage{
	rmqtopology.RulePolicy: foundBy(audit.RuleExpires, audit.RuleOverflows, audit.RuleTemporary, audit.RuleWorkDrops,
		audit.RuleRetriesOverflow, audit.RulePolicyShadowed).
		except("only the configuration says which arguments, replicas and retries a policy contradicts"),
	rmqtopology.RuleDeliveryLimit: foundBy(audit.RuleDeliveryLimit),
	judge.RuleMessagesDropped: foundBy(audit.RuleExpires, audit.RuleOverflows, audit.RuleRetriesOverflow,
		audit.RuleUnroutable),
	judge.RuleDuplicates: foundBy(audit.RuleDuplicates, audit.RuleFanout).
		except("without the configuration, a queue that is consumed or lacks a typical name may be an observer"),
	judge.RuleCycle:         foundBy(audit.RuleCycle, audit.RuleNoExit),
	judge.RuleRoute:         foundBy(audit.RuleUnroutable),
	judge.RuleHoldConsumers: foundBy(audit.RuleHoldConsumed),
	judge.RuleNoDelay:       foundBy(audit.RuleHoldNoReturn),
	judge.RuleOneReplica:    foundBy(audit.RuleOneReplica),
	judge.RuleWildcard:      foundBy(audit.RuleWildcard),
	judge.RuleTransient:     foundBy(audit.RuleTransientExchange),

	sqstopology.WarnShortDeadLife: foundBy(sqstopology.RuleRetentionShorter, sqstopology.RuleRetentionShort).
		except("SQS does not record parked queues, and a FIFO queue's retention may be configured"),
	sqstopology.WarnSmallDeadSize: foundBy(sqstopology.RuleMessageSize).except("SQS does not record parked queues"),
	sqstopology.HazardRedrives:    foundBy(sqstopology.RuleRedrives).except("SQS does not record parked queues"),
	sqstopology.HazardOtherKey:    {gap: "only the configuration names the key that clients may use"},

	kafkatopology.HazardLossy: foundBy(kafkatopology.RuleSizeLimit, kafkatopology.RuleUncleanElection).
		except("a compacted work topic is ordinary, as for change data capture"),
	kafkatopology.HazardRefusing: foundBy(kafkatopology.RuleRefusing).
		except("a work topic's small max.message.bytes may be configured"),
	kafkatopology.HazardUnrepaired: {gap: "it is a difference from the configuration"},

	string(natstopology.RulePermanent): foundBy(natstopology.RulePermanent).
		except("only the configuration says which retention and features a topic's stream should have"),
	string(natstopology.RuleSetting): foundBy(natstopology.RuleSetting).
		except("only the configuration says that a dead-letter queue should have the provider's other settings"),
	string(natstopology.RuleLimit): foundBy(natstopology.RuleLimit).
		except("only the configuration says which max_ack_pending a consumer needs"),
	string(natstopology.RuleMissingStream): {gap: "only the configuration names the stream"},

	string(redistopology.RuleExpiry):   foundBy(redistopology.RuleExpires),
	string(redistopology.RuleUnusable): {gap: "only the configuration says that the key should be a stream"},
}

func TestAuditFindsEveryHazardOfThePlan(t *testing.T) {
	t.Parallel()
	isHazard := map[string]bool{}

	for broker, lists := range map[string]struct {
		plan  []drift.Rule
		audit []topology.Rule
	}{
		"RabbitMQ": {judge.DriftRules(), audit.Rules()},
		"SQS":      {sqstopology.DriftRules(), sqstopology.AuditRules()},
		"Kafka":    {kafkatopology.DriftRules(), kafkatopology.AuditRules()},
		"NATS":     {natstopology.DriftRules(), natstopology.AuditRules()},
		"Redis":    {redistopology.DriftRules(), redistopology.AuditRules()},
	} {
		for _, hazard := range lists.plan {
			if hazard.Kind != drift.KindHazard {
				continue
			}
			isHazard[hazard.Name] = true

			c := coverages[hazard.Name]
			if len(c.rules) == 0 && c.gap == "" {
				c = foundBy(topology.Rule(hazard.Name))
			}
			for _, rule := range c.rules {
				if !slices.Contains(lists.audit, rule) {
					t.Errorf("%s: the plan finds %s, but the audit lacks %s: add it, or give a reason in coverages",
						broker, hazard.Name, rule)
				}
			}
		}
	}

	for name := range coverages {
		if !isHazard[name] {
			t.Errorf("coverages has %s, which is no hazard of a plan", name)
		}
	}
}
