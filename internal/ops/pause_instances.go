package ops

import (
	"context"
	"errors"
	"net"
	"slices"

	"golang.org/x/sync/errgroup"

	"github.com/redeliver/terraform-provider-redeliver/internal/retrying"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// quietAnswersPerInstance is how many answers in a row must show no further instance behind an address, for each known
// one. A load balancer that chooses between two instances at random then hides one of them once in 4,096 runs.
const quietAnswersPerInstance = 12

// instance is a process that consumes one of the selected topics.
type instance struct {
	client *retrying.Client
	// consumers identify its consumers of those topics, and states describe their work queues.
	consumers []string
	states    []retrying.PauseState
	// err is why a step has failed.
	err error
}

// findInstances asks every address. Its error is about an invalid address.
func (r Replicas) findInstances(
	ctx context.Context, manifests []topology.Manifest,
) (instances []*instance, missed []MissedInstance, _ error) {
	var addresses []*retrying.Client
	for _, address := range r.Addresses {
		seed, err := retrying.NewClient(address)
		if err != nil {
			return nil, nil, &InvalidError{err}
		}
		addresses = append(addresses, seed.Resolve(ctx, net.DefaultResolver.LookupIP)...)
	}

	found := make([][]*instance, len(addresses))
	errs := make([]error, len(addresses))
	var group errgroup.Group
	group.SetLimit(replicaReaders)
	for i, address := range addresses {
		group.Go(func() error {
			found[i], errs[i] = instancesBehind(ctx, address, manifests)
			return nil
		})
	}
	_ = group.Wait() // errs has the errors

	for i, address := range addresses {
		if errs[i] != nil {
			missed = append(missed, MissedInstance{address.String(), errs[i].Error()})
		}
		for _, in := range found[i] {
			if slices.ContainsFunc(instances, in.isSame) { // two addresses reach it
				in.client.Close()
			} else {
				instances = append(instances, in)
			}
		}
	}
	return instances, missed, nil
}

// instancesBehind asks an address many times, because a load balancer gives each connection to another instance. It
// goes on after an error other than a timeout, because the other instances may work.
func instancesBehind(
	ctx context.Context, address *retrying.Client, manifests []topology.Manifest,
) (instances []*instance, lastErr error) {
	for left := quietAnswersPerInstance + 1; left > 0; left-- {
		in := &instance{client: address.Clone()}
		err := in.list(ctx, manifests)
		if err == nil && len(in.consumers) > 0 && !slices.ContainsFunc(instances, in.isSame) {
			instances = append(instances, in)
			left = quietAnswersPerInstance*len(instances) + 1
			continue
		}

		in.client.Close()
		if err != nil {
			lastErr = err
		}
		if errors.Is(err, context.DeadlineExceeded) || ctx.Err() != nil {
			break
		}
	}
	return instances, lastErr
}

// list finds the instance's consumers of the topics.
func (in *instance) list(ctx context.Context, manifests []topology.Manifest) error {
	ctx, cancel := context.WithTimeout(ctx, listTimeout)
	defer cancel()
	states, err := in.client.PauseStates(ctx)

	for _, state := range states {
		isSelected := slices.ContainsFunc(manifests, func(m topology.Manifest) bool { return consumes(state, m) })
		if !isSelected {
			continue
		}

		in.states = append(in.states, state)
		if !slices.Contains(in.consumers, state.Consumer) {
			in.consumers = append(in.consumers, state.Consumer)
		}
	}
	return err
}

func (in *instance) isSame(other *instance) bool { return slices.Equal(in.consumers, other.consumers) }

func consumes(state retrying.PauseState, m topology.Manifest) bool {
	isInPlace := Place{state.Broker, state.VHost} == Place{m.Broker, m.VHost}
	return isInPlace && isWorkQueue(m, state.VHost, state.Queue, state.Group)
}
