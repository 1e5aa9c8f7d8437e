package rmqadmin

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
)

// Vhosts, users and permissions are read from lists. A 404 for a single object proves nothing: a wrong path gets the
// same answer.

// opWrite is the [Error.Op] of a request that creates or updates.
const opWrite = "write"

func (c *Client) whoami(ctx context.Context) (User, error) {
	return get[User](c.newCall(ctx, opRead, object{name: "the current user"}, ""), nil, "whoami")
}

// Administrator returns the name of the client's own user. It fails with [ErrPermission] if that user is not an administrator.
// The broker is asked once.
func (c *Client) Administrator(ctx context.Context) (string, error) {
	currentUser, err := c.view.currentUser.value(ctx)
	if err == nil && !currentUser.IsAdministrator() {
		err = &Error{
			Op: "manage", Object: "vhosts, users and permissions", kinds: []error{ErrUnauthorized, ErrPermission},
			Reason: fmt.Sprintf("%s is not an administrator", c.cfg.identity()),
			Advice: fmt.Sprintf("give it the tag %q%s", tagAdministrator, c.cfg.scopeHint("tag:"+tagAdministrator)),
		}
	}
	return currentUser.Name, err
}

// IsAdministrator reports whether the user may manage vhosts, users and permissions.
func (u User) IsAdministrator() bool { return slices.Contains(u.Tags, tagAdministrator) }

// listAll reads a list as an administrator. Other users get a partial list of vhosts.
func listAll[T any](ctx context.Context, c *Client, kind, columns string) ([]T, error) {
	if _, err := c.Administrator(ctx); err != nil {
		return nil, err
	}
	return getExisting[T](c.newCall(ctx, opList, object{name: "the " + kind}, ""), query("columns", columns), kind)
}

func put[T any](ctx context.Context, c *Client, o object, body T, path ...string) error {
	text, err := json.Marshal(body)
	if err != nil {
		return err
	}
	return c.newCall(ctx, opWrite, o, "").send(http.MethodPut, nil, text, path...)
}

// remove deletes an object. It may be gone already.
func (c *Client) remove(ctx context.Context, o object, path ...string) error {
	x := c.newCall(ctx, opDelete, o, "")
	err := x.send(http.MethodDelete, nil, nil, path...)
	if StatusOf(err) == http.StatusNotFound {
		if _, isBrokerError := parseBrokerError(x.response.body); isBrokerError {
			return nil
		}
	}
	return err
}
