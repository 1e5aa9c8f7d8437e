package audit_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"unicode"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/audittest"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/findingtest"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology/audit"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology/definitions"
)

func read(t testing.TB, file string) definitions.Snapshot {
	t.Helper()
	all, err := definitions.Read(strings.NewReader(file))
	if err != nil {
		t.Fatal(err)
	}
	return all[0]
}

const (
	toDLQ  = " dlx= key=failures"
	quorum = " queue-type=quorum"
	strict = quorum + " dead-letter-strategy=at-least-once overflow=reject-publish"
	loop   = "queue pause message-ttl=500 dlx= key=work; queue work dlx= key=pause"

	topicDLQ = "queue work dlx=amq.topic key=dead; queue work.dlq; bind amq.topic work.dlq dead"

	fanout  = "queue a dlx=amq.fanout; queue b dlx=amq.fanout; queue a.dlq; queue b.dlq"
	delayed = "exchange in x-delayed-message x-delayed-type=topic; queue work dlx=amq.topic; bind in work a.b; queue f"
)

// Each wanted finding is "SEVERITY ID TEXT", with a part of its consequence.
var cases = map[string]struct {
	vhost, version, consumed string
	want                     []string
}{
	"a setting that classic queues lack since 4.0": {
		vhost: "queue work; queue failures; policy p ^work 0 max-in-memory-length=0" + toDLQ, version: "4.0.5",
		want: []string{"error policy-not-applied:p does not support max-in-memory-length"},
	},

	"no dead-letter exchange": {vhost: "queue work"},
	"missing exchange":        {vhost: "queue work dlx=gone", want: []string{`error dead-letter-unroutable:work exchange "gone" does not exist`}},
	"missing queue":           {vhost: "queue work" + toDLQ, want: []string{`error dead-letter-unroutable:work queue "failures", which does not exist`}},
	"at least once":           {vhost: "queue work" + toDLQ + strict, want: []string{"error dead-letter-unroutable:work are stuck"}},
	"route by policy":         {vhost: "queue work; policy p ^wo 0 dlx=amq.fanout", want: []string{"error dead-letter-unroutable:work no queue is bound"}},
	"binding to no queue":     {vhost: "queue work dlx=amq.direct key=k; bind amq.direct gone k", want: []string{`error dead-letter-unroutable:work key "k"`}},
	"one kept key is unbound": {
		vhost: "exchange in direct; queue work dlx=amq.direct; bind in work a; bind in work b; queue f; bind amq.direct f a",
		want:  []string{`error dead-letter-unroutable:work key "b"`},
	},
	"kept keys, same pattern": {vhost: "exchange in topic; queue work dlx=amq.topic; bind in work a.*; queue f; bind amq.topic f a.#"},
	"kept keys, pattern on a direct exchange": {
		vhost: "queue work dlx=amq.direct; bind amq.topic work a.*; queue f; bind amq.direct f a.*",
		want:  []string{`warning dead-letter-unroutable:work "a.<word>"`},
	},
	"kept keys, no binding": {vhost: "queue work dlx=amq.direct; bind amq.topic work #", want: []string{"error dead-letter-unroutable:work routes to no queue"}},
	"key changes on return": {
		vhost: "exchange in direct; queue work dlx=amq.direct; bind in work a; queue pause message-ttl=5 dlx= key=work; bind amq.direct pause a; queue work_error",
		want:  []string{`error dead-letter-unroutable:work key "work"`},
	},
	"alternate exchange": {vhost: "queue work dlx=amq.direct key=k; queue f; bind amq.fanout f; policy p ^amq.direct 0 alternate-exchange=amq.fanout"},
	"plugin exchange":    {vhost: "exchange x x-random; queue work dlx=x; queue f; bind x f"},

	"default limit":            {vhost: "queue work" + quorum, version: "4.0.5", want: []string{"error delivery-limit-drops:work default delivery limit of 20"}},
	"default limit, version ?": {vhost: "queue work" + quorum, want: []string{"warning delivery-limit-drops:work RabbitMQ 4's default"}},
	"no default limit on 3":    {vhost: "queue work" + quorum, version: "3.13.7"},
	"unlimited on 4":           {vhost: "queue work delivery-limit=-1" + quorum, version: "4.0.5"},
	"-1 is a limit on 3":       {vhost: "queue work delivery-limit=-1" + quorum, version: "3.13.7", want: []string{"warning delivery-limit-drops:work limit of 0"}},
	"limit by policy":          {vhost: "queue work" + quorum + "; policy p . 0 delivery-limit=1000000"},
	"limit of a DLQ":           {vhost: "queue work" + toDLQ + quorum + "; queue failures delivery-limit=3" + quorum, want: []string{"error delivery-limit-drops:failures limit of 3"}},

	"DLQ expires":            {vhost: "queue work" + toDLQ + "; queue failures message-ttl=60000", want: []string{"warning dlq-expires:failures after 1m"}},
	"DLQ expires by policy":  {vhost: "queue ordersDLQ; policy p .* 0 message-ttl=1000", want: []string{"warning dlq-expires:ordersDLQ after 1s"}},
	"DLQ expires to archive": {vhost: "queue work" + toDLQ + "; queue failures message-ttl=5 dlx= key=archive; queue archive", consumed: "failures"},
	"error queue expires":    {vhost: "queue work; queue work_error message-ttl=1000", want: []string{"warning dlq-expires:work_error after 1s"}},
	"events are transient":   {vhost: "queue payment.failed durable=false; queue parking.events durable=false"},
	"DLQ drops its head":     {vhost: "queue work" + toDLQ + "; queue failures max-length-bytes=9", want: []string{"warning dlq-overflows:failures oldest messages when it reaches its length limit of 9 bytes"}},
	"DLQ rejects":            {vhost: "queue work" + toDLQ + "; queue failures max-length=9 overflow=reject-publish", want: []string{"warning dlq-overflows:failures new dead letters"}},
	"DLQ pushes back":        {vhost: "queue work" + toDLQ + strict + "; queue failures max-length=9 overflow=reject-publish"},
	"DLQ is transient":       {vhost: "queue work" + toDLQ + "; queue failures durable=false", want: []string{"error dlq-temporary:failures node restarts"}},
	"DLQ has a monitor":      {vhost: "queue work dlx=amq.fanout; queue f; queue tap auto_delete=true; bind amq.fanout f; bind amq.fanout tap"},
	"DLQ under its own policy": {
		vhost: "queue work; queue dlq message-ttl=5; bind amq.fanout dlq; policy p .* 0 dlx=amq.fanout",
		want:  []string{`error dead-letter-cycle:dlq ("dlq" -> "dlq")`},
	},

	"work queue with a TTL":      {vhost: "queue work message-ttl=5" + toDLQ + "; queue failures", consumed: "work"},
	"retry worker":               {vhost: "queue work dlx= key=retry; queue retry message-ttl=5 dlx= key=dlq; queue dlq", consumed: "retry"},
	"hold queue is consumed":     {vhost: loop + "; queue work.failed", consumed: "pause", want: []string{"error hold-queue-consumed:pause skip the delay"}},
	"hold queue without route":   {vhost: "queue work.wait message-ttl=5", want: []string{"warning hold-queue-no-return:work.wait no dead-letter exchange"}},
	"hold queue without TTL":     {vhost: "queue work dlx= key=wait; queue wait dlx= key=work", want: []string{"warning hold-queue-no-return:wait no message TTL"}},
	"hold queue without target":  {vhost: "queue wait message-ttl=5 dlx= key=work", want: []string{"error hold-queue-no-return:wait does not exist"}},
	"hold queue routes to self":  {vhost: "queue wait message-ttl=5 dlx=", want: []string{"error hold-queue-no-return:wait itself"}},
	"hold queue expires first":   {vhost: "queue work; queue wait message-ttl=9 expires=8 dlx= key=work", want: []string{"error hold-queue-no-return:wait expires after 8ms"}},
	"hold queue expires later":   {vhost: "queue work; queue wait message-ttl=9 expires=99 dlx= key=work"},
	"hold queue keeps keys":      {vhost: "queue work; bind amq.direct work k; queue wait message-ttl=5 dlx=amq.direct; bind amq.topic wait #"},
	"hold queue gets a lost key": {vhost: "queue work dlx=amq.topic key=k; queue wait message-ttl=5 dlx=; bind amq.topic wait #", want: []string{`error hold-queue-no-return:wait queue "k"`}},

	"loop":                   {vhost: loop + "; queue other_error", want: []string{`warning retry-loop-no-exit:pause in queue "work" is retried`}},
	"loop with an exit":      {vhost: loop + "; queue work.parking-lot"},
	"loop without a delay":   {vhost: "queue work dlx=", want: []string{"warning retry-loop-no-exit:work forever"}},
	"loop with kept keys":    {vhost: "exchange back topic; queue mail dlx=amq.topic; bind amq.direct mail m; bind back mail #; queue p message-ttl=5 dlx=back; bind amq.topic p #; queue mail-error"},
	"loop with a TTL":        {vhost: loop + " message-ttl=9000; queue errors", want: []string{"error dead-letter-cycle:work expire in"}},
	"loop with a limit":      {vhost: loop + quorum + "; queue errors", want: []string{`error dead-letter-cycle:work ("work" -> "pause" -> "work")`}},
	"loop with a max length": {vhost: loop + " max-length=5; queue errors", want: []string{"error dead-letter-cycle:work overflow from"}},
	"shared hold queue": {
		vhost: "queue a dlx=amq.fanout key=a; queue b dlx=amq.fanout key=b; queue pause message-ttl=5 dlx=; bind amq.fanout pause",
		want:  []string{`warning retry-loop-no-exit:pause queue "a" and 1 more`},
	},

	"work queue drops": {
		vhost: "queue work message-ttl=5; policy p . 0 max-length=5",
		want:  []string{"warning work-queue-drops:work after 5ms and its oldest messages at its length limit of 5 messages"},
	},
	"work queue pushes back": {vhost: "queue work max-length=5 overflow=reject-publish"},
	"temporary queue drops":  {vhost: "queue replies message-ttl=5 auto_delete=true"},
	"DLQ without a source": {
		vhost: "exchange app.dlx direct; queue mail; queue mail.dlq; bind app.dlx mail.dlq mail; queue mail.events",
		want:  []string{`warning dead-letter-route-missing:mail never reach queue "mail.dlq"`},
	},
	"error queue without a source": {
		vhost: "queue a dlx=amq.direct; queue a.dlq; bind amq.direct a.dlq a; queue b; queue b.error; bind amq.direct b.error b",
		want:  []string{`warning dead-letter-route-missing:b never reach queue "b.error"`},
	},
	"DLQ that consumers publish to": {
		vhost: "queue a; queue a.dlq; queue b; queue b_error; exchange b_error fanout; bind b_error b_error",
	},
	"fanout with keys": {
		vhost: fanout + "; bind amq.fanout a.dlq a; bind amq.fanout b.dlq b",
		want:  []string{`warning dead-letter-fanout:amq.fanout of 2 queues to every bound queue, such as "a.dlq" and "b.dlq"`},
	},
	"fanout without keys": {
		vhost: fanout + "; bind amq.fanout a.dlq; bind amq.fanout b.dlq #",
		want:  []string{"warning duplicate-route:amq.fanout stored twice"},
	},
	"fanout into one queue": {vhost: fanout + "; bind amq.fanout a.dlq a; bind amq.fanout a.dlq b"},
	"missing alternate exchange": {
		vhost: "exchange a topic alternate-exchange=rest; exchange b topic; policy p ^b 0 alternate-exchange=rest",
		want:  []string{`error alternate-exchange-unroutable:rest "a" and 1 more are discarded`},
	},
	"unbound alternate exchange": {
		vhost: "exchange a topic alternate-exchange=amq.fanout",
		want:  []string{"error alternate-exchange-unroutable:amq.fanout routes to no queue"},
	},
	"delayed exchange": {vhost: delayed + "; bind amq.topic f a.b"},
	"delayed exchange, unbound key": {
		vhost: delayed + "; bind amq.topic f a.c",
		want:  []string{`error dead-letter-unroutable:work key "a.b"`},
	},

	"two DLQs with one key": {
		vhost: topicDLQ + "; queue ops.dlq; bind amq.topic ops.dlq dead",
		want:  []string{"warning duplicate-route:amq.topic stored twice"},
	},
	"parked queue with the DLQ's key": {
		vhost: topicDLQ + "; queue work.parked; bind amq.topic work.parked *",
		want:  []string{"warning duplicate-route:amq.topic stored twice"},
	},
	"DLQ with the work queue's key": {
		vhost: topicDLQ + "; bind amq.direct work new; bind amq.direct work.dlq new",
		want:  []string{"warning duplicate-route:amq.direct Consumers get one copy"},
	},
	"two hold queues with one key": {
		vhost: "queue work; queue wait.1 message-ttl=5 dlx= key=work; queue wait.2 message-ttl=9 dlx= key=work; " +
			"bind amq.direct wait.1 k; bind amq.direct wait.2 k",
		want: []string{"warning duplicate-route:amq.direct at least twice"},
	},
	"DLQ with an archive":  {vhost: topicDLQ + "; queue dlq.archive; bind amq.topic dlq.archive #"},
	"DLQ with a recorder":  {vhost: topicDLQ + "; queue everything; bind amq.topic everything #"},
	"DLQ with an alerter":  {vhost: topicDLQ + "; queue errors; bind amq.topic errors #", consumed: "errors"},
	"DLQ of a second team": {vhost: topicDLQ + "; queue b dlx=amq.topic key=b; queue b.dlq; bind amq.topic b.dlq b"},
	"events about failures": {
		vhost: "queue payment; queue payment.failed; bind amq.topic payment pay.#; " +
			"bind amq.topic payment.failed pay.failed",
	},
	"reply queue with a random name": {vhost: "queue amq.gen-Dl_7xq auto_delete=true"},

	"pattern on a direct exchange": {
		vhost: "queue a; queue b; bind amq.direct a order.*; bind amq.direct b #",
		want:  []string{`warning wildcard-on-direct:amq.direct "order.*" as a pattern`},
	},
	"pattern as a literal key": {vhost: "queue work dlx=amq.direct key=#; queue f; bind amq.direct f #"},
	"full work queue rejects retries": {
		vhost: "queue work max-length=5 overflow=reject-publish; queue wait message-ttl=5 dlx= key=work",
		want:  []string{`warning retries-overflow:work the retries from queue "wait" are lost`},
	},
	"full work queue delays retries": {
		vhost: "queue work max-length=5 overflow=reject-publish; queue wait message-ttl=5 dlx= key=work" + strict,
	},
	"work queue with a generous limit": {
		vhost: "queue work max-length=1000000 overflow=reject-publish; queue wait message-ttl=5 dlx= key=work",
	},

	"shadowed policy": {
		vhost: "queue a; queue b; queue failures; policy dlx ^[ab] 0" + toDLQ + "; policy cap . 1 expires=5",
		want:  []string{`warning policy-shadowed:dlx dead-letter-exchange on queue "a" and 1 more, because only one policy applies and policy "cap" has a higher`},
	},
	"policies tie": {
		vhost: "queue a auto_delete=true; policy p . 0 max-length=1; policy q . 0 message-ttl=1",
		want:  []string{"warning policy-shadowed:p same priority", "warning policy-shadowed:q same priority"},
	},
	"a TTL ties on a dead-letter queue": {
		vhost: "queue work" + toDLQ + "; queue failures; policy all . 0 queue-mode=lazy; policy ttl ^fail 0 message-ttl=1000",
		want:  []string{`warning policy-shadowed:ttl may or may not set message-ttl on queue "failures"`},
	},
	"tied values differ": {
		vhost: "queue a auto_delete=true; policy p . 0 max-length=1; policy q . 0 max-length=2",
		want:  []string{"warning policy-shadowed:p same priority", "warning policy-shadowed:q same priority"},
	},
	"tied policies agree": {vhost: "queue a auto_delete=true; policy p . 0 max-length=1; policy q ^a 0 max-length=1"},
	"policy overrides":    {vhost: "queue a auto_delete=true; policy p . 0 max-length=1; policy q . 1 max-length=2"},
	"policy exempts DLQ": {
		vhost: "queue a; queue failures; policy p . 0 max-length=1" + toDLQ + "; policy q ^failures 1 queue-mode=lazy",
	},
	"shadowed on an exchange": {
		vhost: "exchange in topic; policy ae ^in 0 alternate-exchange=amq.fanout; policy ha .* 1 ha-mode=all",
		want:  []string{`warning policy-shadowed:ae alternate-exchange on exchange "in"`},
	},
	"policy for another type": {
		vhost: "queue work; queue failures; policy p ^work 0 delivery-limit=5" + toDLQ,
		want:  []string{"error policy-not-applied:p does not support delivery-limit"},
	},
}

func TestRules(t *testing.T) {
	t.Parallel()
	examples := findingtest.Collect(t, "RabbitMQ: audit")
	for name, tc := range cases {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := read(t, audittest.Definitions(tc.vhost))
			s.Version = tc.version
			if at := slices.IndexFunc(s.Queues, func(q definitions.Queue) bool { return q.Name == tc.consumed }); at >= 0 {
				s.Queues[at].Consumers = new(1)
			}
			got := audit.Run(s)
			examples.Add(got...)
			if !slices.EqualFunc(got, tc.want, func(f topology.Finding, want string) bool {
				text, found := strings.CutPrefix(want, fmt.Sprintf("%s %s ", f.Severity, f.AuditID()))
				return found && strings.Contains(f.Effect, text) && f.Fix != "" && slices.Contains(audit.Rules(), f.Rule)
			}) {
				t.Errorf("got %+v, want %q", got, tc.want)
			}
		})
	}
}

// FuzzRun checks that ids are unique, so that ignoring one finding hides no other.
func FuzzRun(f *testing.F) {
	for _, tc := range cases {
		f.Add(audittest.Definitions(tc.vhost))
	}
	f.Fuzz(func(t *testing.T, file string) {
		all, _ := definitions.Read(strings.NewReader(file))
		seen := map[string]bool{}
		for _, s := range all {
			for _, finding := range audit.Run(s) {
				if seen[finding.AuditID()] ||
					strings.ContainsFunc(finding.AuditID()+finding.Effect+finding.Fix,
						func(r rune) bool { return !unicode.IsPrint(r) }) {
					t.Errorf("%q is reported twice, or is not printable", finding)
				}
				seen[finding.AuditID()] = true
			}
		}
	})
}
