package command

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"net"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/connerr"
	"github.com/redeliver/terraform-provider-redeliver/internal/ops"
	"github.com/redeliver/terraform-provider-redeliver/internal/ops/opsbrokers"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/util/sleep"
)

const devUpLong = `Up creates the missing queues of the manifests on a broker for development or CI, and then verifies
them. It changes and deletes nothing that exists, so you can run it at every start.

A production manifest works on one node or an emulator. Up also creates the objects that a manifest
only refers to: the vhost, bound exchanges, and streams and Kafka topics that are managed elsewhere.
Pass all manifests at once, because their settings are guessed from the topics that use them.

For a test, --write-to saves and creates other manifests: with --prefix in their names, and with
delays up to --max-delay. The test then loads DIR/TOPIC.json.

The broker's address must be localhost or a loopback IP address. Any other host needs
--allow-remote, also a service name in Compose. Amazon SQS always needs an endpoint.

The exit code is 0 if the broker now matches the manifests, and 1 if an existing object differs.`

func (a *app) devCommand() *cobra.Command {
	allowRemote, wait := false, time.Minute
	var test sandbox
	up := &cobra.Command{
		Use: "up MANIFEST...", Short: "Create the manifests' missing queues on a local broker",
		Long: devUpLong, Args: manifestArgs(1, 0),
		Example: `  redeliver dev up orders.json --nats-url nats://localhost:4222
  redeliver dev up manifests/*.json --kafka-brokers kafka:9092 --allow-remote
  redeliver dev up orders.json --prefix test1 --max-delay 100ms --write-to test1`,
		RunE: func(cmd *cobra.Command, args []string) error {
			manifests, err := a.manifests(cmd.Context(), args)
			if err != nil {
				return err
			}
			paths, err := test.derive(manifests, args)
			if err != nil {
				return err
			}
			if err := a.checkLocal(cmd.Context(), manifests, allowRemote); err != nil {
				return err
			}
			return a.devUp(cmd.Context(), manifests, paths, wait)
		},
	}
	up.Flags().BoolVar(&allowRemote, "allow-remote", false, "allow a broker that is not on loopback")
	up.Flags().Var((*durationFlag)(&wait), "wait-for-broker", "how long to wait for a broker that is still starting")
	up.Flags().StringVar(&test.dir, "write-to", "", "save manifests for a test in this `directory`, and create those")
	up.Flags().StringVar(&test.Prefix, "prefix", "", "separate the test's queues from others by this vhost or prefix")
	up.Flags().Var((*durationFlag)(&test.MaxDelay), "max-delay", "shorten the test's retry delays to at most this")
	dev := &cobra.Command{
		Use: "dev", Short: "Develop against a local broker, without Terraform", Example: "  redeliver dev up orders.json",
		Args: cobra.NoArgs, RunE: func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	dev.AddCommand(a.addConnectionFlags(up))
	return dev
}

// checkLocal refuses a broker address that is not local, unless allowRemote is set. It resolves no name and contacts no
// broker.
func (a *app) checkLocal(ctx context.Context, manifests []topology.Manifest, allowRemote bool) error {
	for _, m := range manifests {
		addresses, err := a.brokers[m.Broker].Addresses(ctx, m)
		if err != nil {
			return err
		}
		for _, address := range addresses {
			if !allowRemote && !isLocal(address) {
				return usagef("the broker of topic %q is at %s, which is not loopback: pass --allow-remote if it is "+
					"for development, such as a service in Compose or CI", m.Topic, sanitize(address))
			}
		}
	}
	return nil
}

// isLocal reports whether an address is localhost or a loopback address. It also accepts 0.0.0.0, which Docker prints
// for a published port, and which reaches this machine.
func isLocal(address string) bool {
	host := (&url.URL{Host: address}).Hostname()
	ip := net.ParseIP(host)
	return strings.EqualFold(host, "localhost") || ip.IsLoopback() || ip.IsUnspecified()
}

// devUpView is the result of "dev up" as JSON.
type devUpView struct {
	Created []ops.CreatedObject `json:"created"`
	Topics  []ops.VerifyView    `json:"topics"`
	// Manifests are the files that --write-to saved.
	Manifests []string `json:"manifests,omitempty"`
}

func (a *app) devUp(ctx context.Context, manifests []topology.Manifest, paths []string, wait time.Duration) error {
	view := devUpView{Created: []ops.CreatedObject{}, Manifests: paths}
	for i, path := range paths {
		if err := writeManifest(path, manifests[i]); err != nil {
			return err
		}
		if !a.json() {
			a.printf("wrote %s\n", sanitize(path))
		}
	}
	report := func(c ops.CreatedObject) {
		view.Created = append(view.Created, c)
		if !a.json() {
			a.printf("created %s %s\n", c.Kind, strings.TrimSpace(sanitize(c.Name)+"  "+a.styled(dim, sanitize(c.Note))))
		}
	}
	byBroker := map[string][]topology.Manifest{}
	for _, m := range manifests {
		byBroker[m.Broker] = append(byBroker[m.Broker], m)
	}
	for _, name := range slices.Sorted(maps.Keys(byBroker)) {
		create := func() error {
			return opsbrokers.MarkStarting(a.brokers[name], a.brokers[name].CreateMissing(ctx, byBroker[name], report))
		}
		if err := a.awaitBroker(ctx, wait, create); err != nil {
			return err
		}
	}
	reports, err := a.verify(ctx, manifests)
	if err != nil {
		return err
	}
	if !a.json() {
		if err = a.printReports(manifests, reports, reportOptions{}); err != nil {
			a.logf("Existing objects are never changed. Delete those that differ, or start with an empty broker.")
		}
		return err
	}
	for _, r := range reports {
		view.Topics = append(view.Topics, ops.NewVerifyView(r))
		if !r.AllPresent() {
			err = errFindings
		}
	}
	return cmp.Or(a.printJSON(view), err)
}

// awaitBroker repeats attempt for up to wait, while its error is transient. A running attempt is not cancelled at the
// deadline.
func (a *app) awaitBroker(ctx context.Context, wait time.Duration, attempt func() error) error {
	deadline := time.Now().Add(wait)
	for isFirst := true; ; isFirst = false {
		switch err := attempt(); {
		case !connerr.IsTransient(err):
			return err
		case time.Now().After(deadline):
			return fmt.Errorf("the broker was not ready within %s (--wait-for-broker): %w", topology.FormatDuration(wait), err)
		case isFirst:
			a.logf("Waiting up to %s for the broker: %v", topology.FormatDuration(wait), err)
		}
		if sleep.For(ctx, 250*time.Millisecond) != nil {
			return context.Cause(ctx)
		}
	}
}
