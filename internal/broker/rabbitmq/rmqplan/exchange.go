package rmqplan

import (
	"fmt"
	"slices"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

// In this file, users has a line for each user of the exchange, and is "" if there is none.

// OwnExchange has the facts about the plan of an exchange resource. A zero value finds nothing.
type OwnExchange struct {
	// Settings describes the planned exchange. Arguments are set if the plan declares it.
	VHost, Name, Settings string
	Arguments             topology.Arguments
	Conflict              Conflict

	// Existing is set if the plan creates the exchange, and no resource has it. For IsPlan, see [Existing.Check].
	Existing Existing
	IsPlan   bool
	// Replaces is true if the plan deletes the old exchange before it declares the new one.
	Replaces bool
	Trial    Tried
	// RecreatedUsers has the users of an exchange that the plan recreates. Advice may offer a policy instead.
	RecreatedUsers, Advice string

	// Rename is set if the plan renames the exchange. RenameUsers has the users of the old exchange, and RenameObstacle
	// names a permission that the provider's user lacks, if that user may change the exchange.
	Rename         *Step
	RenameUsers    string
	RenameObstacle error
}

// Judge refuses an exchange that apply would refuse, and explains a rename.
func (o OwnExchange) Judge() Findings {
	rejected := newRefusal("RabbitMQ refuses the exchange", fmt.Sprintf("Exchange %q in vhost %q cannot be created "+
		"as %s: %s. Change type or extra_arguments, or enable the plugin that provides them.",
		o.Name, o.VHost, o.Settings, o.Trial.Refusal))
	inUse := newRefusal(fmt.Sprintf("Exchange %q cannot be changed while it is used", o.Name),
		DescribeRecreateRefusal(o.VHost, o.Name, o.RecreatedUsers)+"."+o.Advice)

	found := slices.Concat(
		o.Conflict.Check(),
		checkSpelling(o.Name, rmqtopology.ExchangeMisspellings(o.Arguments)),
		rejected.When(o.Trial.Refusal != ""),
		o.Trial.checkForbidden("exchange", o.VHost, o.Name, o.Replaces),
		o.Existing.Check(o.IsPlan),
	)
	if found.Refuses() {
		return found
	}

	found = append(found, inUse.When(o.RecreatedUsers != "")...)
	if s := o.Rename; s != nil {
		found = append(found, refuseError(fmt.Sprintf("Exchange %q cannot be renamed", s.From), "", o.RenameObstacle)...)
		found = append(found, exchangeMoves(o.VHost, *s, o.RenameUsers))
	}
	return found
}

// CheckUsedExchange checks the destroy of an exchange. In a full destroy Terraform first plans the resources that refer
// to the exchange, so any users that remain belong to another configuration.
func CheckUsedExchange(vhost, name, users string, isUpdatePlan bool) Findings {
	summary := fmt.Sprintf("Exchange %q is still used", name)
	detail := fmt.Sprintf("This plan destroys exchange %q in vhost %q, which is used by:\n%s\n", name, vhost, users)

	switch {
	case users == "":
		return nil
	case isUpdatePlan:
		return Findings{newWarning(summary,
			detail+LeftInPlaceNote+"To delete it, remove them first or set delete_in_use = true.")}
	default:
		return Findings{newRefusal(summary, detail+"Remove these first, or apply delete_in_use = true before the "+
			"destroy. Messages published to the exchange are then lost."+DestroyFirstAdvice)}.provisional()
	}
}

// DescribeRecreateRefusal explains why an exchange that is in use cannot be changed.
func DescribeRecreateRefusal(vhost, name, users string) string {
	return fmt.Sprintf("RabbitMQ cannot change an exchange, and exchange %q in vhost %q would drop messages while it is "+
		"recreated. It is used by:\n%s\nChange its name too. Apply then builds the new exchange beside the old one, "+
		"and publishers must use the new name. To accept the loss instead, set delete_in_use = true", name, vhost, users)
}

// ExchangeRepair is a convention's exchange that has drifted.
type ExchangeRepair struct {
	Exchange rmqtopology.Exchange
	// Live is the exchange as the state stores it. Obstacle says why it cannot be recreated safely, or is nil.
	Live     string
	Obstacle error
}

// check announces that apply recreates the exchange, or refuses that.
func (r ExchangeRepair) check(vhost string) topology.Finding {
	e := r.Exchange
	problem := fmt.Sprintf("In vhost %q the exchange is %s, but the topology needs a durable %s exchange.",
		vhost, r.Live, e.Type)
	if r.Obstacle != nil {
		return newRefusal(fmt.Sprintf("Exchange %q cannot be changed while it is used", e.Name),
			problem+" To accept the loss instead, delete the exchange by hand. Apply then creates it with the bindings "+
				"of this configuration.").Because(r.Obstacle)
	}

	return newWarning(fmt.Sprintf("Exchange %q will be recreated", e.Name),
		problem+" Apply recreates it with all its bindings, and stored messages stay. For a moment it routes nothing. "+
			"The Go library and the sidecar then keep their retries in the consumer, and may duplicate those in flight. "+
			"Other clients must use confirms and the mandatory flag. "+
			"A message that RabbitMQ dead-letters in that moment arrives up to three minutes late.",
	).Once("recreated exchange " + vhost + "/" + e.Name)
}

// exchangeMoves describes the rename of an exchange.
func exchangeMoves(vhost string, s Step, users string) topology.Finding {
	text := fmt.Sprintf("In vhost %q apply creates exchange %q with all bindings of %q, and deletes %[3]q once nothing "+
		"refers to it. RabbitMQ then rejects messages that are published to the old name.", vhost, s.To, s.From)
	if users != "" {
		text += " It keeps working while any of these remain:\n" + users
	}
	return newWarning(fmt.Sprintf("Exchange %q moves to %q", s.From, s.To), text)
}

// exchangeWasRenamed tells a configuration that adds a binding to the old exchange of a pending rename.
func exchangeWasRenamed(vhost string, s Step) topology.Finding {
	return newWarning(fmt.Sprintf("Exchange %q was renamed to %q", s.From, s.To),
		fmt.Sprintf("Publishers in vhost %q may already use %q. Apply binds both exchanges, so messages arrive through "+
			"either. Change %q to %q in this configuration. The old exchange is deleted once nothing refers to it.",
			vhost, s.To, s.From, s.To),
	).Once("renamed exchange " + vhost + "/" + s.From)
}

// oldExchangeIsDeleted announces that an apply finishes the rename of another configuration's exchange.
func oldExchangeIsDeleted(vhost string, s Step) topology.Finding {
	return newWarning(fmt.Sprintf("Apply deletes exchange %q", s.From),
		fmt.Sprintf("RabbitMQ then rejects messages that are published to %q in vhost %q. Its owner has renamed it to "+
			"%q, and nothing else refers to the old name after this plan. Check first that all publishers use %[3]q.",
			s.From, vhost, s.To),
	).Once("finished rename " + vhost + "/" + s.From)
}
