package rmqplan

import (
	"fmt"
	"slices"
	"strings"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

// Access has the facts about the plan of a vhost, user, permissions or policy resource. A zero value finds nothing.
type Access struct {
	// Object describes the resource's object, as in `user "app"`. ImportBlock is the code that imports it.
	Object, ImportBlock string
	// Exists is true if the plan creates the object, and the broker has it. IsCreatedTwice is true if another resource
	// creates it too.
	Exists, IsCreatedTwice bool
	// RemovedInUse describes a vhost or user that the plan removes, and that a permissions or policy resource names.
	RemovedInUse string

	Lockout    Lockout
	Disconnect Disconnect
	// LosesPassword is true if the plan replaces a user that has a password, and the configuration has none.
	LosesPassword bool
	// OmitsPassword is true if the configuration has no password for [Lockout.ResendsPassword].
	OmitsPassword bool
	// MissingUser names the user of permissions, if it neither exists nor is planned.
	MissingUser string
	// TooLong says why the broker would refuse the patterns of permissions.
	TooLong error
	// Reconnects counts the connections that the broker closes when the apply changes their user's permissions.
	Reconnects int
}

// Check refuses a plan that apply would refuse, or that locks a client out.
func (a Access) Check() Findings {
	noPassword := newRefusal("The renamed user would have no password", fmt.Sprintf("This plan replaces %s, and the "+
		"new user does not get its password. Set password_wo.", a.Disconnect.object())).At("password_wo")

	return slices.Concat(
		refuseError("The provider would lock itself out", "", a.Lockout.Refuse()),
		refuseError("The permissions are too long", "grants", a.TooLong),
		a.checkCreate(), a.checkRemoval(), a.checkUser(), a.Disconnect.check(), noPassword.When(a.LosesPassword),
		a.checkResentPassword(), a.checkReconnects(),
	)
}

// PermissionsCloseConnections reports whether a version of RabbitMQ closes a user's connections to a vhost when the
// user's permissions there change, also to wider ones.
func PermissionsCloseConnections(version string) bool {
	if rmqtopology.AtLeast(version, "4.4") {
		return rmqtopology.AtLeast(version, "4.4.2")
	}
	return rmqtopology.AtLeast(version, "4.3.9")
}

func (a Access) checkReconnects() Findings {
	title := fmt.Sprintf("The apply closes the connections of user %q", a.Lockout.User)
	return newWarning(title, fmt.Sprintf("Its applications must reconnect to vhost %q, and their unacked messages are "+
		"delivered again. This RabbitMQ closes a user's connections whenever its permissions change. Apply at a quiet "+
		"time, or move the applications to a second user first.", a.Lockout.PermissionsIn),
	).At("grants").When(a.Reconnects > 0)
}

// checkResentPassword says that an update sends the configured password, and refuses it if there is none.
func (a Access) checkResentPassword() Findings {
	user := a.Lockout.User
	const cause = "This RabbitMQ hides the hash of a password, and clears the password in an update that lacks it."

	found := newWarning(fmt.Sprintf("User %q gets the configured password", user), "Apply sends password_wo with the "+
		"new tags. "+cause+" Check that password_wo has the password that the user's applications log in with.")
	if a.OmitsPassword {
		found = newRefusal(fmt.Sprintf("User %q would lose its password", user),
			cause+" To change the tags, set password_wo to the user's password.")
	}
	return found.At("password_wo").When(a.Lockout.ResendsPassword)
}

// checkCreate also refuses to replace an object under its own name: RabbitMQ would delete permissions that this plan
// does not restore.
func (a Access) checkCreate() Findings {
	if a.Exists {
		return refuseError("The object already exists", "", ExistsError(a.Object, a.ImportBlock))
	}
	return newRefusal("Two resources create one object",
		fmt.Sprintf("Two resources of this plan create %s. Merge them into one.", a.Object)).When(a.IsCreatedTwice)
}

// checkRemoval refuses, because RabbitMQ would delete the permissions or the policy too.
func (a Access) checkRemoval() Findings {
	kind, _, _ := strings.Cut(a.RemovedInUse, " ")
	return newRefusal("A resource needs what this plan removes", fmt.Sprintf("This plan destroys or renames %s, but a "+
		"permissions or policy resource still names it. Remove that resource too, or take the name from the %s "+
		"resource.", a.RemovedInUse, kind)).When(a.RemovedInUse != "")
}

// checkUser only warns for new permissions, because another provider may create their user. A replacement would fail
// after it has deleted the old permissions.
func (a Access) checkUser() Findings {
	found := newWarning(fmt.Sprintf("User %q does not exist", a.MissingUser),
		"Permissions need their user. Check the name, take it from the user's resource, or create the user first.")
	if a.Disconnect.User != "" {
		found.Severity = topology.SeverityError
	}
	return found.When(a.MissingUser != "")
}

// Disconnect is a change that cuts off a user's open connections to a vhost, or to any if VHost is "".
type Disconnect struct {
	User, VHost string
	// Change says what the plan does, as in `replaces user "app"`.
	Change string
	// Connections counts the user's connections by vhost.
	Connections map[string]int
}

func (d Disconnect) object() string { return fmt.Sprintf("user %q", d.User) }

func (d Disconnect) check() Findings {
	isConnected := d.Connections[d.VHost] > 0
	if d.VHost == "" {
		isConnected = len(d.Connections) > 0
	}

	return newRefusal(fmt.Sprintf("User %q has open connections", d.User), fmt.Sprintf("This plan %s, which cuts off "+
		"the applications that are connected as %q. Add a second user with its own permissions, move the applications "+
		"to it, and then remove the first.", d.Change, d.User)).When(isConnected)
}

// Lockout is a change of a user, who may be the provider's own.
type Lockout struct {
	User, ProviderUser string

	Deletes            bool
	SetsPassword       bool
	DropsAdministrator bool
	// ResendsPassword is true if the update must send the password again, because the broker hides its hash.
	ResendsPassword bool
	// PermissionsIn names the vhost in which a resource manages the user's permissions. No role may configure queues.
	PermissionsIn string
}

// Refuse refuses a change that locks the provider out. A plan and an apply both call it.
func (l Lockout) Refuse() error {
	switch {
	case l.User != l.ProviderUser:
	case l.Deletes:
		return fmt.Errorf("the provider logs in as user %q and cannot delete it. Run as another administrator, or keep "+
			"the user with terraform state rm ADDRESS", l.User)
	case l.SetsPassword:
		return fmt.Errorf("the provider logs in as user %q and cannot change its password. Run as another "+
			"administrator, or leave password_wo out", l.User)
	case l.ResendsPassword:
		return fmt.Errorf("the provider logs in as user %q, and this RabbitMQ changes its tags only together with its "+
			"password. Run as another administrator", l.User)
	case l.DropsAdministrator:
		return fmt.Errorf(`the provider logs in as user %q, which needs the tag "administrator". Add it to tags, or `+
			"run as another administrator", l.User)
	case l.PermissionsIn != "":
		return fmt.Errorf("the provider logs in as user %q and needs its permissions in vhost %q to manage queues. Give "+
			"the application its own user. If the resource is in the state, remove it with terraform state rm ADDRESS",
			l.User, l.PermissionsIn)
	}
	return nil
}

// ExistsError says that RabbitMQ has an object that a resource is about to create.
func ExistsError(object, importBlock string) error {
	return fmt.Errorf("RabbitMQ already has %s. To manage it, import it:\n%s\nIf only the resource's address changed, "+
		"add a moved block. If it is tainted or named in -replace, update it in place instead", object, importBlock)
}
