package rmqplan

import (
	"errors"
	"testing"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

func TestAccess(t *testing.T) {
	t.Parallel()
	const user = `user "u"`
	disconnect := func(vhost string, connections map[string]int) Findings {
		return Access{Disconnect: Disconnect{User: "u", VHost: vhost, Change: "revokes", Connections: connections}}.Check()
	}
	open := map[string]int{"v": 1}

	rules{
		`Error: The object already exists|has user "u"|IMPORT`: {
			Access{Object: user, ImportBlock: "IMPORT", Exists: true}.Check(), Access{Object: user}.Check(),
		},
		`Error: Two resources create one object|user "u"`: {
			Access{Object: user, IsCreatedTwice: true}.Check(),
		},
		`Error: A resource needs what this plan removes|from the user resource`: {
			Access{RemovedInUse: user}.Check(),
		},
		`Error: User "u" has open connections|plan revokes`: {
			disconnect("v", open), disconnect("w", open),
		},
		`Error: User "u" has open connections|connected as "u"`: {
			disconnect("", open), disconnect("", nil),
		},
		`Warning: User "u" does not exist`: {
			Access{MissingUser: "u"}.Check(),
		},
		`Error: User "u" does not exist`: {
			Access{MissingUser: "u", Disconnect: Disconnect{User: "old"}}.Check(),
		},
		`Error: The provider would lock itself out|cannot delete it`: {
			Access{Lockout: Lockout{User: "u", ProviderUser: "u", Deletes: true}}.Check(),
			Access{Lockout: Lockout{User: "u", ProviderUser: "admin", Deletes: true}}.Check(),
			Access{Lockout: Lockout{User: "u", ProviderUser: "u"}}.Check(),
		},
	}.check(t)
}

func TestPolicyWrites(t *testing.T) {
	t.Parallel()
	p, other := &rmqtopology.Policy{Name: "p"}, &rmqtopology.Policy{Name: "p", Priority: 1}
	noTag := errors.New("no tag")
	rules{
		`Error: Two resources manage one policy|has P twice`: {PolicyFacts{ClaimedTwice: "P"}.Check(), PolicyFacts{}.Check()},
		`Error: Policies cannot be written|No tag.`:          {PolicyFacts{NoPolicymaker: noTag}.Check()},
		`Error: The policy already exists|has P|IMPORT`: {
			CheckPolicyName("P", "IMPORT", "", p, other),
			CheckPolicyName("P", "", "p", p, other), CheckPolicyName("P", "", "", p, nil),
		},
		`Warning: The policy exists and is adopted`: {
			CheckPolicyName("P", "", "", p, p), CheckPolicyName("P", "", "p", p, p),
		},
		`Error: RabbitMQ refuses the policy|P: bad key.`: {
			PolicyFacts{Access: Access{Object: "P"}, TrialRefusal: "bad key"}.Check(),
		},
		`Warning: Policy "` + rmqtopology.OwnPolicyName("q") + `" belongs to a deleted queue|Queue "q"`: {
			CheckOrphanedPolicies("/", map[string]map[string]string{"q": nil}), CheckOrphanedPolicies("/", nil),
		},
	}.check(t)
}
