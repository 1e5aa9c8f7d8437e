package redisapi

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/redeliver/terraform-provider-redeliver/internal/sleep"
)

// slotsInterval is how often a cluster's client looks up the masters, and how long it waits for one node's answer. A
// frozen master sends no redirection.
const slotsInterval = 3 * time.Second

// newClusterClient connects to the cluster of the node at o.Addr. It follows failovers until stop is called.
func newClusterClient(ctx context.Context, o *redis.Options) (_ *redis.ClusterClient, stop func()) {
	v := &slotVote{tracker: tracker{next: o.Dialer}, nodes: map[string]*redis.Client{}}
	client := redis.NewClusterClient(&redis.ClusterOptions{
		Addrs: []string{o.Addr}, Username: o.Username, Password: o.Password, TLSConfig: o.TLSConfig,
		ReadTimeout: o.ReadTimeout, MaxRetries: -1, DialerRetries: 1, DisableIdentity: true, ContextTimeoutEnabled: true,
		Protocol: o.Protocol, Dialer: v.dial,
		CredentialsProviderContext: o.CredentialsProviderContext, ConnMaxLifetime: o.ConnMaxLifetime,
		// The policies need COMMAND. If that is forbidden, go-redis asks random nodes again before every command.
		DisableRoutingPolicies: true,
		// A cluster's options have no database, but Valkey 9 has databases in a cluster too.
		NewClient: func(node *redis.Options) *redis.Client {
			node.DB = o.DB
			return v.add(redis.NewClient(node))
		},
	})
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

// slotVote is a hook of a cluster's nodes. go-redis takes the masters from CLUSTER SLOTS of a random node. If that node
// fails or names other masters than before, the hook replaces its answer with the one that most nodes give.
type slotVote struct {
	tracker

	mu    sync.Mutex
	nodes map[string]*redis.Client
	// elected is the result of the last vote. hasNewNodes is true if nodes were found since.
	elected     []redis.ClusterSlot
	hasNewNodes bool
}

// votingKey marks the context of a vote's own requests.
type votingKey struct{}

func (v *slotVote) add(node *redis.Client) *redis.Client {
	node.AddHook(v)
	v.mu.Lock()
	defer v.mu.Unlock()
	v.nodes[node.Options().Addr], v.hasNewNodes = node, true
	return node
}

func (*slotVote) DialHook(next redis.DialHook) redis.DialHook { return next }

func (*slotVote) ProcessPipelineHook(next redis.ProcessPipelineHook) redis.ProcessPipelineHook {
	return next
}

func (v *slotVote) ProcessHook(next redis.ProcessHook) redis.ProcessHook {
	return func(ctx context.Context, cmd redis.Cmder) error {
		if slots, ok := cmd.(*redis.ClusterSlotsCmd); ok && ctx.Value(votingKey{}) == nil {
			return v.answer(ctx, slots, next)
		}
		return next(ctx, cmd)
	}
}

func (v *slotVote) answer(ctx context.Context, cmd *redis.ClusterSlotsCmd, next redis.ProcessHook) error {
	v.mu.Lock()
	previous, nodes, needsVote := v.elected, maps.Clone(v.nodes), v.hasNewNodes
	v.hasNewNodes = false
	v.mu.Unlock()
	if !needsVote {
		ctx, cancel := context.WithTimeout(ctx, slotsInterval)
		defer cancel()
		if next(ctx, cmd) == nil && layoutOf(cmd.Val()) == layoutOf(previous) {
			return nil
		}
	}
	elected, err := v.vote(ctx, nodes, previous)
	cmd.SetVal(elected)
	return err
}

func (v *slotVote) vote(
	ctx context.Context, nodes map[string]*redis.Client, previous []redis.ClusterSlot,
) (elected []redis.ClusterSlot, err error) {
	answers, err := askAll(context.WithValue(ctx, votingKey{}, true), nodes, v.ask)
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
