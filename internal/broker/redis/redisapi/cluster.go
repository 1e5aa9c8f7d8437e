package redisapi

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"net"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/redeliver/terraform-provider-redeliver/internal/util/sleep"
)

// slotsInterval is how often a cluster's client looks up the masters, and how long it waits for one node's answer. A
// frozen master sends no redirection.
const slotsInterval = 3 * time.Second

// newClusterClient connects to the cluster of the node at o.Addr. It follows failovers until stop is called.
func newClusterClient(ctx context.Context, o *redis.Options, seeds []string) (_ *redis.ClusterClient, stop func()) {
	v := &slotVote{tracker: tracker{next: o.Dialer}, options: *o, seeds: seeds, nodes: map[string]*redis.Client{}}
	client := redis.NewClusterClient(&redis.ClusterOptions{
		Addrs: []string{o.Addr}, Username: o.Username, Password: o.Password, TLSConfig: o.TLSConfig,
		ReadTimeout: o.ReadTimeout, MaxRetries: -1, DialerRetries: 1, DisableIdentity: true, ContextTimeoutEnabled: true,
		Protocol: o.Protocol, Dialer: v.dial, ClusterSlots: v.slots,
		CredentialsProviderContext: o.CredentialsProviderContext, ConnMaxLifetime: o.ConnMaxLifetime,
		// The policies need COMMAND. If that is forbidden, go-redis asks random nodes again before every command.
		DisableRoutingPolicies: true,
		// A cluster's options have no database, but Valkey 9 has databases in a cluster too.
		NewClient: func(node *redis.Options) *redis.Client {
			node.DB = o.DB
			return redis.NewClient(node)
		},
	})
	client.OnNewNode(v.add) // go-redis sets a node up after NewClient, so a vote must not use it sooner
	// ForEachMaster looks up the masters and waits for that. The first time finds the nodes, and the second asks them.
	// The caller's first command reports any error.
	for range 2 {
		if client.ForEachMaster(ctx, func(context.Context, *redis.Client) error { return nil }) != nil {
			break
		}
	}
	lifetime, stop := context.WithCancel(context.Background())
	go func() {
		for sleep.For(lifetime, slotsInterval) == nil {
			client.ReloadState(lifetime)
		}
	}()
	return client, stop
}

// slotVote finds a cluster's masters. It asks a random node. If that node fails or names other masters than before, the
// answer of most nodes counts.
type slotVote struct {
	tracker
	options redis.Options
	// seeds are the configured addresses. go-redis forgets them, but all nodes may return elsewhere behind those names.
	seeds []string

	mu    sync.Mutex
	nodes map[string]*redis.Client
	// elected is the result of the last vote. hasNewNodes is true if nodes were found since.
	elected     []redis.ClusterSlot
	hasNewNodes bool
}

func (v *slotVote) add(node *redis.Client) {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.nodes[node.Options().Addr], v.hasNewNodes = node, true
}

func (v *slotVote) slots(ctx context.Context) ([]redis.ClusterSlot, error) {
	v.mu.Lock()
	previous, nodes, needsVote := v.elected, maps.Clone(v.nodes), v.hasNewNodes
	v.hasNewNodes = false
	v.mu.Unlock()
	if all := slices.Collect(maps.Values(nodes)); !needsVote && len(all) > 0 {
		ctx, cancel := context.WithTimeout(ctx, slotsInterval)
		defer cancel()
		if slots, err := v.ask(ctx, all[rand.N(len(all))]); err == nil && layoutOf(slots) == layoutOf(previous) {
			return slots, nil
		}
	}
	return v.vote(ctx, nodes, previous)
}

// askNodesOrSeeds returns the answers of the known nodes or, if none answers, those of the seeds.
func (v *slotVote) askNodesOrSeeds(
	ctx context.Context, nodes map[string]*redis.Client,
) (map[string][]redis.ClusterSlot, error) {
	nodesCtx, cancel := context.WithTimeout(ctx, slotsInterval)
	defer cancel()
	if answers, err := askAll(nodesCtx, nodes, v.ask); err == nil {
		return answers, nil
	}
	seeds := map[string]*redis.Client{}
	for _, address := range v.seeds {
		seed := nodeClient(&v.options, address)
		defer seed.Close()
		seeds[address] = seed
	}
	return askAll(ctx, seeds, v.ask)
}

// nodeClient returns a new client of one node, with the connection settings of another.
func nodeClient(o *redis.Options, address string) *redis.Client {
	return redis.NewClient(&redis.Options{
		Addr: address, Dialer: o.Dialer, TLSConfig: o.TLSConfig, Username: o.Username, Password: o.Password, DB: o.DB,
		CredentialsProvider: o.CredentialsProvider, CredentialsProviderContext: o.CredentialsProviderContext,
		StreamingCredentialsProvider: o.StreamingCredentialsProvider, ReadTimeout: RequestTimeout,
		MaxRetries: -1, DialerRetries: 1, DisableIdentity: true, ContextTimeoutEnabled: true, Protocol: 2,
	})
}

// reachable completes an address that a node has named. A node may not know its own host, or name its own loopback.
func reachable(address string, node *redis.Client) string {
	host, port, _ := net.SplitHostPort(address)
	nodeHost, nodePort, _ := net.SplitHostPort(node.Options().Addr)
	if host == "" || net.ParseIP(host).IsLoopback() && !net.ParseIP(nodeHost).IsLoopback() && nodeHost != "localhost" {
		host = nodeHost
	}
	if port == "0" {
		port = nodePort
	}
	return net.JoinHostPort(host, port)
}

// Importer returns a new client of the node that has a key while its slot migrates, if err is a master's redirection
// to that node. Otherwise it returns nil. Send ASKING before each command for the key.
func Importer(master redis.UniversalClient, err error) *redis.Client {
	node, isNode := master.(*redis.Client)
	if address, isAsk := redis.IsAskError(err); isAsk && isNode {
		return nodeClient(node.Options(), reachable(address, node))
	}
	return nil
}

func (v *slotVote) vote(
	ctx context.Context, nodes map[string]*redis.Client, previous []redis.ClusterSlot,
) (elected []redis.ClusterSlot, err error) {
	answers, err := v.askNodesOrSeeds(ctx, nodes)
	if err != nil {
		return nil, err
	}
	votes, mostVotes := map[string]int{}, 0
	for _, slots := range answers {
		layout := layoutOf(slots)
		if votes[layout]++; votes[layout] > mostVotes {
			elected, mostVotes = slots, votes[layout]
		}
	}
	v.mu.Lock()
	v.elected = elected
	v.mu.Unlock()
	// An old master that still answers redirects or refuses its requests by itself.
	v.drop(func(address string) bool {
		_, hasAnswered := answers[address]
		return !hasAnswered && hasMaster(previous, address) && !hasMaster(elected, address)
	})
	return elected, nil
}

// ask asks one node, and forgets it if go-redis has closed its client.
func (v *slotVote) ask(ctx context.Context, node *redis.Client) ([]redis.ClusterSlot, error) {
	slots, err := node.ClusterSlots(ctx).Result() //nolint:staticcheck // go-redis takes slots in this form
	if errors.Is(err, redis.ErrClosed) {
		v.mu.Lock()
		defer v.mu.Unlock()
		maps.DeleteFunc(v.nodes, func(_ string, other *redis.Client) bool { return other == node })
	}
	for _, slot := range slots {
		for i := range slot.Nodes {
			slot.Nodes[i].Addr = reachable(slot.Nodes[i].Addr, node)
		}
	}
	return slots, err
}

// layoutOf describes which master has which slots.
func layoutOf(slots []redis.ClusterSlot) string {
	var ranges []string
	for _, s := range slots {
		if len(s.Nodes) > 0 {
			ranges = append(ranges, fmt.Sprint(s.Start, s.End, " ", s.Nodes[0].ID))
		}
	}
	slices.Sort(ranges)
	return strings.Join(ranges, ",")
}

func hasMaster(slots []redis.ClusterSlot, address string) bool {
	return slices.ContainsFunc(slots, func(s redis.ClusterSlot) bool {
		return len(s.Nodes) > 0 && s.Nodes[0].Addr == address
	})
}
