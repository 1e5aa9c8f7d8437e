package redisapi

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"slices"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/redeliver/terraform-provider-redeliver/internal/util/sleep"
)

const (
	// sentinelInterval is how often a client asks the sentinels for the master.
	sentinelInterval = time.Second
	// balancedLifetime is how long a connection to the only listed sentinel is used. Its address may be a load
	// balancer's.
	balancedLifetime = 5 * time.Second
	// epochMemory is how long a master that no sentinel names keeps out masters with older epochs. Sentinels that were
	// set up anew count from 0 again.
	epochMemory = 30 * time.Second
)

var errNoMaster = errors.New("no sentinel named a master")

// failover follows the master that most sentinels name. go-redis's failover client listens to one sentinel, so it stays
// with the old master if both are cut from the others.
type failover struct {
	hostList
	tracker
	// options are those of a sentinel's client, without the address.
	options redis.Options
	current atomic.Pointer[opinion]
	// latest is the last lookup that a sentinel answered.
	latest      atomic.Pointer[poll]
	replication replication
	// clients has the listed sentinels, and the others that those know. Only one goroutine at a time uses it.
	clients map[string]*redis.Client
}

// opinion is one sentinel's answer.
type opinion struct {
	master string
	// epoch grows with every failover. It is 0 if the user may not ask for it.
	epoch int64
	peers []string
	at    time.Time
	watch
}

// dialMaster connects to the master of some sentinels, and follows its failovers. o are the master's options.
func (cfg Config) dialMaster(ctx context.Context, s hostList, o redis.Options) (*Conn, error) {
	f := &failover{hostList: s, tracker: tracker{next: o.Dialer}, clients: map[string]*redis.Client{}}
	f.options = redis.Options{
		CredentialsProviderContext: cfg.sentinelLogin, ConnMaxLifetime: o.ConnMaxLifetime, ClientName: o.ClientName,
		Dialer: o.Dialer, DialTimeout: o.DialTimeout, ReadTimeout: o.ReadTimeout, PoolSize: 1, Protocol: o.Protocol,
		MaxRetries: -1, DialerRetries: 1, DisableIdentity: true, ContextTimeoutEnabled: true,
	}
	if len(s.addresses) == 1 {
		f.options.ConnMaxLifetime = balancedLifetime
	}
	f.use(s.addresses)
	err := f.lookUp(ctx)
	if err == nil && len(s.addresses) == 1 && len(f.clients) > 1 {
		_ = f.lookUp(ctx) // the first answer stands if the other sentinels give none
	}
	if err != nil {
		f.use(nil)
		return nil, connectError(o.Addr, err)
	}
	o.Dialer = func(ctx context.Context, network, _ string) (net.Conn, error) {
		conn, err := f.dial(ctx, network, f.current.Load().master)
		f.dropDeposed() // a lookup may have ended during the dial
		return conn, err
	}
	lifetime, stop := context.WithCancel(context.Background())
	go func() {
		defer f.use(nil)
		for sleep.For(lifetime, sentinelInterval) == nil {
			_ = f.lookUp(lifetime) // the master may still work
		}
	}()
	client := redis.NewClient(&o)
	c, err := Wrap(ctx, client, s.String())
	if err != nil {
		stop()
		_ = client.Close()
		return nil, err
	}
	c.stopLookups = stop
	c.failover = f
	return c, nil
}

// use keeps clients for exactly these sentinels.
func (f *failover) use(addresses []string) {
	for address, client := range f.clients {
		if !slices.Contains(addresses, address) {
			_ = client.Close()
			delete(f.clients, address)
		}
	}
	for _, address := range addresses {
		if f.clients[address] == nil {
			o := f.options
			o.Addr = address
			f.clients[address] = redis.NewClient(&o)
		}
	}
}

// lookUp asks the sentinels, and closes the connections to any other server than their master.
func (f *failover) lookUp(ctx context.Context) error {
	askedAt := time.Now()
	opinions, err := askAll(ctx, f.clients, f.ask)
	if err != nil {
		return fmt.Errorf("%w: %w", errNoMaster, err)
	}
	all := slices.Collect(maps.Values(opinions))
	current := elect(f.current.Load(), all)
	f.current.Store(current)
	f.dropDeposed()
	f.latest.Store(newPoll(f.latest.Load(), current.master, all, askedAt))
	// Take peers only from the listed sentinels. An old peer's address may now belong to another deployment.
	var peers []string
	for _, address := range f.addresses {
		peers = append(peers, opinions[address].peers...)
	}
	if len(peers) > 0 {
		f.use(append(peers, f.addresses...))
	}
	return nil
}

func (f *failover) dropDeposed() {
	f.drop(func(address string) bool { return address != f.current.Load().master })
}

// elect returns the master with the most votes, and then the highest epoch. A tie keeps the current master. It does
// not return to a master that the current one has replaced. current may be nil.
func elect(current *opinion, opinions []opinion) *opinion {
	votes := map[string]int{}
	for _, o := range opinions {
		votes[o.master]++
	}
	incumbent := map[string]int{}
	if current != nil {
		incumbent[current.master] = 1
	}
	best := slices.MaxFunc(opinions, func(a, b opinion) int {
		return cmp.Or(cmp.Compare(votes[a.master], votes[b.master]), cmp.Compare(a.epoch, b.epoch),
			cmp.Compare(incumbent[a.master], incumbent[b.master]))
	})
	if current != nil && best.master != current.master && best.epoch < current.epoch &&
		best.at.Sub(current.at) < epochMemory {
		return current
	}
	return &best
}

func (f *failover) ask(ctx context.Context, sentinel *redis.Client) (opinion, error) {
	state := redis.NewMapStringStringCmd(ctx, "sentinel", "master", f.master)
	// During a failover, this names the new master before the state does.
	master := redis.NewStringSliceCmd(ctx, "sentinel", "get-master-addr-by-name", f.master)
	peers := redis.NewMapStringStringSliceCmd(ctx, "sentinel", "sentinels", f.master)
	replicas := redis.NewMapStringStringSliceCmd(ctx, "sentinel", "replicas", f.master)
	askedAt := time.Now()
	pipe := sentinel.Pipeline()
	_ = pipe.BatchProcess(ctx, state, master, peers, replicas) // it only queues the commands
	Exec(ctx, pipe)
	if len(master.Val()) != 2 {
		return opinion{}, cmp.Or(master.Err(), error(redis.Nil))
	}
	o := opinion{master: net.JoinHostPort(master.Val()[0], master.Val()[1]), at: time.Now()}
	o.epoch, _ = strconv.ParseInt(state.Val()["config-epoch"], 10, 64)
	o.watch = newWatch(askedAt, state.Val(), peers.Val(), replicas.Val())
	for _, peer := range peers.Val() {
		o.peers = append(o.peers, net.JoinHostPort(peer["ip"], peer["port"]))
	}
	return o, nil
}
