package sqsprovider

import (
	"context"
	"fmt"
	"net/url"
	"slices"
	"strings"

	"github.com/hashicorp/terraform-plugin-framework/types"

	"github.com/redeliver/terraform-provider-redeliver/internal/provider/tfutil"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/sqstopology"
)

var (
	arnPart          = tfutil.IdentityPart{Name: "arn", Description: "The queue's ARN."}
	topicForm        = tfutil.IdentityForm{Segments: []tfutil.IdentityPart{arnPart}, Params: tfutil.TopicIdentityParams}
	failureQueueForm = tfutil.IdentityForm{
		Segments: []tfutil.IdentityPart{arnPart}, Params: []tfutil.IdentityPart{
			tfutil.TopicIdentityParams[0], tfutil.TopicIdentityParams[1], {
				Name: "topic", Description: "The topic's name, if the queue's name does not follow the convention.",
			},
		},
	}
)

// formatImportID is the import id of a queue: its ARN and parameters. Nothing in an ARN has to be encoded.
func formatImportID(arn types.String, params map[string]string) string {
	return strings.ReplaceAll(tfutil.ImportID{Segments: []string{arn.ValueString()}, Params: params}.String(), "%3A", ":")
}

// parsedImportID is a parsed import id.
type parsedImportID struct {
	queue string
	// region and account are "" if the id does not include them.
	region, account string
	params          map[string]string
}

// parseImportID parses an import id: a queue's name, URL or ARN, optionally followed by the given parameters.
func parseImportID(text string, params ...string) (parsedImportID, error) {
	fail := func(reason string) (parsedImportID, error) {
		return parsedImportID{}, fmt.Errorf(
			"import id %q: %s; use the queue's name, URL or ARN, followed by ?%s if needed", text, reason,
			strings.Join(params, "=...&")+"=...")
	}
	head, query, _ := strings.Cut(text, "?")
	if decoded, err := url.PathUnescape(head); err == nil {
		head = decoded
	}
	id := parsedImportID{queue: head, params: map[string]string{}}
	switch {
	case strings.HasPrefix(head, "arn:"):
		scope, queue, err := sqstopology.ParseARN(head)
		if err != nil {
			return fail(err.Error())
		}
		id.queue, id.region, id.account = queue, scope.Region, scope.Account
	case strings.Contains(head, "://"):
		u, err := url.Parse(head)
		if err != nil {
			return fail("it is not a URL")
		}
		parts := strings.Split(strings.Trim(u.Path, "/"), "/")
		if len(parts) < 2 {
			return fail("its path does not end in an account and a queue")
		}
		id.account, id.queue = parts[len(parts)-2], parts[len(parts)-1]
		if host := strings.Split(u.Hostname(), "."); len(host) > 2 && host[0] == "sqs" {
			id.region = host[1]
		}
	}
	if id.queue == "" {
		return fail("it names no queue")
	}
	for _, pair := range strings.Split(query, "&") {
		key, value, _ := strings.Cut(pair, "=")
		decoded, err := url.PathUnescape(value)
		switch {
		case pair == "":
		case !slices.Contains(params, key):
			return fail(fmt.Sprintf("parameter %q is not known", key))
		case err != nil:
			return fail(err.Error())
		default:
			id.params[key] = decoded
		}
	}
	return id, nil
}

// importedQueue is the queue that an import or a moved block names.
type importedQueue struct {
	sqstopology.Identity
	name string
}

// model returns a queueModel that has only the queue's identity.
func (q importedQueue) model() queueModel {
	m := emptyQueueModel()
	m.Convention, m.ConsumerGroup = types.StringValue(string(q.Convention)), tfutil.OptionalText(q.ConsumerGroup)
	m.FIFO, m.ARN = types.BoolValue(q.FIFO), types.StringValue(q.ARN(q.name))
	return m
}

// resolveImport finds the queue that an import id names.
func (rt *runtime) resolveImport(ctx context.Context, text string, role topology.Role) (q importedQueue, err error) {
	params := []string{"convention", "consumer_group"}
	if role != topology.RoleWork {
		params = append(params, "topic")
	}
	id, err := parseImportID(text, params...)
	if err != nil {
		return q, err
	}
	convention, err := topology.ParseConvention(id.params["convention"])
	if err != nil {
		return q, err
	}
	loc, err := rt.locate(ctx)
	if err != nil {
		return q, err
	}
	if id.region != "" && id.region != loc.scope.Region || id.account != "" && id.account != loc.scope.Account {
		return q, fmt.Errorf("import id %q names a queue in another region or account: "+
			"the provider uses region %s of account %s; use a provider for the queue's region and account (provider = redeliver.ALIAS)",
			text, loc.scope.Region, loc.scope.Account)
	}
	return queueAt(loc.scope.ARN(id.queue), role, topology.Names{
		Topic: id.params["topic"], Convention: convention, ConsumerGroup: id.params["consumer_group"],
	})
}

// queueAt identifies the queue of an ARN. If names.Topic is empty, the topic is read from the queue's name.
func queueAt(arn string, role topology.Role, names topology.Names) (q importedQueue, err error) {
	if q.Identity, q.name, err = sqstopology.ParseARN(arn); err != nil {
		return q, err
	}
	q.Topic, q.Convention, q.ConsumerGroup = names.Topic, names.Convention, names.ConsumerGroup
	topic, nameRole, _, ok := sqstopology.TopicOf(q.Convention, q.ConsumerGroup, q.name)
	switch {
	case q.Topic != "", q.Custom() && role != topology.RoleWork:
	case ok && nameRole == role:
		q.Topic = topic
	case ok && nameRole != topology.RoleWork:
		return q, fmt.Errorf("queue %q is named like the %s of topic %q: "+
			"import it as that resource type, or as %[1]s?convention=custom", q.name,
			newFailureQueueResource(nameRole).TypeName, topic)
	case role == topology.RoleWork:
		return q, fmt.Errorf("queue %q cannot be the work queue of a topic under the %s convention; import it as %[1]s?convention=custom", q.name, q.Convention)
	default:
		return q, fmt.Errorf("the name of queue %q does not follow the %s convention; "+
			"name its topic with %[1]s?topic=TOPIC, or import it as %[1]s?convention=custom", q.name, q.Convention)
	}
	return q, q.Validate(role)
}
