package rmqtest

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/url"
	"os/exec"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/testnet"
)

const (
	// startTimeout bounds one start of a node. A node needs 4 to 12 s on an idle machine; the margin is for machines
	// that are busy with a test suite.
	startTimeout = 3 * time.Minute
	// stopTimeout is how long a node may take to stop after TERM before it is killed.
	stopTimeout = 30 * time.Second
	// controlTimeout bounds a run of rabbitmqctl.
	controlTimeout = 5 * time.Minute
	// startAttempts is how many times a start is tried if another process takes one of the picked ports.
	startAttempts = 5
)

// StatisticsInterval is the maximum age of a node's message counts. It is a fifth of RabbitMQ's default, because tests
// mostly wait for counts. [Options.DefaultStatistics] keeps the default.
const StatisticsInterval = time.Second

// Options says which node [Start] starts. The zero value is the installed server without extras.
type Options struct {
	// Version is the RabbitMQ series to run, such as "4.3". Empty means the installed server, whatever its version, or
	// the current major series if only Docker is available. A series that is not installed runs in Docker. Without
	// Docker, it is installed from Debian into a cached directory tree, which needs root and takes a minute or two
	// once.
	Version string

	// Config holds extra lines of rabbitmq.conf, such as "consumer_timeout = 5000". "{dir}" expands to the directory of
	// Files as the node sees it. "{secure_ip}" and "{secure_port}" expand to an address for a TLS listener, as in
	// "listeners.ssl.1 = {secure_ip}:{secure_port}": see [Broker.SecureAddress].
	Config []string

	// Files maps file names to contents. The files are written beside the configuration before the node starts.
	Files map[string]string

	// Settings holds settings of the rabbit application that rabbitmq.conf has no name for, with Erlang values, such as
	// "dead_letter_worker_publisher_confirm_timeout 3000".
	Settings []string

	// DefaultStatistics leaves the intervals of the node's statistics at RabbitMQ's default, 5 s.
	DefaultStatistics bool

	// Partitionable gives each node of a [Cluster] a network namespace, for [Broker.Partition]. The nodes then notice
	// a silent peer in about ten seconds instead of a minute. If the series needs a partition handling strategy, it
	// is pause_minority.
	Partitionable bool

	// Hosts, if set, are the namespaces of such nodes.
	Hosts []*testnet.Host

	// Plugins names plugins to enable besides rabbitmq_management, such as
	// "rabbitmq_consistent_hash_exchange".
	Plugins []string

	// Log receives everything the node prints, its log included. Nil discards it; the tail is quoted in
	// errors either way.
	Log io.Writer

	// Progress receives a line for each slow step that Start takes besides starting a node: installing packages,
	// building a directory tree. Nil discards them.
	Progress io.Writer

	// Install allows Start to unpack the system's RabbitMQ packages into the user's cache directory, if Version is
	// empty and neither an installed server nor Docker is available. It needs apt-get, but no root.
	Install bool
}

// erlArgs returns the settings as arguments of the Erlang VM.
func (o Options) erlArgs() string {
	// Every two minutes, RabbitMQ would discard the counts of closed channels that its statistics have not read yet.
	settings := append([]string{"core_metrics_gc_interval 86400000"}, o.Settings...)
	if !o.DefaultStatistics {
		interval := strconv.FormatInt(StatisticsInterval.Milliseconds(), 10)
		settings = append([]string{"collect_statistics_interval " + interval, "quorum_tick_interval " + interval}, settings...)
	}
	args := ""
	for _, setting := range settings {
		args += " -rabbit " + setting
	}
	return args
}

// Broker is one RabbitMQ node: either a private node from [Start], or the node that [Shared] finds in the environment.
// Its methods may be called from several goroutines.
type Broker struct {
	amqp       url.URL // with credentials, without a path
	management url.URL // without credentials
	user       string
	password   string
	version    string
	// cluster is nil for a single node. state says whether a fault has taken the node away.
	cluster Nodes
	state   atomic.Int32

	mu      sync.Mutex
	node    *node // nil if the broker was stopped, or another process started it
	stopped bool
}

// startSemaphore lets one node start at a time. A start is CPU-bound, so concurrent starts save no time, and many at
// once time out.
var startSemaphore = make(chan struct{}, 1)

// Start starts a private node and waits until it serves both AMQP and the management API. The context
// bounds the start only: the node runs until Stop is called or this process ends, however it ends.
//
// If a prerequisite is missing, the error says what to install.
func Start(ctx context.Context, opts Options) (*Broker, error) {
	if opts.Progress == nil {
		opts.Progress = io.Discard
	}
	src, err := findSource(ctx, opts)
	if err != nil {
		return nil, err
	}
	select {
	case startSemaphore <- struct{}{}:
		defer func() { <-startSemaphore }()
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	var n *node
	for attempt := 1; ; attempt++ {
		n, err = startNode(ctx, src, opts)
		if err == nil {
			break
		}
		if attempt == startAttempts || !errors.Is(err, errPortInUse) {
			return nil, fmt.Errorf("starting RabbitMQ from %s: %w", src, err)
		}
	}
	b := brokerOf(n)
	if b.version, err = b.fetchVersion(ctx); err != nil {
		return nil, errors.Join(err, b.Stop())
	}
	return b, nil
}

// brokerOf returns the Broker for a node that this process started.
func brokerOf(n *node) *Broker {
	b := newBroker(n.ports.address(n.ports.amqp), n.ports.address(n.ports.management), nodeUser, n.password)
	b.node = n
	return b
}

func newBroker(amqp, management, user, password string) *Broker {
	return &Broker{
		amqp:       url.URL{Scheme: "amqp", Host: amqp, User: url.UserPassword(user, password)},
		management: url.URL{Scheme: "http", Host: management},
		user:       user,
		password:   password,
	}
}

// AMQPURL returns the AMQP URL of a vhost with the administrator's credentials in it.
func (b *Broker) AMQPURL(vhost string) string {
	return b.AMQPURLAs(vhost, b.user, b.password)
}

// AMQPURLAs returns the AMQP URL of a vhost for another user, such as one made by [User].
func (b *Broker) AMQPURLAs(vhost, user, password string) string {
	u := b.amqp
	u.User = url.UserPassword(user, password)
	u.Path = "/" + vhost
	u.RawPath = "/" + url.PathEscape(vhost)
	return u.String()
}

// Address returns the host and the port of the broker's AMQP listener.
func (b *Broker) Address() string { return b.amqp.Host }

// SecureAddress returns the host and the port of the TLS listener in Options.Config, or "" if this process did not
// start the broker.
func (b *Broker) SecureAddress() string {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.node == nil {
		return ""
	}
	return b.node.ports.address(b.node.ports.secure)
}

// ManagementURL returns the management API's address, such as "http://127.0.0.1:21234", without
// credentials, without "/api" and without a trailing slash.
func (b *Broker) ManagementURL() string { return b.management.String() }

// Username returns the name of the broker's administrator.
func (b *Broker) Username() string { return b.user }

// Password returns the password of the broker's administrator.
func (b *Broker) Password() string { return b.password }

// Version returns the version that the broker reports, such as "3.10.8".
func (b *Broker) Version() string { return b.version }

// Dir returns the directory that holds the node's configuration, data and log (console.log), or "" if this process did
// not start the broker. Stop removes the directory.
func (b *Broker) Dir() string {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.node == nil {
		return ""
	}
	return b.node.dir.path
}

// errNotOwned is returned by Kill, Halt, Restart and Control if the broker was stopped, or this process did not start
// it.
var errNotOwned = errors.New(
	"this broker was stopped already, or it was not started by this process: use a Dedicated one")

// Stop ends the node and its epmd, waits for them, and removes its directory. It does nothing if the node was stopped
// before, or was not started by this process. Clients see a broken connection, not an orderly close: see [Broker.Halt]
// for that.
func (b *Broker) Stop() error {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.node == nil {
		return nil
	}
	n := b.node
	b.node, b.stopped = nil, true
	return n.close()
}

// isStopped tells whether Stop has ended the node.
func (b *Broker) isStopped() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.stopped
}

// Control runs rabbitmqctl on a running node and returns its output. Use it for tasks that the management API cannot
// do, such as raising an alarm. It takes some seconds, mostly to start rabbitmqctl.
func (b *Broker) Control(ctx context.Context, args ...string) (string, error) {
	b.mu.Lock()
	n := b.node
	b.mu.Unlock()
	if n == nil {
		return "", fmt.Errorf("running rabbitmqctl %s: %w", strings.Join(args, " "), errNotOwned)
	}
	cmd, err := n.src.controlCommand(n, args...)
	if err != nil {
		return "", err
	}
	ctx, cancel := context.WithTimeout(ctx, controlTimeout)
	defer cancel()
	timedCmd := exec.CommandContext(ctx, cmd.Path, cmd.Args[1:]...)
	timedCmd.Env, timedCmd.Dir, timedCmd.WaitDelay = cmd.Env, cmd.Dir, stopTimeout
	timedCmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true} // see startProcess
	out, err := timedCmd.CombinedOutput()
	if err != nil {
		return "", fmt.Errorf("running rabbitmqctl %s: %w: %s", strings.Join(args, " "), err, lastBytes(out, tailBytes))
	}
	return string(out), nil
}
