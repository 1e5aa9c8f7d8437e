package rmqadmin

import (
	"context"
	"fmt"
	"strings"
)

// User is a user in RabbitMQ's internal database.
type User struct {
	Name string   `json:"name"`
	Tags []string `json:"tags"`
	// PasswordHash is empty if the user has no password, and nil if the broker does not show it.
	PasswordHash     *string `json:"password_hash"`
	HashingAlgorithm string  `json:"hashing_algorithm"`
	// IsPasswordSet takes the place of the hash from RabbitMQ 4.4.
	IsPasswordSet *bool `json:"has_password"`
}

// HasPassword is false if the user is known to have no password.
func (u User) HasPassword() bool {
	if u.IsPasswordSet != nil {
		return *u.IsPasswordSet
	}
	return u.PasswordHash == nil || *u.PasswordHash != ""
}

// HidesPassword reports whether an update keeps the user's password only if it sends that password again.
func (u User) HidesPassword() bool { return u.PasswordHash == nil && u.HasPassword() }

func describeUser(name string) string { return fmt.Sprintf("user %q", name) }

// Users lists all users, by name.
func (c *Client) Users(ctx context.Context) (map[string]User, error) {
	all, err := listAll[User](ctx, c, "users", "name,tags,password_hash,hashing_algorithm,has_password")
	return indexByName(all, func(u User) string { return u.Name }), err
}

// Users returns the cached result of [Client.Users].
func (v *View) Users(ctx context.Context) (map[string]User, error) {
	return v.users.value(ctx)
}

// PutUser creates or updates a user. If password is empty, the user gets u.PasswordHash: RabbitMQ clears the password
// on an update that has neither.
func (c *Client) PutUser(ctx context.Context, u User, password string) error {
	body := map[string]string{"tags": strings.Join(u.Tags, ",")}
	switch {
	case password != "":
		body["password"] = password
	case !u.HasPassword():
		body["password_hash"] = ""
	case u.HidesPassword():
		return fmt.Errorf(
			"cannot update %s and keep its password: RabbitMQ does not show the hash; set the password in the same update",
			describeUser(u.Name))
	default:
		body["password_hash"] = *u.PasswordHash
		if u.HashingAlgorithm != "" {
			body["hashing_algorithm"] = u.HashingAlgorithm
		}
	}
	return put(ctx, c, object{name: describeUser(u.Name)}, body, "users", u.Name)
}

// UserConnections counts a user's open connections, by vhost.
func (c *Client) UserConnections(ctx context.Context, name string) (map[string]int, error) {
	type connection struct {
		VHost string `json:"vhost"`
	}
	x := c.newCall(ctx, opList, object{name: "the connections of " + describeUser(name)}, "")
	all, err := getExisting[connection](x, nil, "connections", "username", name)
	counts := map[string]int{}
	for _, conn := range all {
		counts[conn.VHost]++
	}
	return counts, err
}

// DeleteUser deletes a user and its permissions, and closes its connections. The user may be gone already.
func (c *Client) DeleteUser(ctx context.Context, name string) error {
	return c.remove(ctx, object{name: describeUser(name)}, "users", name)
}
