package sqstopology

import (
	"maps"
	"slices"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/drift"
)

// DeletionEffect says what the deletion of a queue does to messages.
func DeletionEffect(role topology.Role) string {
	switch role {
	case topology.RoleDeadLetter:
		return "Its dead letters are lost. Until it exists again, failed messages stay in the work queue, " +
			"where SQS deletes them when their retention ends."
	case topology.RoleParked:
		return "Its messages are lost. Until it exists again, consumers cannot park a message."
	}
	return "Its messages and waiting retries are lost. Until it exists again, SQS refuses every send and receive."
}

// AccessRules lists the rules about the access policy, which any queue can have.
func AccessRules() []string {
	return []string{HazardPolicyDenies, string(RuleManagedKey), string(RuleRemovesSender)}
}

// HazardRules lists the rules of all hazards.
func HazardRules() []string {
	var names []string
	for _, row := range hazardRows() {
		names = append(names, row.Name)
	}
	return slices.Compact(names)
}

// DriftRules describes how each change made outside Terraform is shown.
func DriftRules() []drift.Rule {
	var rows []drift.Rule
	add := func(kind drift.Kind, change, effect string) {
		rows = append(rows, drift.Rule{Change: change, Kind: kind, Effect: effect})
	}

	for _, name := range slices.Sorted(maps.Keys(effects)) {
		add(drift.KindManaged, "`"+name+"`", effects[name].summary)
	}
	add(drift.KindManaged, "One of these attributes on a dead-letter or parked queue",
		"The same effect. A manifest lacks their values, so `verify` reports only another type and the hazards below.")
	add(drift.KindManaged, "Tags", "No message is affected, and `verify` does not compare them.")
	for _, role := range []topology.Role{topology.RoleWork, topology.RoleDeadLetter, topology.RoleParked} {
		add(drift.KindManaged, "A "+role.Text()+" is deleted", DeletionEffect(role))
	}

	rows = append(rows, hazardRows()...)

	add(drift.KindTolerated, "An access policy allows, or denies only under a condition, with `NotPrincipal`, or to "+
		"single roles, users or other accounts",
		"The note lists its statements, and what their effect depends on. Conditions are not evaluated, and your "+
			"clients' roles are not known.")
	add(drift.KindTolerated, "An access policy denies an action to the queue's account, and allows it to an AWS "+
		"service or another account", "Only that service or account can use the action.")
	add(drift.KindTolerated, "A dead-letter or parked queue that is managed elsewhere gets a delay, or a key or "+
		"retention that is no hazard", "Failed messages still arrive.")
	add(drift.KindTolerated, "`"+AttrRedriveAllowPolicy+"` of a `custom` work queue", "Its own messages are not affected.")

	add(drift.KindUnchecked, "A queue is purged, or recreated with the same attributes", "Its messages are lost.")
	add(drift.KindUnchecked, "An access policy that is managed elsewhere is removed", "Its senders are refused.")
	add(drift.KindUnchecked, "IAM policies, service control policies and KMS keys", "Clients are refused.")
	add(drift.KindUnchecked, "SNS subscriptions, Lambda triggers, move tasks, and other queues' redrive policies",
		"They add or take messages.")
	return rows
}

func hazardRows() []drift.Rule {
	var rows []drift.Rule
	add := func(name, change, effect string) {
		rows = append(rows, drift.Rule{Change: change, Kind: drift.KindHazard, Effect: effect, Name: name})
	}

	for _, d := range denials {
		add(HazardPolicyDenies, "An access policy denies `"+d.action+"` to everyone, or to the queue's account",
			d.effect)
	}
	add(string(RuleManagedKey), "An access policy allows an AWS service, and the queue has the AWS managed key",
		"The service's messages are refused.")

	const queue = "A dead-letter or parked queue "
	add(string(RuleTargetMissing), queue+"that is managed elsewhere is deleted", "Its messages are lost. `verify` fails.")
	add(string(RuleRedriveDenied), "A dead-letter queue excludes the work queue",
		"Failed messages stay in the work queue until their retention ends. `verify` fails.")
	add(WarnShortDeadLife, queue+"has a shorter retention than the work queue (for a parked or FIFO queue, also "+
		"below 4 days), or keeps dead letters for less than a day",
		"SQS deletes failed messages early, and a standard queue's dead letters perhaps on arrival.")
	add(WarnSmallDeadSize, "A dead-letter queue, or a parked queue that consumers send to, accepts smaller messages "+
		"than the work queue", sizeEffect)
	add(HazardRedrives, queue+"has a redrive policy", redriveEffect)
	add(HazardOtherKey, queue+"has another key than the topic names, or gets one while consumers send to it", keyEffect)
	return rows
}
