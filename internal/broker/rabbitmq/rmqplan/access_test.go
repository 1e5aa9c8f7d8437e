package rmqplan

import (
	"errors"
	"testing"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

func TestAccess(t *testing.T) {
	t.Parallel()
	const user = `user "u"`
	open := map[string]int{"v": 1}
	rules{
		`Error: The object already exists|has user "u"|IMPORT`: {CheckAccessCreate(user, "IMPORT", true, false)},
		`Error: Two resources create one object|user "u"`: {
			CheckAccessCreate(user, "", false, true), CheckAccessCreate(user, "", false, false),
		},
		`Error: A resource needs what this plan removes|from the user resource`: {
			CheckAccessRemoval(user, true, true), CheckAccessRemoval(user, true, false), CheckAccessRemoval(user, false, true),
		},
		`Error: User "u" has open connections|plan revokes`: {
			CheckDisconnect("u", "v", "revokes", open), CheckDisconnect("u", "w", "revokes", open),
		},
		`Error: User "u" has open connections|plan renames`: {
			CheckDisconnect("u", "", "renames", open), CheckDisconnect("u", "", "renames", nil),
		},
	}.check(t)
}

func TestPolicyWrites(t *testing.T) {
	t.Parallel()
	p, other := &rmqtopology.Policy{Name: "p"}, &rmqtopology.Policy{Name: "p", Priority: 1}
	noTag := errors.New("no tag")
	rules{
		`Error: Two resources manage one policy|has P twice`: {CheckPolicyOwners("P", true), CheckPolicyOwners("P", false)},
		`Error[a]: Policies cannot be written|No tag.`: {
			CheckPolicymaker("a", noTag, true, false),
			CheckPolicymaker("a", noTag, true, true), CheckPolicymaker("a", noTag, false, false),
		},
		`Error: The policy already exists|has P|IMPORT`: {
			CheckPolicyName("P", "IMPORT", "", p, other),
			CheckPolicyName("P", "", "p", p, other), CheckPolicyName("P", "", "", p, nil),
		},
		`Warning: The policy exists and is adopted`: {
			CheckPolicyName("P", "", "", p, p), CheckPolicyName("P", "", "p", p, p),
		},
		`Error: RabbitMQ refuses the policy|P: bad key.`: {CheckPolicyTrial("P", "bad key"), CheckPolicyTrial("P", "")},
		`Warning: Policy "` + rmqtopology.OwnPolicyName("q") + `" belongs to a deleted queue|Queue "q"`: {
			CheckOrphanedPolicies("/", map[string]map[string]string{"q": nil}), CheckOrphanedPolicies("/", nil),
		},
	}.check(t)
}
