package loss_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"

	"github.com/aws/aws-sdk-go-v2/service/sqs"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/sqstest/fake"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/tftest"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/sqstopology"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

const otherAccount = "999999999999"

var sqsGuards = brokerGuards{
	cases: guardCases{
		"allowed-accounts": refusedAccount{
			wrong:  `{"allowed_account_ids":["` + otherAccount + `"]}`,
			right:  `{"allowed_account_ids":["` + otherAccount + `","` + fake.Account + `"]}`,
			reason: "not in allowed_account_ids",
		}.check,
		"forbidden-accounts": refusedAccount{
			wrong:  `{"forbidden_account_ids":["` + fake.Account + `"]}`,
			right:  `{"forbidden_account_ids":["` + otherAccount + `"]}`,
			reason: "in forbidden_account_ids",
		}.check,
		"account-id": refusedAccount{
			wrong:  `{"account_id":"` + otherAccount + `"}`,
			right:  `{"account_id":"` + fake.Account + `"}`,
			reason: "but account_id is " + otherAccount,
		}.check,
		"other-region":   func(s *site) { stateKeepsItsLocation(s, fake.Account, `{"region":"eu-west-1"}`) },
		"other-account":  func(s *site) { stateKeepsItsLocation(s, otherAccount, `{"account_id":null}`) },
		"policy-quotas":  sqsPolicyKeepsToItsQuotas,
		"retired-status": sqsStatusFailsForARetiredQueue,
		"retention": refusedEdit{
			before: `{"retention":"4d"}`, safe: `{"retention":"5d"}`, lossy: `{"retention":"1h"}`,
			reason: "would lose messages", override: deleteNonEmpty,
		}.check,
	},
	topicConfig: `{"dead_letter_via":"send"}`,
	deadConfig:  `{"allowed_sources":"all"}`,
	addHazard: func(s *site) string {
		const denial = `{"Statement":[{"Effect":"Deny","Principal":"*","Action":"sqs:SendMessage","Resource":"*"}]}`
		s.setSQSAttribute("Policy", denial)
		return sqstopology.HazardPolicyDenies
	},
	addDrift: func(s *site) { s.setSQSAttribute("RedrivePolicy", "") },
}

func (s *site) setSQSAttribute(key, value string) {
	s.t.Helper()
	input := &sqs.SetQueueAttributesInput{QueueUrl: &s.work.URL, Attributes: map[string]string{key: value}}
	_, err := s.driver.(*sqsDriver).client.SetQueueAttributes(s.t.Context(), input)
	testkit.Must(s.t, err)
}

// providerInAccount returns a provider block with these settings, and an STS that names the credentials' account.
func (s *site) providerInAccount(account, settings string) string {
	sts := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprintf(w, "<GetCallerIdentityResponse><GetCallerIdentityResult><Account>%s</Account>"+
			"</GetCallerIdentityResult></GetCallerIdentityResponse>", account)
	}))
	s.t.Cleanup(sts.Close)

	return s.sqsProvider(s.merge(fmt.Sprintf(`{"endpoints":%s}`, dynamicObject("sts", sts.URL)), settings))
}

// refusedAccount has settings of sqs that rule out the credentials' account, and settings that allow it.
type refusedAccount struct{ wrong, right, reason string }

func (a refusedAccount) check(s *site) {
	service := s.driver.(*sqsDriver).service
	work := s.declare("topic", loneTopicConfig)
	right := s.providerInAccount(fake.Account, a.right)
	work.providerConfig = right
	plan, err := work.planIn(work.newProvider())
	testkit.Must(s.t, err)

	work.providerConfig = s.providerInAccount(fake.Account, a.wrong)
	s.expectRefusal(work.tryPlan(), a.reason)
	s.expectRefusal(work.apply(work.newProvider(), work.config, plan), a.reason)
	if slices.Contains(service.Queues(), s.name) {
		s.t.Fatal("the refused apply has created the queue")
	}

	work.providerConfig = right
	work.mustApply()
}

// stateKeepsItsLocation moves the provider away from a queue in the state, to this account and these settings.
func stateKeepsItsLocation(s *site, account, settings string) {
	const reason = "but the provider uses region"
	work := s.create("topic", loneTopicConfig)
	work.mustPlan()

	work.providerConfig = s.providerInAccount(account, settings)
	s.expectRefusal(work.refresh(work.newProvider()), reason)
	s.expectRefusal(errorOf(work.plan(work.newProvider(), work.config).Diagnostics), reason)
	_, applyErr := work.destroy()
	s.expectRefusal(applyErr, reason)
}

// A message in flight may be a retry of any age.
func sqsRetentionNeedsADrainedQueue(s *site) {
	const shorter = `{"retention":"1h"}`
	work, _ := s.createTopic()
	s.publish("block 1")
	c := s.consume()
	s.awaitCalls(1, "block 1")
	s.expectRefusal(work.tryPlan(shorter), "would lose messages")

	c.stop()
	s.run(s.open(redeliver.HandlerFunc(slowAck)))
	work.mustApply(shorter)
}

// sqsPolicy returns the setting of a policy with so many statements, each with so many actions and principals.
func sqsPolicy(statements, actions, principals int) string {
	list := func(n int, format string) string {
		items := make([]string, n)
		for i := range items {
			items[i] = fmt.Sprintf(format, i)
		}
		return "[" + strings.Join(items, ",") + "]"
	}
	statement := fmt.Sprintf(`{"Sid":"s%%d","Effect":"Allow","Action":%s,"Principal":{"AWS":%s},"Resource":"*"}`,
		list(actions, `"sqs:Action%d"`), list(principals, `"%012d"`))
	return fmt.Sprintf(`{"policy":%q}`, `{"Statement":`+list(statements, statement)+`}`)
}

func sqsPolicyKeepsToItsQuotas(s *site) {
	work, dead := s.createTopic()
	for _, b := range []*block{work, dead} {
		s.expectRefusal(b.tryPlan(sqsPolicy(1, 8, 1)), "Statement 1 has 8 actions")
		tftest.Expect(s.t, b.mustPlan(sqsPolicy(21, 1, 1)), "21 statements")
		tftest.Expect(s.t, b.mustPlan(sqsPolicy(1, 1, 51)), "51 principals")
		tftest.Expect(s.t, b.mustPlan(sqsPolicy(20, 1, 30)), "8192 bytes")
		tftest.ExpectNot(s.t, b.mustPlan(sqsPolicy(20, 7, 2)), "quota")
	}

	work.mustApply(sqsPolicy(21, 1, 1))
	tftest.ExpectNot(s.t, work.mustPlan(), "quota")
}
