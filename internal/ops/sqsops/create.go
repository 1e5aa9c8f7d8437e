package sqsops

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/url"
	"slices"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/connerr"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/sqs/sqsadmin"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/verify"
	"github.com/redeliver/terraform-provider-redeliver/internal/ops"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/sqstopology"
)

// Addresses implements [ops.Creator]. It fails unless a custom endpoint is set, so that a user who forgets to set the
// emulator's endpoint creates no queues on AWS.
func (b *Broker) Addresses(ctx context.Context, m topology.Manifest) ([]string, error) {
	r, err := b.Region(ctx, cmp.Or(b.access.Region, ops.PlaceOf(m).Scope))
	if err != nil {
		return nil, err
	}
	u, err := url.Parse(r.Admin.Endpoint())
	if err != nil || u.Host == "" {
		return nil, errors.New("no SQS emulator is set: set --endpoint or AWS_ENDPOINT_URL_SQS to a URL such as " +
			"http://localhost:9324")
	}
	return []string{u.Host}, nil
}

// CreateMissing implements [ops.Creator].
func (b *Broker) CreateMissing(
	ctx context.Context, manifests []topology.Manifest, report func(ops.CreatedObject),
) error {
	// A dead-letter queue can be another topic's work queue. That topic is created first, because its manifest has the
	// queue's real settings.
	deadLettersToTopic := func(m topology.Manifest) bool {
		return slices.ContainsFunc(manifests, func(other topology.Manifest) bool {
			return other.WorkQueue.ARN == m.QueueOf(topology.RoleDeadLetter).ARN
		})
	}
	for _, m := range ops.SortGuessedLast(manifests, deadLettersToTopic) {
		r, err := b.Region(ctx, cmp.Or(b.access.Region, ops.PlaceOf(m).Scope))
		if err == nil {
			err = r.create(ctx, m, report)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (r *Region) create(ctx context.Context, m topology.Manifest, report func(ops.CreatedObject)) error {
	if _, err := r.Client.Options().Credentials.Retrieve(ctx); err != nil {
		// Do not wrap err. If it is a network error, the caller would retry as if the emulator were still starting.
		return fmt.Errorf("no AWS credentials were found: for an emulator, set AWS_ACCESS_KEY_ID and "+
			"AWS_SECRET_ACCESS_KEY to any text (%s)", err.Error())
	}
	arns := map[topology.Role]string{}
	for _, role := range []topology.Role{topology.RoleDeadLetter, topology.RoleParked, topology.RoleWork} {
		q := m.QueueOf(role)
		if q.Name == "" {
			continue
		}
		created, arn, err := r.Admin.CreateMissing(ctx, sqsadmin.Address{Name: q.Name, URL: q.URL, ARN: q.ARN},
			sqstopology.StandIn(m, role, arns[topology.RoleDeadLetter]))
		arns[role] = arn
		if created {
			report(ops.CreatedObject{Kind: verify.Queue, Name: q.Name})
		}
		if connerr.IsTransient(err) {
			return withAdvice(ctx, q.ARN, err)
		} else if err != nil {
			return err
		}
	}
	return nil
}

// IsStarting implements [ops.Creator].
func (*Broker) IsStarting(error) bool { return false }
