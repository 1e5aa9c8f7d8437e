package command

import (
	"context"
	"fmt"
	"io"
	stdlog "log"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/secret"
	"github.com/redeliver/terraform-provider-redeliver/internal/follow"
	"github.com/redeliver/terraform-provider-redeliver/internal/ops"
	"github.com/redeliver/terraform-provider-redeliver/internal/sidecar"
	"github.com/redeliver/terraform-provider-redeliver/internal/sidecar/sidecarbrokers"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

const consumeLong = `Consume posts each message of a topic to an application over HTTP, and follows the manifest's retry
policy. It needs only the permissions of the role consumer, and no management API.

One process can serve several manifests; {topic} in --url stands for each topic's name. The header
Redeliver-Consumer-Group tells the groups of one topic apart. The answer decides what happens to
the message:

    2xx                       It is acknowledged.
    429                       It is deferred, or retried if deferrals use up attempts on this topic.
    any other status          It is retried. A request that exceeds --timeout is retried too.
    Redeliver-Outcome: WORD   The header overrides the status: retry, defer, reject or park.
    Retry-After: SECONDS      The header sets the delay of a retry or deferral.`

const consumeDetails = `An application may copy the request's Redeliver-Request-Id header into its answers.
From then on, a 2xx without it is a failure. A 2xx that is a whole HTML document needs that header
from the start, so a login page acknowledges nothing.

While the application is down or not ready, messages wait and keep their attempts. A request that
loses its connection is resent once, with no other request open. Only a second failure uses up an
attempt.

SIGTERM or Ctrl-C stops the command after the open requests, with exit code 0. Any other end has
exit code 2. Logs go to stderr, as JSON lines with --output json.`

func (a *app) consumeCommand() *cobra.Command {
	cfg := sidecar.Config{
		Timeout: 30 * time.Second, ReleaseAfter: 30 * time.Second,
		Consumer: redeliver.Config{DrainTimeout: redeliver.DefaultDrainTimeout, WaitForBroker: time.Minute},
	}
	var listen, secretFile string
	var followsFiles bool
	var headers headerFlags
	cmd := &cobra.Command{
		Use: "consume MANIFEST... --url URL", Short: "Post a topic's messages to an application over HTTP, with retries",
		Long: consumeLong, Args: manifestArgs(1, 0),
		Example: `  redeliver consume orders.json --url http://127.0.0.1:8080/orders
  redeliver consume manifests/ --url 'http://127.0.0.1:8080/{topic}' --ready-url /healthz \
    --listen :9090 --output json`,
		RunE: func(cmd *cobra.Command, args []string) error {
			if cmd.Flags().Changed("secret-file") {
				cfg.Secret = secret.File(secretFile)
				if _, err := cfg.Secret(); err != nil {
					return fmt.Errorf("--secret-file: %w", err)
				}
			}
			if !cmd.Flags().Changed("content-type") {
				cfg.ContentType = ""
			}
			cfg.AdaptsConcurrency = !cmd.Flags().Changed("workers")
			var err error
			if cfg.Headers, err = headers.read(); err != nil {
				return err
			}
			if cmd.Flags().Changed("action-token-file") && listen == "" {
				return usagef("--action-token-file has no effect without --listen: add it, such as --listen :9090")
			}
			if cfg.Consumer.ActionToken, err = actionToken(cmd); err != nil {
				return err
			}
			return a.consume(cmd.Context(), args, cfg, listen, followModeOf(followsFiles, cmd.Flags().Changed("follow")))
		},
	}
	f, c := cmd.Flags(), &cfg.Consumer
	f.StringVar(&cfg.URL, "url", "", "`URL` that gets one POST for each attempt; {topic} stands for the topic")
	f.StringVar(&cfg.ReadyURL, "ready-url", "",
		"`URL` or path that answers 2xx while the application is ready (default: its port accepts connections)")
	f.StringVar(&cfg.Socket, "unix-socket", "", "connect to this socket `file`, whatever the URL's host")
	f.BoolVar(&cfg.AllowRemote, "allow-remote", false, "allow URLs that are not loopback")
	f.BoolVar(&cfg.AllowMissingID, "allow-missing-id", false,
		"trust answers without Redeliver-Request-Id, even a web page or after the application has echoed it")
	f.BoolVar(&cfg.RequireID, "require-request-id", false, "treat a 2xx without Redeliver-Request-Id as a failure")
	f.BoolVar(&cfg.KeepEncoding, "keep-encoding", false, "post gzip messages without decompressing them")
	f.BoolVar(&cfg.KeepUnderscores, "keep-underscores", false,
		"do not repeat a header such as tenant_id as Tenant-Id; some servers join the two")
	f.StringArrayVar(&headers.texts, "header", nil, "add a header to every request, as `'NAME: VALUE'`")
	f.StringArrayVar(&headers.files, "header-file", nil, "add a header whose secret value is in a file, as `NAME=FILE`")
	f.StringArrayVar(&headers.variables, "header-env", nil,
		"add a header whose secret value is in the environment, as `NAME=VARIABLE`")
	f.StringVar(&cfg.ContentType, "content-type", sidecar.DefaultContentType,
		"media `type` of messages that name none; without this flag, JSON is recognized")
	f.StringVar(&secretFile, "secret-file", "", "`file` with a base64 secret that signs requests (Standard Webhooks)")
	f.Var((*durationFlag)(&cfg.Timeout), "timeout", "time limit of one request")
	f.IntSliceVar(&cfg.RejectOn, "reject-on", nil, "4xx `statuses` that dead-letter a message at once, such as 422")
	f.IntSliceVar(&cfg.ParkOn, "park-on", nil, "4xx `statuses` that park a message, such as 415")
	f.StringVar(&cfg.OrderingHeader, "ordering-header", redeliver.OrderingKeyHeader,
		"message `header` with the key of a sequenced topic on RabbitMQ")
	f.IntVar(&c.Workers, "workers", redeliver.DefaultWorkers,
		"concurrent requests, for each topic and shard; without this flag, fewer if the server queues them")
	f.StringVar(&cfg.KeyHeader, "key-header", "", "message `header` with the key for --workers-per-key, such as customer")
	f.IntVar(&c.KeyLimit.Workers, "workers-per-key", 0,
		"most concurrent requests for one value of --key-header, for each topic (default: no limit)")
	f.BoolVar(&c.NoPrefetch, "no-prefetch", false,
		"take a message only for a free worker, so that instances share slow jobs")
	f.Float64Var(&c.RateLimit, "rate", 0, "most requests per second, for each shard (default: no limit)")
	f.IntVar(&c.MaxMessageSize, "max-message-size", redeliver.DefaultMaxMessageSize, "park bodies above this many `bytes`")
	f.Var((*durationFlag)(&c.DrainTimeout), "drain-timeout",
		"time limit of a shutdown; open requests get three quarters of it")
	f.Var((*durationFlag)(&cfg.ReleaseAfter), "release-after",
		"leave messages to other instances once the application has been down this long; 0s keeps them")
	f.Var((*durationFlag)(&c.WaitForBroker), "wait-for-broker", "how long a start waits for an unreachable broker")
	f.BoolVar(&followsFiles, "follow", true, "apply manifest changes, unless --follow=false")
	f.StringVar(&listen, "listen", "", "`address` for /readyz, /livez, /retries, /pause and /metrics, such as :9090")
	f.String("action-token-file", "",
		"`file` with the token that lets operators pause, and list and end retries (or set REDELIVER_ACTION_TOKEN)")
	_ = cmd.MarkFlagRequired("url") // the flag is defined above

	addDetails(cmd, consumeDetails)
	groupFlags(cmd, "Common flags", "url", "ready-url", "timeout", "workers", "listen", "action-token-file", "reject-on")
	groupFlags(cmd, "Flags for the load", "rate", "key-header", "workers-per-key", "no-prefetch")
	return a.addConnectionFlags(cmd)
}

func (a *app) consume(ctx context.Context, files []string, cfg sidecar.Config, listen string, mode followMode) error {
	knownFiles := expand(files...)
	manifests, err := a.consumerManifests(ctx, files, mode)
	if err != nil {
		return err
	}
	docs := make([]topology.Manifest, len(manifests))
	for i, m := range manifests {
		docs[i] = topology.ManifestOf(m)
	}
	if topics := countTopics(docs); topics > len(files) && !strings.Contains(cfg.URL, sidecar.TopicPlaceholder) {
		return usagef("a file or directory has several manifests, so one route would get the messages of %d topics: "+
			"select one with --topic or --consumer-group, or put {topic} into --url", topics)
	}
	log := a.logger()
	cfg.Consumer.Logger = log
	if mode != followNever && a.selector.isEmpty() {
		go warnOfNewFiles(ctx, files, knownFiles, log)
	}
	s, err := sidecar.New(cfg, docs...)
	if err != nil {
		return usagef("%w", err)
	}
	openers, err := sidecarbrokers.Openers(ctx, a.brokers, manifests)
	if err != nil {
		return err
	}
	if listen != "" {
		server, err := serveMonitor(ctx, listen, s.Monitor(), log, "serving /readyz, /livez and /metrics")
		if err != nil {
			return err
		}
		defer server.Close()
	}
	// Silence the standard logger. net/http uses it to log unsolicited responses, which can quote a message.
	stdlog.SetOutput(io.Discard)

	if mode == followByDefault {
		ctx = follow.BestEffort(ctx)
	}
	return s.Run(ctx, openers...)
}

// countTopics counts the groups of one topic as one.
func countTopics(manifests []topology.Manifest) (n int) {
	for i, m := range manifests {
		isOtherGroup := func(other topology.Manifest) bool {
			return other.Topic == m.Topic && ops.PlaceOf(other) == ops.PlaceOf(m) && other.Group() != m.Group()
		}
		if !slices.ContainsFunc(manifests[:i], isOtherGroup) {
			n++
		}
	}
	return n
}

// headerFlags are the values of --header, --header-file and --header-env.
type headerFlags struct{ texts, files, variables []string }

// read returns the headers. It quotes no flag's value in its errors, because a user may have put the secret there.
func (f headerFlags) read() (headers []sidecar.Header, _ error) {
	for _, text := range f.texts {
		name, value, ok := strings.Cut(text, ":")
		if !ok {
			return nil, usagef("--header has no colon: write 'NAME: VALUE'")
		}
		headers = append(headers, sidecar.Header{Name: name, Value: value})
	}
	for _, text := range f.files {
		name, file, _ := strings.Cut(text, "=")
		value := secret.File(file)
		if _, err := value(); err != nil {
			return nil, usagef("--header-file: %w: write NAME=FILE", err)
		}
		headers = append(headers, sidecar.Header{Name: name, File: value, Secret: true})
	}
	for _, text := range f.variables {
		name, variable, _ := strings.Cut(text, "=")
		value, ok := os.LookupEnv(variable)
		if !ok {
			return nil, usagef("--header-env names a variable that is not set: write NAME=VARIABLE, and export it")
		}
		headers = append(headers, sidecar.Header{Name: name, Value: value, Secret: true})
	}
	return headers, nil
}
