package rmqadmin

import (
	"context"
	"net/http"
	"slices"
	"time"
)

// DeleteExchangeIfUnused deletes an exchange that nothing uses any more: no binding from it or to it, no queue that
// dead-letters to it (by argument or by policy) and no exchange that has it as its alternate. RabbitMQ's own
// "if-unused" looks at the bindings from it only. An exchange in use is kept, and the result usedBy describes the
// objects that use it. An exchange that is gone counts as deleted.
//
// This client cannot write to the exchange between the check and the deletion, but other clients can.
func (c *Client) DeleteExchangeIfUnused(ctx context.Context, vhost, name string) (deleted bool, usedBy []string, err error) {
	unlock, err := c.exchangeLocks.lockExclusive(ctx, vhost, name)
	if err != nil {
		return false, nil, err
	}
	defer unlock()
	// Skip the requests if this client has just deleted the exchange. Several Terraform resources share it, and each
	// tries to delete it.
	if c.wasJustDeleted(vhost, describeExchange(name)) {
		return true, nil, nil
	}
	usedBy, err = c.exchangeUsers(ctx, vhost, name)
	if err != nil || len(usedBy) > 0 {
		return false, usedBy, err
	}
	err = ignoreNotFound(c.deleteExchange(ctx, vhost, name, true))
	if err == nil {
		c.recentDeletions.set(objectKey{vhost, describeExchange(name)}, time.Now())
	}
	if StatusOf(err) == http.StatusBadRequest {
		// Another client has just bound to the exchange.
		if usedBy, usersErr := c.exchangeUsers(ctx, vhost, name); usersErr == nil && len(usedBy) > 0 {
			return false, usedBy, nil
		}
	}
	return err == nil, nil, err
}

// exchangeUsers describes the objects that use an exchange.
func (c *Client) exchangeUsers(ctx context.Context, vhost, name string) ([]string, error) {
	src := &recentReader{Client: c}
	users, queues, err := c.findExchangeUsers(ctx, src, vhost, name)
	if err != nil || !src.usedCache {
		return users, err
	}
	// These objects came from cached lists. If all of them are queues that have since been deleted, the exchange is
	// unused. Otherwise repeat the search with fresh lists.
	if existingQueues, err := c.filterExisting(ctx, vhost, queues); err != nil ||
		len(existingQueues) == 0 && len(users) == len(queues) {
		return nil, err
	}
	users, _, err = c.findExchangeUsers(ctx, freshReader{c}, vhost, name)
	return users, err
}

// findExchangeUsers describes the objects that use an exchange, and names the queues among them. It checks bindings
// first, which is cheap, and stops if it finds any.
func (c *Client) findExchangeUsers(
	ctx context.Context, src reader, vhost, name string,
) (users, queues []string, err error) {
	for _, end := range []string{fromExchange, toExchange} {
		bindings, err := c.bindingsAt(ctx, vhost, end, name)
		for _, b := range bindings {
			users = append(users, describeBinding(b))
		}
		if err != nil || len(users) > 0 {
			return users, nil, err
		}
	}
	sources, err := deadLetterUsers(ctx, src, vhost, name)
	if err != nil {
		return nil, nil, err
	}
	for _, user := range sources {
		users, queues = append(users, user.String()), append(queues, user.Queue)
	}
	alternates, err := alternateUsers(ctx, src, vhost, name)
	if err != nil {
		return nil, nil, err
	}
	for _, user := range alternates {
		users = append(users, user.String())
	}
	slices.Sort(users)
	return users, queues, nil
}
