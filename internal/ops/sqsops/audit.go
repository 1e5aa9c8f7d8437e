package sqsops

import (
	"context"
	"errors"
	"maps"
	"path"
	"slices"
	"strings"
	"sync"

	"golang.org/x/sync/errgroup"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/sqs/sqsadmin"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/sqs/sqsapi"
	"github.com/redeliver/terraform-provider-redeliver/internal/ops"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/sqstopology"
)

// maxConcurrentAuditReads bounds the goroutines of an audit. The client has its own bound on requests.
const maxConcurrentAuditReads = 32

// AuditScope audits the queues that discovery covers in a region. It reads each queue once, and lists the queues that
// the credentials may not read as unchecked.
func (b *Broker) AuditScope(ctx context.Context, name string) (ops.Audit, error) {
	region, err := b.Region(ctx, name)
	if err != nil {
		return ops.Audit{}, err
	}
	urls, err := region.Admin.URLs(ctx, b.access.Prefix)
	if err != nil {
		return ops.Audit{}, err
	}
	r := &auditReader{region: region, queues: map[string]sqstopology.Attributes{}, deniedErrors: map[string]string{}}
	if err := r.read(ctx, slices.Collect(maps.Values(urls))); err != nil {
		return ops.Audit{}, err
	}
	targets := map[string]string{} // dead-letter queue URLs, by the name of the source queue
	for name, url := range urls {
		if arn, _, ok := r.queues[url].RedriveTarget(); ok {
			// SQS requires the dead-letter queue to be in the same account and region.
			targets[name] = strings.TrimSuffix(url, name) + arn[strings.LastIndexByte(arn, ':')+1:]
		}
	}
	checkedCount := len(r.queues)
	if err := r.read(ctx, slices.Collect(maps.Values(targets))); err != nil {
		return ops.Audit{}, err
	}
	var findings []topology.Finding
	var missing missingDefaults
	for name, url := range urls {
		missing.add(name, r.queues[url], r.queues[targets[name]])
		queueFindings := sqstopology.AuditAccess(name, r.queues[url])
		if r.deniedErrors[targets[name]] == "" {
			queueFindings = append(queueFindings, sqstopology.Audit(name, r.queues[url], r.queues[targets[name]])...)
		}
		for _, f := range queueFindings {
			f.Scope = region.Name
			findings = append(findings, f)
		}
	}
	return ops.NewAudit(checkedCount, findings, missing.notes(), slices.Sorted(maps.Values(r.deniedErrors))), nil
}

// auditReader collects queues by URL. A queue that does not exist is in neither map.
type auditReader struct {
	region *Region
	mu     sync.Mutex
	queues map[string]sqstopology.Attributes
	// deniedErrors has the error message for each queue that the credentials may not read.
	deniedErrors map[string]string
}

// read reads the queues that it has not read yet.
func (r *auditReader) read(ctx context.Context, urls []string) error {
	slices.Sort(urls)
	urls = slices.DeleteFunc(slices.Compact(urls), func(url string) bool {
		return r.queues[url] != nil || r.deniedErrors[url] != ""
	})
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(maxConcurrentAuditReads)
	for _, url := range urls {
		group.Go(func() error {
			parent, name := path.Split(url)
			identity := sqstopology.Identity{Region: r.region.Name, Account: path.Base(parent)}
			live, err := r.region.Attributes(ctx, topology.ManifestQueue{Name: name, URL: url, ARN: identity.ARN(name)})
			r.mu.Lock()
			defer r.mu.Unlock()
			switch denied, _ := sqsapi.Denied(err); {
			case err == nil:
				r.queues[url] = live.Attributes
			case denied:
				r.deniedErrors[url] = err.Error()
			case !errors.Is(err, sqsadmin.ErrNotFound):
				return err
			}
			return nil
		})
	}
	return group.Wait()
}
