package rmqadmin

import (
	"context"
	"maps"
	"net/http"
	"net/url"
	"strconv"
)

const (
	// pageSize is the largest page size that RabbitMQ allows.
	pageSize = 500
	// pagingThreshold is the largest number of objects that are read without paging. The broker sorts the whole list for
	// every page, so that paging is slower; it keeps the answers of very large vhosts under time and size limits.
	pagingThreshold = 50_000
	// pageTries is how often paging is tried while the number of objects keeps changing. After that, the list is read
	// without paging.
	pageTries = 3
)

// listRequest reads all objects of a kind in a vhost. It takes one request if the broker has few objects, or if an
// earlier read showed the list's size. Otherwise the first page shows the size: a long list then takes one more
// request, and a very long list is paged.
//
// RabbitMQ pages queues and exchanges. It ignores page and page_size for bindings, consumers and policies (3.10, 4.0
// and 4.3), so those lists come in one response of any size.
type listRequest[T any] struct {
	c *Client
	// kind is "queues" or "exchanges".
	kind, vhost string
	params      url.Values
}

// page is the API's JSON for a page.
type page[T any] struct {
	Items      []T `json:"items"`
	Page       int `json:"page"`
	PageCount  int `json:"page_count"`
	TotalCount int `json:"total_count"`
}

func (l listRequest[T]) read(ctx context.Context) ([]T, error) {
	c := l.c
	key := objectKey{l.vhost, l.kind}
	total := c.cachedBroker().Queues // of all vhosts; 0 if the broker did not say
	if l.kind == "exchanges" {
		total = c.cachedBroker().Exchanges
	}
	if c.multiPageLists.get(key) || total > 0 && total <= c.pagingThreshold {
		return l.readUnpaged(ctx)
	}
	first, err := l.page(ctx, 1)
	switch {
	case err != nil:
		return nil, err
	case first.PageCount <= 1:
		return first.Items, nil
	case first.TotalCount > c.pagingThreshold:
		return l.readPages(ctx, first)
	}
	c.multiPageLists.set(key, true)
	return l.readUnpaged(ctx)
}

func (l listRequest[T]) readUnpaged(ctx context.Context) ([]T, error) {
	return get[[]T](l.call(ctx), l.params, l.kind, l.vhost)
}

// readPages reads page after page. An object that is deleted meanwhile moves its successors to an earlier page, so that
// one of them may be missed. So readPages starts again if the total changes or a page no longer exists (400).
func (l listRequest[T]) readPages(ctx context.Context, first page[T]) ([]T, error) {
	for range pageTries {
		var err error
		all, current := first.Items, first
		for current.TotalCount == first.TotalCount && current.Page < current.PageCount {
			current, err = l.page(ctx, current.Page+1)
			if err != nil && StatusOf(err) != http.StatusBadRequest {
				return nil, err
			}
			all = append(all, current.Items...)
		}
		if err == nil && current.TotalCount == first.TotalCount && len(all) == first.TotalCount {
			return all, nil
		}
		first, err = l.page(ctx, 1)
		if err != nil {
			return nil, err
		}
	}
	return l.readUnpaged(ctx)
}

func (l listRequest[T]) page(ctx context.Context, number int) (page[T], error) {
	params := query("page", strconv.Itoa(number), "page_size", strconv.Itoa(pageSize))
	maps.Copy(params, l.params)
	return get[page[T]](l.call(ctx), params, l.kind, l.vhost)
}

func (l listRequest[T]) call(ctx context.Context) *call {
	return l.c.newCall(ctx, opList, object{name: "the " + l.kind}, l.vhost)
}
