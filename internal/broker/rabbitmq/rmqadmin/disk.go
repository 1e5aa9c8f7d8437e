package rmqadmin

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strings"
)

// Disk is a node's disk space, some seconds ago.
type Disk struct {
	Node string `json:"name"`
	// The node blocks all publishers of the cluster while Free is below Limit.
	Free  int64 `json:"disk_free"`
	Limit int64 `json:"disk_free_limit"`
}

// Disks returns the disks of the running nodes. It needs the tag "monitoring", and statistics.
func (c *Client) Disks(ctx context.Context) ([]Disk, error) {
	if isAllowed, err := c.canSeeAllObjects(ctx); !isAllowed {
		return nil, err
	}
	disks, err := get[[]Disk](c.newCall(ctx, opList, object{name: "the nodes"}, ""),
		query("columns", "name,disk_free,disk_free_limit"), "nodes")
	return slices.DeleteFunc(disks, func(d Disk) bool { return d.Free == 0 }), err
}

// ReadyCount counts a queue's ready messages over AMQP. It is 0 without AMQP.
func (c *Client) ReadyCount(ctx context.Context, vhost, queue string) (int64, error) {
	counts, err := c.exactDepths(ctx, vhost, []string{queue})
	return int64(counts[queue].messages), err
}

// Alarm describes an alarm that blocks all publishers of the cluster. It returns "" if it knows of none.
func (c *Client) Alarm(ctx context.Context) (string, error) {
	x := c.newCall(ctx, opRead, object{name: "the alarms"}, "")
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, placeholderURL+"/api/health/checks/alarms", nil)
	if err != nil {
		return "", err
	}
	req.SetBasicAuth(c.cfg.Username, c.cfg.Password)
	_ = c.cfg.authorize(req.Header) // the other requests report that
	var check struct {
		Alarms []struct {
			Node     string `json:"node"`
			Resource string `json:"resource"`
		} `json:"alarms"`
	}
	// An alarm has the status 503, which must not be retried.
	resp, err := x.try(req, c.Endpoint(ctx))
	if err != nil || json.Unmarshal(resp.body, &check) != nil {
		return "", err
	}
	for _, a := range check.Alarms {
		if resource := strings.TrimSuffix(a.Resource, " space"); resource == "disk" || resource == "memory" {
			return fmt.Sprintf("node %s has a %s alarm; free some of its %s", a.Node, resource, a.Resource), nil
		}
	}
	return "", nil
}
