package rmqprovider_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/rmqtest"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/tftest"
)

// hidingHashes returns a provider block for a proxy that lists users as RabbitMQ 4.4 does: with has_password in place
// of password_hash.
func (b *bundle) hidingHashes() string {
	type user struct {
		Name        string   `json:"name"`
		Tags        []string `json:"tags"`
		Hash        string   `json:"password_hash,omitempty"`
		HasPassword bool     `json:"has_password"`
	}

	p := newProxy(b.t, b.broker, "")
	p.answer(func(w http.ResponseWriter, r *http.Request) bool {
		if r.Method != http.MethodGet || r.URL.Path != "/api/users" {
			return false
		}

		var users []user
		_, text := rmqtest.Request(b.t, b.broker, http.MethodGet, "/api/users", nil)
		if err := json.Unmarshal(text, &users); err != nil {
			b.t.Error(err)
		}
		for i, u := range users {
			users[i] = user{Name: u.Name, Tags: u.Tags, HasPassword: u.Hash != ""}
		}

		w.Header().Set("Content-Type", "application/json")
		_ = json.NewEncoder(w).Encode(users) // the provider reports a short answer
		return true
	})
	return b.throughProxy(p)
}

func TestUserEditsIfTheBrokerHidesHashes(t *testing.T) {
	b := setup(t)
	b.provider = b.hidingHashes()
	c := b.accessLine(strings.NewReplacer("password_wo ", "# password_wo ", "password_wo_v", "# password_wo_v").
		Replace(userConfig))
	c.Apply()
	b.request("PUT", servicePermissions, allowAll)

	// A user without a password needs none for new tags.
	c.Edit(`["management"]`, `["monitoring"]`)
	tftest.ExpectNot(t, c.Apply(), "Warning")
	mustEqual(t, "tags", fmt.Sprint(b.access(serviceUser).Tags), "[monitoring]")

	c.Edit("# password_wo ", "password_wo ")
	tftest.Expect(t, c.Apply(), "has_password = false -> true")
	b.mustLogIn(b.vhost, tftest.ServicePassword, true)

	c.Edit(`["monitoring"]`, `["policymaker"]`)
	tftest.Expect(t, c.Apply(), "gets the configured password")
	mustEqual(t, "tags", fmt.Sprint(b.access(serviceUser).Tags), "[policymaker]")
	b.mustLogIn(b.vhost, tftest.ServicePassword, true)

	b.request("PUT", serviceUser, map[string]string{"tags": "policymaker"}) // clears the password
	tftest.Expect(t, c.Apply(), "has_password = false -> true")
	b.mustLogIn(b.vhost, tftest.ServicePassword, true)

	c.Edit("password_wo ", "# password_wo ")
	c.Plan("-detailed-exitcode")
	c.Edit(`["policymaker"]`, `["management"]`)
	tftest.Expect(t, c.PlanFails(), "would lose its password", "set password_wo")
	b.mustLogIn(b.vhost, tftest.ServicePassword, true)
}
