package rabbitmq

import (
	"errors"
	"fmt"
	"strings"

	"github.com/hashicorp/terraform-plugin-framework/diag"

	"github.com/redeliver/terraform-provider-redeliver/internal/provider/tfutil"
	rabbitmqadmin "github.com/redeliver/terraform-provider-redeliver/internal/rabbitmq/admin"
	"github.com/redeliver/terraform-provider-redeliver/internal/rabbitmq/config"
)

// AddBrokerError is [addError] for RabbitMQ, whose addresses are attributes of the provider.
func AddBrokerError(diags *diag.Diagnostics, summary string, err error) {
	tfutil.AddError(diags, summary, err, whichAttribute(err)+forgetVHost(err))
}

// forgetVHost says how to go on where nobody can prove that a vhost was deleted.
func forgetVHost(err error) string {
	if !errors.Is(err, rabbitmqadmin.ErrVHostUnreadable) {
		return ""
	}
	return "\nIf the vhost was deleted, run this once as such a user, or take what was in it out of the state: terraform state rm ADDRESS."
}

// whichAttribute says where to look when no broker answered.
func whichAttribute(err error) string {
	var unreachable *rabbitmqadmin.UnreachableError
	if !errors.As(err, &unreachable) {
		return ""
	}
	attribute := "endpoints"
	if len(unreachable.Endpoints) > 0 && strings.HasPrefix(unreachable.Endpoints[0], "amqp") {
		attribute = "amqp_endpoints"
	}
	return fmt.Sprintf("\nThe addresses are the provider's rabbitmq.%s (or the environment variable %s).", attribute, config.EnvName(attribute))
}

// addRefusal adds the error of a Delete, and what a refusal of it takes.
func (rt *Runtime) addRefusal(diags *diag.Diagnostics, summary string, err error) {
	var notEmpty *rabbitmqadmin.NotEmptyError
	var pointedAt *rabbitmqadmin.PointedAtError
	if errors.As(err, &pointedAt) {
		err = fmt.Errorf("%w.\nWhere the queues that point at it are topics of this configuration, replace them in the same run, which destroys them first: "+
			"terraform apply -replace=%s.NAME", err, TopicTypeName)
	}
	if errors.As(err, &notEmpty) || errors.As(err, &pointedAt) {
		err = fmt.Errorf("%w.\ndelete_non_empty = true lets it through, with the loss: in the same apply where the resource is replaced; "+
			"where it is destroyed, after an apply of its own (terraform apply -target=ADDRESS, then destroy again)", err)
	}
	rt.addFailure(diags, summary, err)
}
