package rmqplan

import (
	"fmt"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

// In this file, users has a line for each user of the exchange, and is "" if there is none.

// DescribeRecreateRefusal explains why an exchange that is in use cannot be changed.
func DescribeRecreateRefusal(vhost, name, users string) string {
	return fmt.Sprintf("RabbitMQ cannot change an exchange, and exchange %q in vhost %q would drop messages while it is "+
		"recreated. It is used by:\n%s\nChange its name too. Apply then builds the new exchange beside the old one, "+
		"and publishers must use the new name. To accept the loss instead, set delete_in_use = true", name, vhost, users)
}

// CheckExchangeRecreate refuses to recreate an exchange that is in use.
func CheckExchangeRecreate(vhost, name, users, advice string) Findings {
	return newRefusal(fmt.Sprintf("Exchange %q cannot be changed while it is used", name),
		DescribeRecreateRefusal(vhost, name, users)+"."+advice).When(users != "")
}

// CheckExchangeRepair announces that apply recreates a convention's exchange, or refuses that because of an obstacle.
// The parameter live is the exchange as the state stores it.
func CheckExchangeRepair(vhost string, e rmqtopology.Exchange, live string, obstacle error) topology.Finding {
	problem := fmt.Sprintf("In vhost %q the exchange is %s, but the topology needs a durable %s exchange.",
		vhost, live, e.Type)
	if obstacle != nil {
		return newRefusal(fmt.Sprintf("Exchange %q cannot be changed while it is used", e.Name),
			problem+" To accept the loss instead, delete the exchange by hand. Apply then creates it with the bindings "+
				"of this configuration.").Because(obstacle)
	}

	return newWarning(fmt.Sprintf("Exchange %q will be recreated", e.Name),
		problem+" Apply recreates it with all its bindings, and stored messages stay. For a moment it routes nothing. "+
			"The Go library and the sidecar then keep their retries in the consumer, and may duplicate those in flight. "+
			"Other clients must use confirms and the mandatory flag. "+
			"A message that RabbitMQ dead-letters in that moment arrives up to three minutes late.",
	).Once("recreated exchange " + vhost + "/" + e.Name)
}

// CheckExchangeRename refuses a rename that has an obstacle, unless the plan runs as a user that may only read.
func CheckExchangeRename(name string, obstacle error, isReadOnly bool) Findings {
	return newRefusal(fmt.Sprintf("Exchange %q cannot be renamed", name), "").Because(obstacle).
		When(obstacle != nil && !isReadOnly)
}

// ExchangeMoves describes the rename of an exchange.
func ExchangeMoves(vhost string, s Step, users string) topology.Finding {
	text := fmt.Sprintf("In vhost %q apply creates exchange %q with all bindings of %q, and deletes %[3]q once nothing "+
		"refers to it. RabbitMQ then rejects messages that are published to the old name.", vhost, s.To, s.From)
	if users != "" {
		text += " It keeps working while any of these remain:\n" + users
	}
	return newWarning(fmt.Sprintf("Exchange %q moves to %q", s.From, s.To), text)
}

// ExchangeWasRenamed tells a configuration that adds a binding to the old exchange of a pending rename.
func ExchangeWasRenamed(vhost string, s Step) topology.Finding {
	return newWarning(fmt.Sprintf("Exchange %q was renamed to %q", s.From, s.To),
		fmt.Sprintf("Publishers in vhost %q may already use %q. Apply binds both exchanges, so messages arrive through "+
			"either. Change %q to %q in this configuration. The old exchange is deleted once nothing refers to it.",
			vhost, s.To, s.From, s.To),
	).Once("renamed exchange " + vhost + "/" + s.From)
}

// OldExchangeIsDeleted announces that an apply finishes the rename of another configuration's exchange.
func OldExchangeIsDeleted(vhost string, s Step) topology.Finding {
	return newWarning(fmt.Sprintf("Apply deletes exchange %q", s.From),
		fmt.Sprintf("RabbitMQ then rejects messages that are published to %q in vhost %q. Its owner has renamed it to "+
			"%q, and nothing else refers to the old name after this plan. Check first that all publishers use %[3]q.",
			s.From, vhost, s.To),
	).Once("finished rename " + vhost + "/" + s.From)
}

// CheckExchangeTrial refuses an exchange whose settings RabbitMQ refused in a trial.
func CheckExchangeTrial(vhost, name, settings, refusal string) Findings {
	return newRefusal("RabbitMQ refuses the exchange", fmt.Sprintf("Exchange %q in vhost %q cannot be created as %s: %s. "+
		"Change type or extra_arguments, or enable the plugin that provides them.", name, vhost, settings, refusal),
	).When(refusal != "")
}
