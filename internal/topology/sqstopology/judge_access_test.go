package sqstopology

import (
	"fmt"
	"strings"
	"testing"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/findingtest"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

const (
	denyReceive = `"Effect":"Deny","Action":"sqs:ReceiveMessage",`
	denySend    = `"Effect":"Deny","Action":"sqs:SendMessage",`
	denyAll     = `"Effect":"Deny","Action":"sqs:*",`

	toEveryone = `"Principal":"*"`
	toAccount  = `"Principal":{"AWS":"arn:aws:iam::123456789012:root"}`
	toPeople   = `"Principal":{"AWS":"arn:aws:iam::123456789012:role/people"}`

	allowSNS     = `"Effect":"Allow","Action":"sqs:SendMessage","Principal":{"Service":"sns.amazonaws.com"}`
	allowPartner = `"Effect":"Allow","Action":"sqs:*","Principal":{"AWS":"arn:aws:iam::111122223333:role/worker"}`
)

func judgePolicy(t *testing.T, role topology.Role, statements ...string) Judgment {
	t.Helper()
	s := plain(t)
	s.DeadLetterVia = ViaSend
	policy := `{"Statement":[{` + strings.Join(statements, "},{") + `}]}`
	return Judge(subjectOf(t, s, role, Attributes{AttrPolicy: policy}))
}

func TestSoundDenialsAreNoted(t *testing.T) {
	t.Parallel()
	const ifUsed = "only if a publisher, consumer or operator uses"
	when := func(operator, key, value string) string {
		return denyAll + toEveryone + `,"Condition":{"` + operator + `":{"` + key + `":"` + value + `"}}`
	}

	for _, c := range []struct {
		note       string
		statements []string
	}{
		{ifUsed, []string{denyReceive + toPeople}},
		{ifUsed, []string{denyAll + `"Principal":{"AWS":["arn:aws:iam::123456789012:user/a","111122223333"]}`}},
		{ifUsed, []string{denyAll + `"Principal":{"AWS":"arn:aws:sts::123456789012:assumed-role/people/a"}`}},
		{ifUsed, []string{denyAll + `"Principal":{"AWS":"arn:aws:iam::111122223333:role/for-123456789012"}`}},
		{ifUsed, []string{denyAll + toPeople + `,"Condition":{"Bool":{"aws:SecureTransport":"true"}}`}},
		{ifUsed, []string{denySend + toAccount, allowSNS}},
		{ifUsed, []string{denyReceive + toAccount, allowPartner}},
		{"is not among the exceptions", []string{denyAll + `"NotPrincipal":{"AWS":"123456789012"}`}},

		{"depends on aws:securetransport", []string{when("Bool", "aws:SecureTransport", "false")}},
		{"depends on aws:principalarn", []string{when("ArnNotLike", "aws:PrincipalArn", "arn:aws:iam::*:role/app")}},
		{"depends on aws:principalarn", []string{when("ArnLike", "aws:PrincipalArn", "arn:aws:iam::*:user/*")}},
		{"depends on aws:principalorgid", []string{when("StringNotEquals", "aws:PrincipalOrgID", "o-1")}},
		{"depends on aws:sourcevpce", []string{when("StringNotEquals", "aws:SourceVpce", "vpce-1")}},
		{"depends on aws:sourceip", []string{when("NotIpAddress", "aws:SourceIp", "192.0.2.0/24")}},

		{"to everyone.", []string{`"Effect":"Deny","Action":["sqs:DeleteQueue","sqs:PurgeQueue"],` + toEveryone}},
		{"to everyone on other queues.", []string{denyAll + toEveryone + `,"Resource":"arn:aws:sqs:*:*:other"`}},
	} {
		for _, role := range []topology.Role{topology.RoleWork, topology.RoleDeadLetter, topology.RoleParked} {
			j := judgePolicy(t, role, c.statements...)
			if len(j.Hazards) > 0 || !strings.Contains(fmt.Sprint(j.Tolerated), c.note) {
				t.Errorf("%s, %s: got %q and the notes %q, want %q", role, c.statements, j.Hazards, j.Tolerated, c.note)
			}
		}
	}
}

func TestDenialsThatStopEveryoneAreHazards(t *testing.T) {
	t.Parallel()
	examples := findingtest.Collect(t, "SQS: access policies")
	const work, dead = topology.RoleWork, topology.RoleDeadLetter
	const accountAndRole = `"Principal":{"AWS":["123456789012","arn:aws:iam::123456789012:role/a"]}`

	for _, c := range []struct {
		role       topology.Role
		cause      string
		statements []string
	}{
		{work, "ReceiveMessage/everyone", []string{denyReceive + toEveryone, allowPartner}},
		{work, "SendMessage/everyone", []string{denySend + toEveryone, allowSNS}},
		{work, "ReceiveMessage/everyone", []string{denyReceive + toEveryone, denyReceive + toPeople}},
		{work, "ReceiveMessage/123456789012", []string{denyReceive + toAccount}},
		{work, "ReceiveMessage/123456789012", []string{denyReceive + toAccount, allowSNS}},
		{work, "ReceiveMessage/123456789012", []string{
			denyReceive + toAccount, `"Effect":"Allow","Action":"*",` + toPeople,
		}},
		{work, "ReceiveMessage/123456789012+arn:aws:iam::123456789012:role/a", []string{denyReceive + accountAndRole}},
		{dead, "SendMessage/123456789012", []string{denySend + toAccount}},

		// A released acknowledgement names all denied actions.
		{work, "SendMessage+ReceiveMessage+DeleteMessage+ChangeMessageVisibility/123456789012", []string{
			denyAll + toAccount, allowSNS,
		}},
	} {
		examples.Add(judgePolicy(t, c.role, c.statements...).Hazards...)
		if got := idsOf(judgePolicy(t, c.role, c.statements...).Hazards); got != HazardPolicyDenies+":"+c.cause {
			t.Errorf("%s: got %q, want %q", c.statements, got, c.cause)
		}
	}
}

func TestOneKeyHasSeveralSpellings(t *testing.T) {
	t.Parallel()
	examples := findingtest.Collect(t, "SQS: keys")
	const own, foreign = "arn:aws:kms:eu-central-1:123456789012:", "arn:aws:kms:eu-central-1:111122223333:"

	for _, c := range []struct{ named, live, want string }{
		{"alias/k", own + "alias/k", ""},
		{own + "key/1234", "1234", ""},
		{"alias/k", foreign + "alias/k", HazardOtherKey + ":" + foreign + "alias/k"},
		{"1234", "5678", HazardOtherKey + ":5678"},
	} {
		s := plain(t)
		s.DeadLetterKMSKey = c.named

		hazards := Judge(subjectOf(t, s, topology.RoleDeadLetter, Attributes{AttrKMSKey: c.live})).Hazards
		examples.Add(hazards...)
		if got := idsOf(hazards); got != c.want {
			t.Errorf("%+v: got %q", c, got)
		}
		if len(hazards) > 0 && !strings.Contains(hazards[0].Effect, "only if") {
			t.Errorf("%+v: the effect depends on IAM policies, but is %q", c, hazards[0].Effect)
		}
	}
}

func TestSmallParkedQueueMattersOnlyIfConsumersSendToIt(t *testing.T) {
	t.Parallel()
	examples := findingtest.Collect(t, "SQS: senders")
	for via, want := range map[DeadLetterVia]string{ViaRedrive: "", ViaSend: WarnSmallDeadSize + ":1024"} {
		s := plain(t)
		s.DeadLetterVia = via

		subject := subjectOf(t, s, topology.RoleParked, Attributes{AttrMaxMessageSize: "1024"})
		examples.Add(Judge(subject).Hazards...)
		if got := idsOf(Judge(subject).Hazards); got != want {
			t.Errorf("%s: got %q, want %q", via, got, want)
		}
	}
}
