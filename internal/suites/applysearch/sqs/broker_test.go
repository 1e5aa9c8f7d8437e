package sqs

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"path"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/sqs"
	"github.com/aws/aws-sdk-go-v2/service/sqs/types"

	search "github.com/redeliver/terraform-provider-redeliver/internal/suites/applysearch"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/sqstest"
	"github.com/redeliver/terraform-provider-redeliver/internal/util/sleep"
)

// broker is the queues with one prefix on local-aws-sqs, which validates redrive policies and blocks a deleted name for
// a minute. The provider reaches it through a proxy that reports writes.
type broker struct {
	service          *sqstest.Service
	client           *sqs.Client
	prefix, endpoint string
	written          atomic.Pointer[func()]
	handlers         sync.WaitGroup
}

var writes = regexp.MustCompile(`\.(Create|Delete|Set|Tag|Untag)Queue`)

func open(t *testing.T, _ search.Estate) search.Broker {
	service := sqstest.Local(t)
	b := &broker{service: service, client: service.Client(t), prefix: sqstest.UniqueName(t)}
	target, err := url.Parse(service.Endpoint())
	if err != nil {
		t.Fatal(err)
	}
	proxy := httptest.NewServer(&httputil.ReverseProxy{
		Rewrite: func(r *httputil.ProxyRequest) { r.SetURL(target) },
		ModifyResponse: func(r *http.Response) error {
			if writes.MatchString(r.Request.Header.Get("X-Amz-Target")) && r.StatusCode == http.StatusOK {
				(*b.written.Load())()
			}
			return nil
		},
		ErrorHandler: func(w http.ResponseWriter, _ *http.Request, _ error) { w.WriteHeader(http.StatusBadGateway) },
	})
	t.Cleanup(proxy.Close)
	b.endpoint = proxy.URL
	return b
}

func (b *broker) WatchWrites(written func()) { b.written.Store(&written) }

func (b *broker) Config() string {
	return fmt.Sprintf("provider \"redeliver\" {\n  sqs = { account_id = %q }\n}\nlocals { p = %q }\n",
		b.service.Account(), b.prefix)
}

func (b *broker) Env() []string {
	key, secret := b.service.Credentials()
	return []string{
		"AWS_ACCESS_KEY_ID=" + key, "AWS_SECRET_ACCESS_KEY=" + secret, "AWS_REGION=" + b.service.Region(),
		"AWS_ENDPOINT_URL=" + b.endpoint, "AWS_ENDPOINT_URL_STS=" + b.endpoint, "AWS_EC2_METADATA_DISABLED=true",
	}
}

func (*broker) Deployed(context.Context, search.Deployment) error { return nil }

func queueOf(d search.Deployment, address string) string { return path.Base(d.Text(address, "url")) }

// ownersOf maps the names of the current and retired queues to their resources.
func ownersOf(deployments ...search.Deployment) map[string]string {
	owners := map[string]string{}
	for _, d := range deployments {
		for _, address := range d.Addresses() {
			for _, name := range append(search.Value[[]string](d, address, "retired"), queueOf(d, address)) {
				owners[name] = address
			}
		}
	}
	return owners
}

// failing starts the body of a message that the consumer always fails.
const failing = "fail "

func (b *broker) sender(queue, prefix string) func(context.Context, string) error {
	return func(ctx context.Context, id string) error {
		in := &sqs.SendMessageInput{QueueUrl: aws.String(b.service.QueueURL(queue)), MessageBody: aws.String(prefix + id)}
		if strings.HasSuffix(queue, ".fifo") {
			in.MessageGroupId, in.MessageDeduplicationId = &id, &id
		}
		_, err := b.client.SendMessage(ctx, in)
		return err
	}
}

func (b *broker) Routes(d search.Deployment) (routes []search.Route) {
	owners := ownersOf(d)
	for _, address := range d.Addresses(topic) {
		work, dead := queueOf(d, address), d.Text(address, "dead_letter_queue")
		routes = append(routes, search.Route{
			Name: "publish to " + work, To: address, Consumer: work, Send: b.sender(work, ""),
		})
		if dead != "" && d.Text(address, "dead_letter_via") != "send" { // which takes 50 receives
			routes = append(routes, search.Route{
				Name: "redrive of " + address, To: owners[dead], Send: b.sender(work, failing), EndsWithConfiguration: true,
			})
		}
		// The name has no URL: a running consumer cannot change it, so the old one must work throughout.
		for _, attribute := range []string{"dead_letter_queue", "parked_queue"} {
			if queue := d.Text(address, attribute); queue != "" {
				routes = append(routes, search.Route{
					Name: attribute + " of " + address, To: owners[queue], Send: b.sender(queue, ""),
				})
			}
		}
	}
	return routes
}

// attributes are nil if the queue does not exist.
func (b *broker) attributes(ctx context.Context, queue string) (map[string]string, error) {
	out, err := b.client.GetQueueAttributes(ctx, &sqs.GetQueueAttributesInput{
		QueueUrl: aws.String(b.service.QueueURL(queue)), AttributeNames: []types.QueueAttributeName{"All"},
	})
	if err != nil {
		return nil, unlessMissing(err)
	}
	return out.Attributes, nil
}

func unlessMissing(err error) error {
	if errors.As(err, new(*types.QueueDoesNotExist)) {
		return nil
	}
	return err
}

// manyReceives matches the redrive policy of dead_letter_via = "send", whose consumers do not wait for SQS.
var manyReceives = regexp.MustCompile(`"maxReceiveCount":\s*"?\d\d`)

// take receives once. It releases failing messages of a topic, so that SQS redrives them, and deletes the others. It
// also deletes those that no redrive policy will move, because they would crowd out the others.
func (b *broker) take(
	ctx context.Context, queue, owner string, final bool, found search.FoundFunc,
) (pending bool, err error) {
	stopped := ctx.Done()
	ctx = context.WithoutCancel(ctx)
	live, err := b.attributes(ctx, queue)
	if live == nil {
		return false, err
	}
	const count = "ApproximateNumberOfMessages"
	if live[count] == "0" {
		return live[count+"Delayed"] != "0" || live[count+"NotVisible"] != "0", nil
	}
	url := aws.String(b.service.QueueURL(queue))
	out, err := b.client.ReceiveMessage(ctx, &sqs.ReceiveMessageInput{
		QueueUrl: url, MaxNumberOfMessages: 10, VisibilityTimeout: 600,
	})
	if err != nil {
		return false, unlessMissing(err)
	}
	slow := manyReceives.MatchString(live["RedrivePolicy"])
	for _, m := range out.Messages {
		id, fails := strings.CutPrefix(*m.Body, failing)
		if fails && search.TypeOf(owner) == topic && live["RedrivePolicy"] != "" && !slow {
			_, err = b.client.ChangeMessageVisibility(ctx, &sqs.ChangeMessageVisibilityInput{
				QueueUrl: url, ReceiptHandle: m.ReceiptHandle,
			})
		} else {
			b.handlers.Go(func() {
				if !final && search.WaitsForRetry(id) {
					<-stopped
				} else if !final {
					time.Sleep(search.HandlerTime)
				}
				in := &sqs.DeleteMessageInput{QueueUrl: url, ReceiptHandle: m.ReceiptHandle}
				if _, err := b.client.DeleteMessage(ctx, in); err == nil {
					found(id, owner)
				}
			})
		}
		if err != nil {
			return false, unlessMissing(err)
		}
	}
	return true, nil
}

func (b *broker) takeAll(
	ctx context.Context, owners map[string]string, final bool, found search.FoundFunc,
) (pending bool, err error) {
	for queue, owner := range owners {
		more, err := b.take(ctx, queue, owner, final, found)
		if err != nil {
			return false, err
		}
		pending = pending || more
	}
	return pending, nil
}

// Consume does without the library, because only the holder of a receipt can end the wait of a retry.
func (b *broker) Consume(ctx context.Context, d search.Deployment, found search.FoundFunc) (err error) {
	defer b.handlers.Wait()
	for err == nil && sleep.For(ctx, 50*time.Millisecond) == nil {
		_, err = b.takeAll(ctx, ownersOf(d), false, found)
	}
	return err
}

func (b *broker) Drain(ctx context.Context, deployments []search.Deployment, found search.FoundFunc) (bool, error) {
	defer b.handlers.Wait()
	return b.takeAll(ctx, ownersOf(deployments...), true, found)
}

func (b *broker) queues(ctx context.Context) (names []string, err error) {
	out, err := b.client.ListQueues(ctx, &sqs.ListQueuesInput{QueueNamePrefix: aws.String(b.prefix + "-")})
	if err != nil {
		return nil, err
	}
	for _, url := range out.QueueUrls {
		names = append(names, path.Base(url))
	}
	slices.Sort(names)
	return names, nil
}

func (b *broker) Snapshot(ctx context.Context) (snapshot string, err error) {
	names, err := b.queues(ctx)
	for _, name := range names {
		live, readErr := b.attributes(ctx, name)
		maps.DeleteFunc(live, func(key, _ string) bool { return strings.HasPrefix(key, "Approximate") })
		snapshot, err = snapshot+fmt.Sprintln(name, live), errors.Join(err, readErr)
	}
	return snapshot, err
}

func (b *broker) Leftovers(ctx context.Context, d search.Deployment) ([]string, error) {
	names, err := b.queues(ctx)
	return slices.DeleteFunc(names, func(name string) bool { return ownersOf(d)[name] != "" }), err
}
