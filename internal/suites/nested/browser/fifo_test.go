package browser_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/sqs"
	"github.com/chromedp/chromedp"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/commandtest"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/sqstest"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/sqstopology"
)

// setupFIFO returns a shell with the manifest orders.json of a FIFO topic. Its dead letters are all in one group,
// of which this emulator delivers one at a time. Amazon SQS delivers up to ten.
func setupFIFO(t *testing.T, deadLetters int) (*bundle, topology.Manifest) {
	t.Helper()
	service := sqstest.Faux(t)
	t.Parallel()
	b := &bundle{Shell: commandtest.New(t, "no-password")}
	key, secret := service.Credentials()
	b.SetEnv("AWS_ACCESS_KEY_ID="+key, "AWS_SECRET_ACCESS_KEY="+secret, "AWS_EC2_METADATA_DISABLED=true",
		"AWS_ENDPOINT_URL="+service.Endpoint(), "AWS_ENDPOINT_URL_SQS="+service.Endpoint(),
		"AWS_ENDPOINT_URL_STS="+service.Endpoint())

	name := sqstest.UniqueName(t)
	spec := sqstopology.Spec{
		Identity: sqstopology.Identity{
			Topic: "orders-" + name[len(name)-10:], Region: service.Region(), Account: service.Account(), FIFO: true,
		},
		Retry:    topology.RetryPolicy{Strategy: topology.InPlace, MaxRetries: 3, Delays: []time.Duration{time.Minute}},
		Endpoint: service.Endpoint(),
	}
	spec.DeadLetterQueue = spec.DeadLetterQueueName()
	m := must(spec.Manifest())(t)
	b.Write("orders.json", m.Encode())
	b.Run("dev up orders.json", 0)

	client := service.Client(t)
	for i := range deadLetters {
		body := fmt.Sprint("m", i)
		must(client.SendMessage(t.Context(), &sqs.SendMessageInput{
			QueueUrl: &m.DeadLetter.URL, MessageBody: &body, MessageGroupId: new("g"), MessageDeduplicationId: &body,
		}))(t)
	}
	return b, m
}

// runInShell runs a redeliver command line as a user would paste it, and returns its output.
func (b *bundle) runInShell(line string) string {
	b.T.Helper()
	cmd := b.Command("")
	cmd.Args = []string{"sh", "-c", `redeliver() { "$0" "$@"; }; ` + line, cmd.Path}
	cmd.Path = "/bin/sh"
	out, err := cmd.CombinedOutput()
	if err != nil {
		b.T.Fatalf("%s: %v\n%s", line, err, out)
	}
	return string(out)
}

func TestUIFIFOPreviewNamesTheCommandThatGoesFurther(t *testing.T) {
	for name, args := range map[string]func(topology.Manifest) []string{
		"a manifest": func(topology.Manifest) []string { return []string{"orders.json"} },
		"a topic":    func(m topology.Manifest) []string { return []string{m.WorkQueue.ARN} },
		"a queue":    func(m topology.Manifest) []string { return []string{m.DeadLetter.ARN} },
	} {
		t.Run(name, func(t *testing.T) {
			b, m := setupFIFO(t, 28)
			page := b.browser()
			page.do(chromedp.Navigate(b.ui(t, append(args(m), "--allow-writes", "--action-log", "log")...)))
			page.openDeadLetters()
			page.previews("#replay", "Replay 1 message")
			page.has("dialog .selection", "Only what the preview could reach, which leaves out 27 of 28 messages")
			page.fits("fifo")

			command := must(chromedp.Run(page.ctx, chromedp.Evaluate[string](
				"document.querySelector('dialog code').textContent")))(t)
			if out := b.runInShell(command); !strings.Contains(out, "28 replayed") {
				t.Errorf("%s: %s", command, out)
			}
			page.click("#close")
			page.click("#recent")
			page.shows("28 done")
		})
	}
}

func TestUIShortFIFOQueueNeedsNoCommand(t *testing.T) {
	b, _ := setupFIFO(t, 1)
	page := b.browser()
	page.do(chromedp.Navigate(b.ui(t, "orders.json", "--allow-writes")))
	page.openDeadLetters()
	page.previews("#replay", "Replay 1 message")
	page.has("dialog .selection", "All messages of this topic")
	page.waitFor("!document.querySelector('dialog code')")
}
