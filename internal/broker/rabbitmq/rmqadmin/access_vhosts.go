package rmqadmin

import (
	"context"
	"fmt"
	"maps"
	"net/http"
	"strings"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

// LiveVHost is a vhost as an administrator sees it.
type LiveVHost struct {
	Name             string   `json:"name"`
	Description      string   `json:"description"`
	Tags             []string `json:"tags"`
	DefaultQueueType string   `json:"default_queue_type"`
	// Protected vhosts cannot be deleted.
	Protected bool `json:"protected_from_deletion"`
	// ClusterState is "running" or another state, by node.
	ClusterState map[string]string `json:"cluster_state"`
}

func describeVHost(name string) string { return fmt.Sprintf("vhost %q", name) }

// LiveVHosts lists all vhosts, by name.
func (c *Client) LiveVHosts(ctx context.Context) (map[string]LiveVHost, error) {
	const columns = "name,description,tags,default_queue_type,protected_from_deletion,cluster_state"
	all, err := listAll[LiveVHost](ctx, c, "vhosts", columns)
	for i := range all {
		if all[i].DefaultQueueType == "undefined" { // before RabbitMQ 4.0
			all[i].DefaultQueueType = ""
		}
	}
	return indexByName(all, func(v LiveVHost) string { return v.Name }), err
}

// LiveVHosts returns the cached result of [Client.LiveVHosts].
func (v *View) LiveVHosts(ctx context.Context) (map[string]LiveVHost, error) {
	return v.liveVHosts.value(ctx)
}

// PutVHost writes a vhost's description, tags and default queue type. RabbitMQ 4 resets a default queue type that is left out.
func (c *Client) PutVHost(ctx context.Context, v LiveVHost) error {
	body := map[string]string{"description": v.Description, "tags": strings.Join(v.Tags, ",")}
	if v.DefaultQueueType != "" {
		body["default_queue_type"] = v.DefaultQueueType
	}
	defer c.view.vhostList.invalidate(onlyKey)
	return put(ctx, c, object{name: describeVHost(v.Name)}, body, "vhosts", v.Name)
}

// ProtectVHost turns a vhost's deletion protection on or off.
func (c *Client) ProtectVHost(ctx context.Context, name string, protected bool) error {
	method := http.MethodDelete
	if protected {
		method = http.MethodPost
	}
	x := c.newCall(ctx, opWrite, object{name: "the deletion protection of " + describeVHost(name)}, "")
	x.accept = "*/*" // RabbitMQ 4.3 answers 406 to a client that accepts only JSON
	return x.send(method, nil, []byte("{}"), "vhosts", name, "deletion", "protection")
}

// CreateVHost creates a vhost in which the client's user has all permissions.
func (c *Client) CreateVHost(ctx context.Context, v LiveVHost) error {
	username, err := c.Administrator(ctx)
	if err != nil {
		return err
	}
	defer c.Forget(v.Name)
	if err := c.PutVHost(ctx, v); err != nil {
		return err
	}
	// Grant the permissions explicitly. RabbitMQ grants them to the creator itself, but not if the first try timed out.
	// Ignore ErrNotFound, because a user from OAuth or LDAP is not in the internal database.
	return ignoreNotFound(c.PutPermissions(ctx, UserInVHost{User: username, VHost: v.Name},
		Permissions{Configure: ".*", Write: ".*", Read: ".*"}))
}

// DeleteVHostIfIdle deletes a vhost whose queues have neither consumers nor messages, or else returns the queues that
// are in use. The vhost may be gone already. RabbitMQ has no conditional delete: a message that arrives between the
// count and the delete is deleted too.
func (c *Client) DeleteVHostIfIdle(ctx context.Context, name string) ([]LiveQueue, error) {
	all, err := c.LiveVHosts(ctx)
	live, found := all[name]
	if err != nil || !found {
		return nil, err
	}
	if err := c.requireRunning(ctx, live); err != nil {
		return nil, err
	}
	queues, err := c.Queues(ctx, name)
	if err != nil {
		return nil, err
	}
	if busyQueues, err := c.FreshView().InUse(ctx, name, queues); err != nil || len(busyQueues) > 0 {
		return busyQueues, err
	}
	emptinessCheck := SafeDelete{VHost: name}
	for _, q := range queues {
		emptinessCheck.AlsoEmpty = append(emptinessCheck.AlsoEmpty, q.Name)
	}
	if len(queues) > 0 {
		if _, err := c.SafeDelete(ctx, emptinessCheck); err != nil {
			return nil, err
		}
	}
	return nil, c.DeleteVHost(ctx, name)
}

// DeleteVHost deletes a vhost with all its queues and messages. It refuses with a [*MemberAwayError].
func (c *Client) DeleteVHost(ctx context.Context, name string) error {
	queues, _ := c.Queues(ctx, name) // a broken vhost cannot be listed, and can still be deleted
	for _, q := range queues {
		if len(q.AwayMembers()) > 0 {
			if err := c.AwaitMembers(ctx, name, q.Name); IsMemberAway(err) {
				return err
			}
		}
	}
	defer c.Forget(name)
	return c.remove(ctx, object{name: describeVHost(name)}, "vhosts", name)
}

// InUse returns the queues that have consumers or messages. Exclusive queues and streams cannot be counted, so they are
// always in use.
func (v *View) InUse(ctx context.Context, vhost string, queues []LiveQueue) (busyQueues []LiveQueue, err error) {
	for _, q := range queues {
		if q.Exclusive || q.Type != rmqtopology.Classic && q.Type != rmqtopology.Quorum {
			busyQueues = append(busyQueues, q)
			continue
		}
		var depths []Depth
		consumers, err := v.c.ConsumerCount(ctx, vhost, q.Name)
		if err == nil && consumers == 0 {
			depths, err = v.NonEmptyQueues(ctx, vhost, []string{q.Name})
		}
		if err != nil {
			return nil, err
		}
		if consumers > 0 || len(depths) > 0 && depths[0].Known {
			busyQueues = append(busyQueues, q)
		}
	}
	return busyQueues, nil
}

// requireRunning fails unless the vhost runs on every node. The list of queues may omit the queues of a node that is
// down.
func (c *Client) requireRunning(ctx context.Context, v LiveVHost) error {
	type node struct {
		Name string `json:"name"`
	}
	nodes, err := listAll[node](ctx, c, "nodes", "name")
	for _, n := range nodes {
		if v.ClusterState[n.Name] != "running" {
			return fmt.Errorf("vhost %q is not running on node %s, so its queues cannot be listed; start the node or remove it from the cluster", v.Name, n.Name)
		}
	}
	return err
}

// Forget drops the cached data of a vhost. A long-running process calls it to see changes.
func (c *Client) Forget(name string) {
	c.mu.Lock()
	delete(c.missingVHosts, name)
	maps.DeleteFunc(c.readableVHosts, func(key endpointVHost, _ bool) bool { return key.vhost == name })
	c.mu.Unlock()
	c.view.vhosts.forget(name)
	c.view.vhostList.invalidate(onlyKey)
	c.queueList.invalidate(name)
	c.exchangeList.invalidate(name)
}
