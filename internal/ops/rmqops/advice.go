package rmqops

import (
	"errors"
	"fmt"

	"github.com/rabbitmq/amqp091-go"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/amqp"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/config"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqtransfer"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/transfer"
	"github.com/redeliver/terraform-provider-redeliver/internal/ops"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

// envAMQPURL is the variable in which applications keep their AMQP URL, including credentials.
const envAMQPURL = "AMQP_URL"

// permissionAdvice is the advice for a missing permission.
const permissionAdvice = `grant the permissions from "redeliver permissions --role operator MANIFEST", ` +
	`or choose another user with --username`

// withAdvice adds advice to an AMQP error, in terms of the command's flags.
func withAdvice(m topology.Manifest, queue topology.ManifestQueue, err error) error {
	var dialErr *amqp.DialError
	code := amqp.ReplyCode(err)
	advice := ""
	switch {
	case err == nil, errors.Is(err, amqp.ErrNoExchange), errors.Is(err, amqp.ErrUnroutable):
		return rmqtransfer.Advise(err)
	case errors.Is(err, rmqtransfer.ErrUnchecked):
		advice = fmt.Sprintf("set --management-url or %s and use a user with the management tag, or %s",
			config.EnvName("endpoints"), transfer.AcceptTheLoss)
	case errors.As(err, new(rmqtransfer.SpringRouteError)):
		advice = "the flags are --to-exchange and --accept-loss"
	case errors.As(err, new(rmqtransfer.RepublishRouteError)):
		advice = "the flags are --to-exchange with --routing-key, and --accept-loss"
	case errors.Is(err, rmqtopology.ErrMayLose):
		advice = "or " + string(transfer.AcceptTheLoss)
	case errors.Is(err, amqp.ErrForbidden):
		advice = `the user lacks write permission on that exchange ("amq.default" is the name of the default one): ` +
			permissionAdvice
	case errors.As(err, &dialErr) && amqp.IsConnectionLimit(err):
		advice = "the connection limit of the node, vhost or user is reached: close some connections, or raise the limit"
	case errors.As(err, &dialErr) && code == amqp091.NotAllowed:
		advice = fmt.Sprintf("vhost %[1]q does not exist, or the user has no permission in it. Check the address (--amqp-url, %[2]s). Then run "+
			"rabbitmqctl add_vhost %[3]s, or grant the permissions from \"redeliver permissions --role operator MANIFEST\"", m.VHost, config.EnvName("amqp_endpoints"), ops.ShellQuote(m.VHost))
	case errors.As(err, &dialErr) && code == amqp091.AccessRefused:
		advice = fmt.Sprintf("check that the username and password, or the token, are valid for AMQP (--username, %s, --password-file, --token-file, or %s)",
			config.EnvName("password"), envAMQPURL)
	case code == amqp091.AccessRefused:
		advice = fmt.Sprintf("the user lacks that permission on queue %q in vhost %q: %s",
			queue.Name, m.VHost, permissionAdvice)
	case code == amqp091.NotFound:
		advice = fmt.Sprintf("run redeliver verify to list the missing objects of topic %q in vhost %q, and terraform apply to create them", m.Topic, m.VHost)
	case code == amqp091.ResourceLocked:
		advice = "the queue is exclusive to another connection, and is deleted when that connection closes"
	}
	if advice == "" {
		return err
	}
	return fmt.Errorf("%w; %s", err, advice)
}
