package rabbitmq

import (
	"errors"
	"fmt"

	"github.com/rabbitmq/amqp091-go"

	"github.com/redeliver/terraform-provider-redeliver/internal/ops"
	"github.com/redeliver/terraform-provider-redeliver/internal/rabbitmq/amqp"
	"github.com/redeliver/terraform-provider-redeliver/internal/rabbitmq/config"
	rabbitmqtransfer "github.com/redeliver/terraform-provider-redeliver/internal/rabbitmq/transfer"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	rmqtopology "github.com/redeliver/terraform-provider-redeliver/internal/topology/rabbitmq"
)

// envAMQPURL names the AMQP URL that applications have, with credentials in it.
const envAMQPURL = "AMQP_URL"

// elseAs is what to do without a permission.
const elseAs = "redeliver permissions --role operator prints what an operator needs, and --username works as another user"

// advised is an error of AMQP with what to do about it, in the command's words.
func advised(m topology.Manifest, queue topology.ManifestQueue, err error) error {
	var dialled *amqp.DialError
	code := amqp.ReplyCode(err)
	advice := ""
	switch {
	case err == nil, errors.Is(err, amqp.ErrNoExchange), errors.Is(err, amqp.ErrUnroutable):
		return rabbitmqtransfer.Advise(err)
	case errors.Is(err, rmqtopology.ErrMayLose):
		advice = elseAccept
	case errors.Is(err, amqp.ErrForbidden):
		advice = `the user lacks write permission on that exchange ("amq.default" is the name of the default one): ` + elseAs
	case errors.As(err, &dialled) && amqp.AtLimit(err):
		advice = "the broker allows no more connections of this node, vhost or user: close some, or raise the limit"
	case errors.As(err, &dialled) && code == amqp091.NotAllowed:
		advice = fmt.Sprintf("it has no vhost %[1]q, or the user has no permission in it. Is the address right (--amqp-url, %[2]s)? Else: rabbitmqctl add_vhost %[3]s, "+
			"or the permissions that redeliver permissions --role operator prints", m.VHost, config.EnvName("amqp_endpoints"), ops.ShellQuote(m.VHost))
	case errors.As(err, &dialled) && code == amqp091.AccessRefused:
		advice = fmt.Sprintf("are user and password, or the token, right for AMQP too (--username, %s, --password-file, --token-file, or %s)?",
			config.EnvName("password"), envAMQPURL)
	case code == amqp091.AccessRefused:
		advice = fmt.Sprintf("the user lacks that permission on queue %q in vhost %q: %s", queue.Name, m.VHost, elseAs)
	case code == amqp091.NotFound:
		advice = fmt.Sprintf("redeliver verify says what else of topic %q is missing in vhost %q, and terraform apply makes it", m.Topic, m.VHost)
	case code == amqp091.ResourceLocked:
		advice = "another connection has the queue for itself: it goes when that closes"
	}
	if advice == "" {
		return err
	}
	return fmt.Errorf("%w; %s", err, advice)
}
