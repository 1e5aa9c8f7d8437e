package natstest

import (
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
)

// view is one node's own view of JetStream. The API would answer with the leader's.
type view struct {
	Meta     jetstream.ClusterInfo `json:"meta_cluster"`
	Accounts []struct {
		Streams []struct {
			Name      string                   `json:"name"`
			Cluster   jetstream.ClusterInfo    `json:"cluster"`
			Consumers []jetstream.ConsumerInfo `json:"consumer_detail"`
		} `json:"stream_detail"`
	} `json:"account_details"`
}

const viewPath = "/jsz?accounts=true&streams=true&consumers=true"

// monitor reads a page of a node's monitoring port.
func monitor[T any](ctx context.Context, s *Server, node int, path string) (page T, err error) {
	url := "http://" + s.address(node, s.monitorPorts[node]) + path
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return page, err
	}
	response, err := (&http.Transport{DisableKeepAlives: true}).RoundTrip(request)
	if err != nil {
		return page, err
	}
	defer response.Body.Close()
	err = json.NewDecoder(response.Body).Decode(&page)
	return page, err
}

// Settle waits until each present node shows which nodes are away. The cluster, every stream and every consumer then
// has a present leader and current replicas, or no leader if it lacks a majority.
func (s *Server) Settle(ctx context.Context) error {
	if len(s.ports) == 1 {
		return nil
	}
	isPresent := map[string]bool{}
	for node := range s.ports {
		if !s.isAway[node].Load() {
			isPresent[NodeName(node)] = true
		}
	}
	for node := range s.ports {
		if !isPresent[NodeName(node)] {
			continue
		}
		err := testkit.Await(ctx, func(ctx context.Context) error {
			v, err := monitor[view](ctx, s, node, viewPath)
			if err != nil {
				return err
			}
			return v.check(NodeName(node), isPresent, 2*len(isPresent) > len(s.ports))
		})
		if err != nil {
			return fmt.Errorf("%s has not settled: %w", NodeName(node), err)
		}
	}
	return nil
}

func (v view) check(self string, isPresent map[string]bool, hasMajority bool) error {
	var err error
	check := func(name string, group jetstream.ClusterInfo, hasMajority bool) {
		isSettled := isPresent[group.Leader] && hasMajority || group.Leader == "" && !hasMajority
		for _, replica := range group.Replicas {
			isSettled = isSettled && (group.Leader != self || !isPresent[replica.Name] || replica.Current)
		}
		if !isSettled {
			text, _ := json.Marshal(group) // a struct of plain values
			err = errors.Join(err, fmt.Errorf("%s has the group %s", name, text))
		}
	}
	check("the cluster", v.Meta, hasMajority)
	checkReplicated := func(name string, group jetstream.ClusterInfo) {
		present := 1 // the list omits the node itself
		for _, replica := range group.Replicas {
			if isPresent[replica.Name] {
				present++
			}
		}
		check(name, group, 2*present > len(group.Replicas)+1)
	}
	for _, account := range v.Accounts {
		for _, stream := range account.Streams {
			checkReplicated("stream "+stream.Name, stream.Cluster)
			for _, consumer := range stream.Consumers {
				if consumer.Cluster != nil {
					checkReplicated("consumer "+consumer.Name, *consumer.Cluster)
				}
			}
		}
	}
	return err
}

// awaitSavedDeliveries waits until the state files of a single server count all earlier deliveries. On a slow disk, an
// older write of such a file can overtake the write of a shutdown.
func (s *Server) awaitSavedDeliveries(ctx context.Context) error {
	if len(s.ports) > 1 {
		return nil
	}
	v, err := monitor[view](ctx, s, 0, viewPath)
	for _, account := range v.Accounts {
		for _, stream := range account.Streams {
			for _, c := range stream.Consumers {
				// A consumer in memory has no directory.
				dirs, _ := filepath.Glob(filepath.Join(s.StoreDir(0), "jetstream/*/streams", stream.Name, "obs", c.Name))
				err = errors.Join(err, s.node(0).Await(ctx, func() error {
					if len(dirs) > 0 && savedDeliveries(dirs[0]) < c.Delivered.Consumer {
						return fmt.Errorf("consumer %s has not saved %d deliveries", c.Name, c.Delivered.Consumer)
					}
					return nil
				}))
			}
		}
	}
	return err
}

// savedDeliveries reads a consumer's state file: two bytes of header, two varints of the ack floor, and the count.
func savedDeliveries(dir string) (count uint64) {
	state, _ := os.ReadFile(filepath.Join(dir, "o.dat")) // it is missing before the first write
	state = state[min(2, len(state)):]
	for range 3 {
		var size int
		if count, size = binary.Uvarint(state); size <= 0 {
			return 0
		}
		state = state[size:]
	}
	return count
}

// awaitLogins waits until every client of a node has logged in. A reload closes the others.
func (s *Server) awaitLogins(ctx context.Context, node int) error {
	type connections struct {
		Connections []struct {
			Kind string `json:"kind"`
			User string `json:"authorized_user"`
		} `json:"connections"`
	}
	return s.node(node).Await(ctx, func() error {
		list, err := monitor[connections](ctx, s, node, "/connz?auth=true")
		for _, c := range list.Connections {
			if c.Kind == "Client" && c.User == "" {
				return errors.New("a client has not logged in")
			}
		}
		return err
	})
}
