package rmqchange

import (
	"golang.org/x/sync/errgroup"
)

// maxParallel limits one resource's concurrent requests. Terraform itself handles ten resources at a time.
const maxParallel = 4

// forEachParallel calls do for every item, a few at a time, and returns the first error. An error does not cancel the
// other calls, because a cancelled request has an unknown result.
func forEachParallel[T any](items []T, do func(i int, item T) error) error {
	var group errgroup.Group
	group.SetLimit(maxParallel)
	for i, item := range items {
		group.Go(func() error { return do(i, item) })
	}
	return group.Wait()
}
