package rmqadmin

import (
	"context"
	"fmt"
	"net/http"
	"strings"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

// UserInVHost identifies [Permissions].
type UserInVHost struct {
	User  string `json:"user"`
	VHost string `json:"vhost"`
}

func (id UserInVHost) describe() string {
	return fmt.Sprintf("the permissions of user %q in vhost %q", id.User, id.VHost)
}

// Permissions are a user's regular expressions for the names that it may configure, write and read in a vhost.
type Permissions struct {
	Configure string `json:"configure"`
	Write     string `json:"write"`
	Read      string `json:"read"`
}

// Permissions lists the permissions of all users in all vhosts.
func (c *Client) Permissions(ctx context.Context) (map[UserInVHost]Permissions, error) {
	type entry struct {
		UserInVHost
		Permissions
	}
	all, err := listAll[entry](ctx, c, "permissions", "user,vhost,configure,write,read")
	out := make(map[UserInVHost]Permissions, len(all))
	for _, e := range all {
		out[e.UserInVHost] = e.Permissions
	}
	return out, err
}

// Permissions returns the cached result of [Client.Permissions].
func (v *View) Permissions(ctx context.Context) (map[UserInVHost]Permissions, error) {
	return v.permissions.value(ctx)
}

// PutPermissions sets a user's permissions in a vhost. If either is missing, the error is [ErrNotFound].
func (c *Client) PutPermissions(ctx context.Context, id UserInVHost, p Permissions) error {
	err := put(ctx, c, object{name: id.describe()}, p, "permissions", id.VHost, id.User)
	if StatusOf(err) == http.StatusBadRequest && strings.Contains(err.Error(), "vhost_or_user_not_found") {
		return &Error{
			Op: opWrite, Object: id.describe(), kinds: []error{ErrNotFound},
			Reason: "the user or the vhost does not exist",
			Advice: "correct the name, or take it from the resource that creates it",
		}
	}
	if StatusOf(err) == http.StatusBadRequest && strings.Contains(err.Error(), "pattern_too_long") {
		return p.tooLongError(id)
	}
	return err
}

func (p Permissions) longest() int { return max(len(p.Configure), len(p.Write), len(p.Read)) }

func (p Permissions) tooLongError(id UserInVHost) error {
	return fmt.Errorf("%s need a pattern of %d bytes, but RabbitMQ accepts only %d. Divide the topics among several "+
		"users or vhosts, or give them names with a common beginning", id.describe(), p.longest(),
		rmqtopology.MaxPatternBytes)
}

// CheckPatterns returns an error if the broker would refuse a pattern for its length. Not every version has that limit,
// so it asks the broker about a policy with such a pattern, which writes nothing.
func (v *View) CheckPatterns(ctx context.Context, id UserInVHost, p Permissions) error {
	if p.longest() <= rmqtopology.MaxPatternBytes {
		return nil
	}
	refusal, err := v.c.ValidatePolicy(ctx, id.VHost, rmqtopology.Policy{
		Name: "trial", Pattern: strings.Repeat("a", p.longest()), ApplyTo: "queues",
		Definition: topology.Arguments{"max-length": int64(1)},
	})
	// The vhost may not exist yet.
	if version, _ := v.Version(ctx); refusal != "" || err != nil && rmqtopology.AtLeast(version, "4.3") {
		return p.tooLongError(id)
	}
	return nil
}

// DeletePermissions removes a user's access to a vhost. It may be gone already.
func (c *Client) DeletePermissions(ctx context.Context, id UserInVHost) error {
	return c.remove(ctx, object{name: id.describe()}, "permissions", id.VHost, id.User)
}
