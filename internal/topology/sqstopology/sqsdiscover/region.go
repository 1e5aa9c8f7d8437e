// Package sqsdiscover finds the topics among the queues of a region. It is pure. find.go recognises conventions by their
// names, resources.go describes each queue for import-config, and manifests.go describes the topics for operators.
package sqsdiscover

import "github.com/redeliver/terraform-provider-redeliver/internal/topology/sqstopology"

// Region holds the queues that an account has in a region.
type Region struct {
	// Where has the region, the account and the partition. It is empty if no queue was listed.
	Where sqstopology.Identity
	// Queues and Tags have the queues that could be read, by name. URLs has all queues.
	Queues map[string]sqstopology.Attributes
	Tags   map[string]map[string]string
	URLs   map[string]string
	// Unreadable has the reason for each queue that the credentials may not read.
	Unreadable map[string]string
}

// NewRegion returns a region without queues.
func NewRegion() *Region {
	return &Region{
		Queues: map[string]sqstopology.Attributes{}, Tags: map[string]map[string]string{}, URLs: map[string]string{},
		Unreadable: map[string]string{},
	}
}

// Target is the name of the queue that a queue redrives to; "" if there is none in this region and account.
func (v *Region) Target(name string) string {
	arn, _, _ := v.Queues[name].RedriveTarget()
	if _, target, err := sqstopology.ParseARN(arn); err == nil && v.Where.ARN(target) == arn {
		return target
	}
	return ""
}
