package rmqadmin

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

// RabbitMQ deletes a quorum queue even while one of its members, the nodes with a replica, is away. That node keeps its
// replica. When it returns, the replica joins any new queue of the same name, and loses that queue's messages.

const (
	// restartTimeout is how long a client waits for a node that may be restarting.
	restartTimeout  = 30 * time.Second
	restartInterval = time.Second
)

// MemberAwayError refuses to delete a quorum queue while one of its members is stopped or cut off. If IsClassic is
// true, it is about a classic queue and its only node.
type MemberAwayError struct {
	VHost, Queue, Node string
	IsClassic          bool
}

func (e *MemberAwayError) Error() string {
	if e.IsClassic {
		return fmt.Sprintf("cannot move or delete classic queue %q in vhost %q: its node %s is away, with its messages. "+
			"Apply again when the node is back", e.Queue, e.VHost, e.Node)
	}
	return fmt.Sprintf("refusing to delete quorum queue %q from vhost %q: its replica on node %[3]s is away, and on its "+
		"return would lose the messages of a new queue of that name. Apply again when the node is back. If it is gone "+
		"permanently, run rabbitmqctl forget_cluster_node %[3]s on another node first", e.Queue, e.VHost, e.Node)
}

// IsMemberAway reports whether err is a [*MemberAwayError].
func IsMemberAway(err error) bool { return errors.As(err, new(*MemberAwayError)) }

// AwayMembers returns the members of a quorum queue that are not online.
func (q LiveQueue) AwayMembers() []string {
	return slices.DeleteFunc(slices.Clone(q.Members), func(node string) bool { return slices.Contains(q.Online, node) })
}

// LacksMajority reports whether the answering node reaches too few of a quorum queue's members to elect a leader.
func (q LiveQueue) LacksMajority() bool {
	return len(q.Online) > 0 && 2*len(q.Online) <= len(q.Members)
}

// currentMembers reads a queue's members. Without statistics, the answering node asks the other nodes instead of
// reporting what it last heard.
func (c *Client) currentMembers(ctx context.Context, vhost, queue string) (wireQueue, error) {
	return get[wireQueue](c.newCall(ctx, opRead, object{kindQueue, queue}, vhost),
		query("disable_stats", "true", "columns", "name,type,members,online"), "queues", vhost, queue)
}

// RequireMembers returns a [*MemberAwayError] if a member of the queue is away now. A missing queue is not an error.
func (c *Client) RequireMembers(ctx context.Context, vhost, queue string) error {
	response, err := c.currentMembers(ctx, vhost, queue)
	if err != nil {
		return ignoreNotFound(err)
	}
	for _, node := range response.Online {
		c.awaySince.forget(node)
	}
	if away := response.toLiveQueue().AwayMembers(); len(away) > 0 {
		return &MemberAwayError{VHost: vhost, Queue: queue, Node: away[0]}
	}
	return nil
}

// requireMembersIfReplicated is [Client.RequireMembers], without a request if the queue has no member besides the
// answering node. The parameter live is an earlier read of the queue, or empty if the view is to be used.
func (c *Client) requireMembersIfReplicated(ctx context.Context, vhost, queue string, live LiveQueue) error {
	if live.Name == "" {
		live, _, _ = c.view.FindQueue(ctx, vhost, queue)
	}
	if live.Type == rmqtopology.Classic {
		return c.requireHomeNode(ctx, live)
	}
	broker, _ := c.Ping(ctx) // RequireMembers reports an error
	isOtherNode := func(node string) bool { return node != broker.Node }
	// Lists may omit a queue whose leader's node is down, so a queue that is not found is read too.
	if live.Name != "" && !slices.ContainsFunc(live.Members, isOtherNode) {
		return nil
	}
	return c.RequireMembers(ctx, vhost, queue)
}

// requireHomeNode returns a [*MemberAwayError] if a classic queue's node is away. Every AMQP request for the queue
// would hang. The broker reports the queue as running, but cannot count its messages.
func (c *Client) requireHomeNode(ctx context.Context, q LiveQueue) error {
	if nodes, _ := c.view.Nodes(ctx, q.VHost); q.Node == "" || slices.Contains(nodes, q.Node) {
		return nil
	}
	depths, err := c.Depths(ctx, q.VHost, []string{q.Name})
	if err != nil || depths[0].Known {
		return err
	}
	return &MemberAwayError{VHost: q.VHost, Queue: q.Name, Node: q.Node, IsClassic: true}
}

// AwaitMembers is [Client.RequireMembers], but first waits for a node that may be restarting. All calls share that
// wait, so a node that stays away delays the client once.
func (c *Client) AwaitMembers(ctx context.Context, vhost string, queues ...string) error {
	for len(queues) > 0 {
		err := c.requireMembersIfReplicated(ctx, vhost, queues[0], LiveQueue{})
		if err == nil {
			queues = queues[1:]
			continue
		}
		away, isAway := errors.AsType[*MemberAwayError](err)
		if !isAway || time.Since(c.awaySince.getOrCreate(away.Node, time.Now)) >= c.restartTimeout ||
			c.pause(ctx, restartInterval) != nil {
			return err
		}
	}
	return nil
}

// CountNodes returns the size of the cluster, or 0 if it is unknown. Unlike [VHost.Nodes], it includes nodes that are
// away: all of them if the user may list nodes, and otherwise the members of the vhost's queues.
func (v *View) CountNodes(ctx context.Context, vhost string) (int, error) {
	type node struct{}
	if nodes, err := listAll[node](ctx, v.c, "nodes", "name"); err == nil {
		return len(nodes), nil
	}
	info, err := v.VHost(ctx, vhost)
	if err != nil {
		return 0, err
	}
	queues, err := v.Queues(ctx, vhost)
	away := map[string]bool{}
	for _, q := range queues {
		for _, name := range q.AwayMembers() {
			away[name] = true
		}
	}
	return info.Nodes + len(away), err
}
