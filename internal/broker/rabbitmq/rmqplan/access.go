package rmqplan

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

// In this file, object describes a vhost, user, permission or policy, as in `user "app"`, and importBlock is the code
// that imports it.

// ExistsError says that RabbitMQ has an object that a resource is about to create.
func ExistsError(object, importBlock string) error {
	return fmt.Errorf("RabbitMQ already has %s. To manage it, import it:\n%s\nIf only the resource's address changed, "+
		"add a moved block. If it is tainted or named in -replace, update it in place instead", object, importBlock)
}

// CheckAccessCreate refuses to create an object that exists, or that another resource creates. It also refuses to
// replace an object under its own name: RabbitMQ would delete permissions that this plan does not restore.
func CheckAccessCreate(object, importBlock string, exists, isCreatedTwice bool) Findings {
	if exists {
		return Findings{newRefusal("The object already exists", "").Because(ExistsError(object, importBlock))}
	}
	return newRefusal("Two resources create one object",
		fmt.Sprintf("Two resources of this plan create %s. Merge them into one.", object)).When(isCreatedTwice)
}

// CheckAccessRemoval refuses to remove a vhost or user that a permissions or policy resource still names. RabbitMQ
// would delete the permissions or policy too.
func CheckAccessRemoval(object string, isRemoved, isUsed bool) Findings {
	kind, _, _ := strings.Cut(object, " ")
	return newRefusal("A resource needs what this plan removes", fmt.Sprintf("This plan destroys or renames %s, but a "+
		"permissions or policy resource still names it. Remove that resource too, or take the name from the %s "+
		"resource.", object, kind)).When(isRemoved && isUsed)
}

// CheckDisconnect refuses a change that cuts off a user's open connections to a vhost, or to any if vhost is "".
func CheckDisconnect(user, vhost, change string, connectionsByVHost map[string]int) Findings {
	return newRefusal(fmt.Sprintf("User %q has open connections", user), fmt.Sprintf("This plan %s, which cuts off the "+
		"applications that are connected as %q. Add a second user with its own permissions, move the applications to it, "+
		"and then remove the first.", change, user),
	).When(connectionsByVHost[vhost] > 0 || vhost == "" && len(connectionsByVHost) > 0)
}

// CheckPolicyOwners refuses a policy that two resources claim. So does -replace, which plans a resource twice.
func CheckPolicyOwners(object string, isClaimedTwice bool) Findings {
	return newRefusal("Two resources manage one policy", fmt.Sprintf("This plan has %s twice. If only the address "+
		"changed, add a moved block. If it is named in -replace, update it in place instead. Otherwise rename one.",
		object)).When(isClaimedTwice)
}

// CheckPolicymaker refuses to write policies as a user that lacks the tag for it, unless that user may only read.
func CheckPolicymaker(attribute string, cause error, lacksTag, isReadOnly bool) Findings {
	return newRefusal("Policies cannot be written", "").At(attribute).Because(cause).When(lacksTag && !isReadOnly)
}

// CheckPolicyName refuses to overwrite another policy. live has the wanted name, or is nil. An identical policy is
// adopted, because a killed apply may have left it.
func CheckPolicyName(object, importBlock, oldName string, want, live *rmqtopology.Policy) Findings {
	isTaken := live != nil && oldName != want.Name
	if isTaken && !SamePolicy(live, want) {
		return Findings{newRefusal("The policy already exists", "").Because(ExistsError(object, importBlock))}
	}
	return newWarning("The policy exists and is adopted", fmt.Sprintf("RabbitMQ already has %s, exactly as configured. "+
		"If another configuration manages it, choose another name.", object)).When(isTaken)
}

// CheckPolicyTrial refuses a policy that RabbitMQ refused in a trial.
func CheckPolicyTrial(object, refusal string) Findings {
	return newRefusal("RabbitMQ refuses the policy", fmt.Sprintf("RabbitMQ would refuse %s: %s. Correct definition, "+
		"pattern or apply_to, or enable the plugin that provides the setting.", object, refusal)).When(refusal != "")
}

// CheckOrphanedPolicies warns of the own policies of queues that no longer exist.
func CheckOrphanedPolicies(vhost string, byQueue map[string]map[string]string) (found Findings) {
	for _, queue := range slices.Sorted(maps.Keys(byQueue)) {
		name := rmqtopology.OwnPolicyName(queue)
		found = append(found, newWarning(fmt.Sprintf("Policy %q belongs to a deleted queue", name), fmt.Sprintf("Queue %q "+
			"in vhost %q no longer exists, but its policy does and would apply to a new queue of that name. If the "+
			"configuration has the queue, apply adopts the policy. Otherwise delete the policy.", queue, vhost)))
	}
	return found
}
