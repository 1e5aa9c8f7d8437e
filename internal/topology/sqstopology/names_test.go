package sqstopology

import (
	"strings"
	"testing"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/topologytest"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

func TestSQSNames(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		id                 Identity
		work, dead, parked string
	}{
		"standard":      {Identity{Topic: "orders"}, "orders", "orders-dlq", "orders-parked"},
		"fifo":          {Identity{Topic: "orders", FIFO: true}, "orders.fifo", "orders-dlq.fifo", "orders-parked.fifo"},
		"shove":         {Identity{Topic: "orders", Convention: topology.Shove}, "orders", "orders-dlq", ""},
		"shove, group":  {Identity{Topic: "orders", Convention: topology.Shove, ConsumerGroup: "eu", FIFO: true}, "orders.fifo", "orders-eu-dlq.fifo", ""},
		"longest":       {Identity{Topic: strings.Repeat("x", 73)}, strings.Repeat("x", 73), strings.Repeat("x", 73) + "-dlq", strings.Repeat("x", 73) + "-parked"},
		"every charset": {Identity{Topic: "aZ09_-"}, "aZ09_-", "aZ09_--dlq", "aZ09_--parked"},
	} {
		if err := tc.id.Validate(topology.RoleWork); err != nil {
			t.Errorf("%s: %v", name, err)
		}
		if work, dead, parked := tc.id.WorkQueueName(), tc.id.DeadLetterQueueName(), tc.id.ParkedQueueName(); work != tc.work || dead != tc.dead || parked != tc.parked {
			t.Errorf("%s: %q, %q, %q", name, work, dead, parked)
		}
	}
}

func TestSQSNamesRefused(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		id         Identity
		role       topology.Role
		essentials []string
	}{
		"empty":            {Identity{}, topology.RoleWork, []string{"topic", "empty"}},
		"suffix":           {Identity{Topic: "orders.fifo"}, topology.RoleWork, []string{`"orders.fifo"`, "fifo = true", `call the topic "orders"`}},
		"dot":              {Identity{Topic: "shop.orders"}, topology.RoleWork, []string{`"shop.orders"`, `a "."`, "replace it"}},
		"not ASCII":        {Identity{Topic: "bestellung-ü"}, topology.RoleWork, []string{`a "ü"`}},
		"acemq":            {Identity{Topic: "orders", Convention: topology.AceMQ}, topology.RoleWork, []string{`"acemq"`, `"orders.dlq"`, "cannot contain dots", `"redeliver", "shove"`}},
		"rabbitkit":        {Identity{Topic: "orders", Convention: topology.RabbitKit}, topology.RoleWork, []string{`"rabbitkit"`, `"redeliver", "shove"`}},
		"queuey":           {Identity{Topic: "orders", Convention: topology.Queuey}, topology.RoleWork, []string{`"queuey"`, `"orders.dead"`}},
		"unknown":          {Identity{Topic: "orders", Convention: "nope"}, topology.RoleWork, []string{`"nope" is not known`}},
		"derived":          {Identity{Topic: "orders-dlq"}, topology.RoleWork, []string{`"-dlq"`, `"orders"`}},
		"derived, fifo":    {Identity{Topic: "orders-parked", FIFO: true}, topology.RoleWork, []string{`"-parked"`}},
		"migrating":        {Identity{Topic: "orders-migrating"}, topology.RoleWork, []string{`"-migrating"`}},
		"hold":             {Identity{Topic: "orders-hold-5s", Convention: topology.Shove}, topology.RoleWork, []string{`"-hold-5s"`}},
		"no groups":        {Identity{Topic: "orders", ConsumerGroup: "eu"}, topology.RoleWork, []string{"has no consumer groups"}},
		"group":            {Identity{Topic: "orders", Convention: topology.Shove, ConsumerGroup: "e.u"}, topology.RoleWork, []string{"consumer group", `a "."`}},
		"group, derived":   {Identity{Topic: "orders", Convention: topology.Shove, ConsumerGroup: "dlq"}, topology.RoleWork, []string{`consumer group "dlq"`}},
		"no parked":        {Identity{Topic: "orders", Convention: topology.Shove}, topology.RoleParked, []string{"parked queue", "shove"}},
		"too long":         {Identity{Topic: strings.Repeat("x", 74)}, topology.RoleWork, []string{"-parked", "81 characters", "allows 80", "by 1"}},
		"too long, suffix": {Identity{Topic: strings.Repeat("x", 69), FIFO: true}, topology.RoleWork, []string{"-parked.fifo", "81 characters", "by 1"}},
		"account":          {Identity{Topic: "orders", Account: "123"}, topology.RoleWork, []string{`"123"`, "12 digits"}},
		"region":           {Identity{Topic: "orders", Region: "EU Central"}, topology.RoleWork, []string{`"EU Central"`}},
		"partition":        {Identity{Topic: "orders", Partition: "a:b"}, topology.RoleWork, []string{`"a:b"`}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			topologytest.ExpectError(t, tc.id.Validate(tc.role), tc.essentials...)
		})
	}
}

func TestSQSTopicOf(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		convention   topology.Convention
		group, queue string
		topic        string
		role         topology.Role
		fifo, ok     bool
	}{
		"work":              {topology.Redeliver, "", "orders", "orders", topology.RoleWork, false, true},
		"work, fifo":        {topology.Redeliver, "", "orders.fifo", "orders", topology.RoleWork, true, true},
		"dead":              {topology.Redeliver, "", "orders-dlq", "orders", topology.RoleDeadLetter, false, true},
		"dead, fifo":        {topology.Redeliver, "", "orders-dlq.fifo", "orders", topology.RoleDeadLetter, true, true},
		"parked":            {"", "", "orders-parked", "orders", topology.RoleParked, false, true},
		"shove, group":      {topology.Shove, "eu", "orders-eu-dlq", "orders", topology.RoleDeadLetter, false, true},
		"shove, no group":   {topology.Shove, "", "orders-eu-dlq", "orders-eu", topology.RoleDeadLetter, false, true},
		"shove parks not":   {topology.Shove, "", "orders-parked", "orders-parked", topology.RoleWork, false, true},
		"no queue on SQS":   {topology.Redeliver, "", "orders-hold-5s", "", "", false, false},
		"no name":           {topology.Redeliver, "", "a.b", "", "", false, false},
		"another's group":   {topology.Shove, "eu", "orders-us-dlq", "", "", false, false},
		"no suffix in it":   {topology.Redeliver, "", "orders.fifo-dlq", "", "", false, false},
		"nothing":           {topology.Redeliver, "", "", "", "", false, false},
		"dots in it, acemq": {topology.AceMQ, "", "orders.dlq", "", "", false, false},
	} {
		topic, role, fifo, ok := TopicOf(tc.convention, tc.group, tc.queue)
		if topic != tc.topic || role != tc.role || fifo != tc.fifo || ok != tc.ok {
			t.Errorf("%s: %q, %q, %t, %t", name, topic, role, fifo, ok)
		}
	}
}

func TestSQSForeignFailureQueue(t *testing.T) {
	t.Parallel()
	id := Identity{Topic: "orders", FIFO: true}
	for name, want := range map[string]string{"orders-dlq.fifo": "", "invoices-dlq.fifo": "invoices", "failures.fifo": "", "": ""} {
		if got := id.ForeignFailureQueue(name); got != want {
			t.Errorf("%q looks like that of %q, want %q", name, got, want)
		}
	}
}

func TestSQSARNsAndURLs(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		id       Identity
		endpoint string
		arn, url string
	}{
		"aws":       {id: here, arn: "arn:aws:sqs:eu-central-1:123456789012:orders", url: "https://sqs.eu-central-1.amazonaws.com/123456789012/orders"},
		"china":     {id: Identity{Region: "cn-north-1", Account: "123456789012"}, arn: "arn:aws-cn:sqs:cn-north-1:123456789012:orders", url: "https://sqs.cn-north-1.amazonaws.com.cn/123456789012/orders"},
		"gov":       {id: Identity{Region: "us-gov-west-1", Account: "123456789012"}, arn: "arn:aws-us-gov:sqs:us-gov-west-1:123456789012:orders", url: "https://sqs.us-gov-west-1.amazonaws.com/123456789012/orders"},
		"iso":       {id: Identity{Region: "us-isob-east-1", Account: "123456789012"}, arn: "arn:aws-iso-b:sqs:us-isob-east-1:123456789012:orders", url: "https://sqs.us-isob-east-1.sc2s.sgov.gov/123456789012/orders"},
		"named":     {id: Identity{Region: "local", Account: "123456789012", Partition: "aws-cn"}, arn: "arn:aws-cn:sqs:local:123456789012:orders", url: "https://sqs.local.amazonaws.com.cn/123456789012/orders"},
		"of nobody": {id: Identity{Region: "local", Account: "123456789012", Partition: "aws-x"}, arn: "arn:aws-x:sqs:local:123456789012:orders", url: "https://sqs.local.amazonaws.com/123456789012/orders"},
		"endpoint":  {id: here, endpoint: "http://127.0.0.1:15432/", arn: "arn:aws:sqs:eu-central-1:123456789012:orders", url: "http://127.0.0.1:15432/123456789012/orders"},
		"no region": {id: Identity{Account: "123456789012"}, endpoint: "http://127.0.0.1"},
		"nobody's":  {id: Identity{Region: "eu-central-1"}, endpoint: "http://127.0.0.1"},
	} {
		if arn, url := tc.id.ARN("orders"), tc.id.URL("orders", tc.endpoint); arn != tc.arn || url != tc.url {
			t.Errorf("%s: %s, %s", name, arn, url)
		}
		if tc.arn == "" {
			continue
		}
		where, queue, err := ParseARN(tc.arn)
		if err != nil || queue != "orders" || where.ARN(queue) != tc.arn || where.Region != tc.id.Region || where.Account != tc.id.Account || where.FIFO {
			t.Errorf("%s is read as %+v, %q, %v", tc.arn, where, queue, err)
		}
	}
	if where, _, err := ParseARN("arn:aws:sqs:eu-central-1:123456789012:orders.fifo"); err != nil || !where.FIFO {
		t.Errorf("a FIFO queue's ARN is read as %+v, %v", where, err)
	}
	for _, text := range []string{
		"", "orders", "arn:aws:sns:eu-central-1:123456789012:orders", "arn:aws:sqs:eu-central-1:123456789012:a:b", "arn:aws:sqs::123456789012:orders",
		"arn:aws:sqs:eu-central-1::orders", "arn::sqs:eu-central-1:123456789012:orders", "arn:aws:sqs:eu-central-1:1:orders", "arn:aws:sqs:eu-central-1:123456789012:a.b",
		"arn:aws:sqs:eu-central-1:123456789012:", "arn:aws:sqs:eu-central-1:123456789012:" + strings.Repeat("x", 81),
	} {
		if where, queue, err := ParseARN(text); err == nil {
			t.Errorf("%q is read as %+v, %q", text, where, queue)
		}
	}
}

func TestSQSConventions(t *testing.T) {
	t.Parallel()
	if got := topology.QuotedList(Conventions()); got != `"redeliver", "shove"` {
		t.Errorf("conventions %s", got)
	}
}
