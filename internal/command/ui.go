package command

import (
	"context"
	"fmt"
	"net"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/redeliver/terraform-provider-redeliver/internal/ops"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/web"
)

func (a *app) uiCommand() *cobra.Command {
	cfg := web.Config{
		Interval: 5 * time.Second, Log: func(line string) { a.logf("%s %s", time.Now().Format(time.TimeOnly), line) },
	}
	var listen string
	cmd := &cobra.Command{
		Use: "ui [NAME | MANIFEST]...", Short: "Show topics, retries and dead letters in a local web page",
		Long: `Ui serves a web page until you press Ctrl-C, and prints its link. The page lists topics with their
problems first, draws their queues with live depths, and groups dead letters by cause. Without
arguments, it covers the vhost or region. Drift and the exact retry schedule need a manifest.

` + namesHelp + `

The name of a dead-letter or parked queue shows all messages of that queue, whatever their topic.

A topic's tab "Retrying" shows its waiting retries, as redeliver retries does. Pass --replica for
each consumer that it should ask, and --action-token-file to list, retry or dead-letter there.

The page is read-only unless you pass --allow-writes. It reads messages only when you click, with
the same guards as dlq inspect. It polls the broker only while a tab is visible, once for all tabs.

The link contains a token that changes with each start. Anyone who has the link and can reach the
port can use the page. Broker credentials and the instances' token never reach the browser.

To share the page, put it behind a reverse proxy with TLS, and pass its address as --public-url.
--link-token-file keeps the token across restarts. If the proxy has a login, pass --user-header
and --proxy-secret-file instead. The proxy must send that secret in ` + web.SecretHeader + `, and
its users need no token. --action-log records their actions, and the page lists them.`,
		Example: `  redeliver ui --vhost shop
  redeliver ui manifests/ --allow-writes
  redeliver ui --sqs --region eu-west-1 --interval 30s`,
		RunE: func(cmd *cobra.Command, args []string) (err error) {
			if cfg.Interval < 100*time.Millisecond {
				return usagef("--interval %s is too short: give 100ms or more", cfg.Interval)
			}
			if err := readSharingFlags(cmd, &cfg); err != nil {
				return err
			}
			if cfg.Replicas, err = a.replicasWithToken(cmd); err != nil {
				return err
			}
			listener, address, err := a.listen(listen, &cfg)
			if err != nil {
				return err
			}
			defer listener.Close()
			cfg.Source = a.brokers
			if cfg.Topics, err = a.uiTopics(cmd.Context(), args); err != nil {
				return err
			}
			server := web.New(cmd.Context(), cfg)
			defer server.Close()
			link := server.URL(address)
			if baseLink, _, hasToken := strings.Cut(link, "#"); hasToken && cfg.Token != nil && !isTerminal(a.std.Out) {
				// Print the link without the token. The output may go to a service's log, and this token stays valid
				// across restarts.
				link = baseLink
				a.logf("Add #token= and the content of --link-token-file to the link.")
			}
			if !a.json() {
				a.logf("Open this link in a browser. Press Ctrl-C to stop.")
				a.printf("%s\n", link)
			} else if err := a.printJSON(map[string]string{"url": link}); err != nil {
				return err
			}
			return server.Serve(listener)
		},
	}
	f := cmd.Flags()
	f.StringVar(&listen, "listen", "127.0.0.1:0", "`address` to listen on; port 0 picks a free port")
	f.BoolVar(&cfg.Remote, "allow-remote", false, "allow a --listen address that is not loopback; the page has no TLS")
	f.BoolVar(&cfg.AllowWrites, "allow-writes", false, "enable replay, purge, pause, and the actions on waiting retries")
	f.BoolVar(&cfg.AcceptLoss, "accept-loss", false, "scan and replay even if that may lose messages")
	f.Var((*durationFlag)(&cfg.Interval), "interval", "pause between polls of the broker")
	addSharingFlags(cmd)
	a.addReplicaFlag(cmd)
	addActionTokenFlag(cmd)
	cmd.PreRunE = addSchemaFlags(cmd)
	groupFlags(cmd, "Common flags", "allow-writes", "replica", "action-token-file", "listen", "action-log")
	groupFlags(cmd, "Flags for a shared page",
		"public-url", "link-token-file", "user-header", "proxy-secret-file", "allow-remote")
	return a.addDiscoveryFlags(cmd)
}

// listen opens the port, sets the host name in cfg, and returns the address for the page's URL.
func (a *app) listen(address string, cfg *web.Config) (net.Listener, string, error) {
	tcpAddr, err := net.ResolveTCPAddr("tcp", address)
	if err != nil {
		return nil, "", usagef("--listen %q is not valid (%w): write HOST:PORT, such as 127.0.0.1:8080", address, err)
	}
	if !tcpAddr.IP.IsLoopback() && !cfg.Remote {
		return nil, "", usagef("--listen %q is not a loopback address, so the token and messages would cross the network "+
			"unencrypted: use an SSH tunnel to 127.0.0.1, or pass --allow-remote", address)
	}
	listener, err := net.ListenTCP("tcp", tcpAddr)
	if err != nil {
		return nil, "", fmt.Errorf("%w: pass another address to --listen", err)
	}
	cfg.Hostname, _, _ = net.SplitHostPort(address) // it was resolved above
	boundAddr := listener.Addr().(*net.TCPAddr).AddrPort()
	if boundAddr.Addr().IsUnspecified() {
		return listener, fmt.Sprintf("127.0.0.1:%d", boundAddr.Port()), nil
	}
	return listener, listener.Addr().String(), nil
}

// uiTopics returns the function that lists the page's topics. It connects once, so that a password prompt or an error
// appears before the page's URL is printed.
func (a *app) uiTopics(ctx context.Context, args []string) (func(context.Context) (web.Topics, error), error) {
	if len(args) > 0 {
		manifests, err := a.uiTopicsOfArgs(ctx, args)
		for i := 0; err == nil && i < len(manifests); i++ {
			_, err = a.brokers.Open(ctx, manifests[i])
		}
		topics := web.Topics{Shown: manifests, Places: a.scope.places}
		if !a.canReread(args) {
			return func(context.Context) (web.Topics, error) { return topics, nil }, err
		}
		reload := a.reloadingTopics(args, ops.Discovered{Manifests: manifests})
		return func(ctx context.Context) (web.Topics, error) {
			current, err := reload(ctx)
			return web.Topics{Shown: current.Manifests, Notes: current.Notes}, err
		}, err
	}
	place, err := a.place()
	if err != nil {
		return nil, err
	}
	discover := func(ctx context.Context) (web.Topics, error) {
		discovery, err := a.brokers.Discover(ctx, place)
		if err != nil {
			return web.Topics{}, err
		}
		manifests, err := a.filterByTopic(discovery.Manifests)
		return web.Topics{
			Shown: manifests, Notes: a.selector.notes(discovery),
			Places: map[ops.Place]ops.Discovered{place: discovery},
		}, err
	}
	_, err = discover(ctx)
	return discover, err
}

// uiTopicsOfArgs is like [app.topics], except that the name of a dead-letter or parked queue selects the whole queue,
// as it does in the dlq commands.
func (a *app) uiTopicsOfArgs(ctx context.Context, args []string) ([]topology.Manifest, error) {
	var queues []topology.Manifest
	var otherArgs []string
	for _, arg := range args {
		if !a.isManifests(arg) && a.selector.isEmpty() {
			name, topics, err := a.lookup(ctx, arg)
			if err != nil {
				return nil, err
			}
			role := topology.RoleDeadLetter
			if parked := topics[0].Parked; parked != nil && parked.Name == name.Text {
				role = topology.RoleParked
			}
			if m, err := a.scope.places[name.Place].FailureQueueManifest(name.Text, topics, role); err == nil &&
				m.Discovery.WholeQueue {
				queues = append(queues, m)
				continue
			}
		}
		otherArgs = append(otherArgs, arg)
	}
	topics, err := a.topics(ctx, otherArgs)
	return append(topics, queues...), err
}
