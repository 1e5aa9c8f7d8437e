package command_test

import (
	"encoding/json"
	"fmt"
	"maps"
	"reflect"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/service/sqs"
	"github.com/aws/aws-sdk-go-v2/service/sqs/types"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/sqstest"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/testtier"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/sqstopology"
)

// makeEstate adds queues as the console, CloudFormation, Serverless and the AWS provider make them. It returns their names,
// which all start with the topic's.
func (b *onSQS) makeEstate() (names []string) {
	type attrs = sqstopology.Attributes
	arn := func(name string) string { return b.spec.ARN(b.spec.Topic + name) }
	put := func(name string, parts ...attrs) {
		all := attrs{}
		if strings.HasSuffix(name, ".fifo") {
			all["FifoQueue"] = "true"
		}
		for _, part := range parts {
			maps.Copy(all, part)
		}
		b.makeQueue(b.spec.Topic+name, all)
		if all["VisibilityTimeout"] == "0" { // which the emulator ignores on create
			b.set(b.service.QueueURL(b.spec.Topic+name), attrs{"VisibilityTimeout": "0"})
		}
		names = append(names, b.spec.Topic+name)
	}
	to := func(name string, count int) attrs {
		return attrs{"RedrivePolicy": fmt.Sprintf(`{"deadLetterTargetArn":%q,"maxReceiveCount":%d}`, arn(name), count)}
	}
	allow := func(permission string) attrs {
		return attrs{"RedriveAllowPolicy": fmt.Sprintf(`{"redrivePermission":%q}`, permission)}
	}
	only := func(one, other string) attrs {
		return attrs{"RedriveAllowPolicy": fmt.Sprintf(`{"redrivePermission":"byQueue","sourceQueueArns":[%q,%q]}`, arn(one), arn(other))}
	}
	keep := func(seconds int) attrs { return attrs{"MessageRetentionPeriod": fmt.Sprint(seconds)} }
	console := attrs{"Policy": `{"Version":"2012-10-17","Id":"__default_policy_ID","Statement":[{"Sid":"__owner_statement","Effect":"Allow",` +
		`"Principal":{"AWS":"arn:aws:iam::000000000000:root"},"Action":"SQS:*","Resource":"*"}]}`}
	sns := attrs{"Policy": `{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Principal":{"Service":"sns.amazonaws.com"},"Action":"sqs:SendMessage","Resource":"*",` +
		`"Condition":{"Bool":{"aws:SecureTransport":true},"ArnEquals":{"aws:SourceArn":"arn:aws:sns:us-east-1:000000000000:events"}}}]}`}

	put("-console-dlq", console)
	put("-console", console, to("-console-dlq", 10))
	put("Stack-FailedC1D2-9XKQ", keep(1209600), attrs{"KmsMasterKeyId": "alias/failed", "KmsDataKeyReusePeriodSeconds": "600"})
	put("Stack-JobsA1B2-7HZP", sns, to("Stack-FailedC1D2-9XKQ", 3), attrs{"VisibilityTimeout": "900", "KmsMasterKeyId": "alias/aws/sqs"})
	put("-dev-mail_deadletter", allow("allowAll"), attrs{"MaximumMessageSize": "2048"})
	put("-dev-mail", to("-dev-mail_deadletter", 1), attrs{"DelaySeconds": "90", "ReceiveMessageWaitTimeSeconds": "10", "MaximumMessageSize": "262144"})
	put("-errors", keep(86400))
	put("-ship", to("-errors", 5), keep(1209600))
	put("-bill", to("-errors", 1000), attrs{"VisibilityTimeout": "43200"})
	put("-ship-retry", to("-errors", 2), attrs{"VisibilityTimeout": "0"})
	put("-listed", only("-left", "-right"))
	put("-left", to("-listed", 4), allow("denyAll"))
	put("-right", to("-listed", 4), allow("allowAll"))
	put("-graveyard")
	put("-second-dlq", to("-graveyard", 2), only("-first", "-gone"))
	put("-first", to("-second-dlq", 2))
	put("-ping")
	put("-pong", to("-ping", 3))
	b.set(b.service.QueueURL(b.spec.Topic+"-ping"), to("-pong", 3))
	put("-last.fifo", keep(3600))
	put("-again.fifo", to("-last.fifo", 1000), attrs{"VisibilityTimeout": "3600"})
	put("-pay.fifo", to("-again.fifo", 5), attrs{"ContentBasedDeduplication": "true", "DeduplicationScope": "messageGroup", "FifoThroughputLimit": "perMessageGroupId"})
	put("-plain")
	put("-plain.fifo")
	put("-old", attrs{"SqsManagedSseEnabled": "false"})
	put("-fleeting", keep(60), attrs{"DelaySeconds": "900"})
	put("-lambda-DLQ", allow("denyAll"), attrs{"VisibilityTimeout": "0"})
	put("-x-migrating")
	put("-" + strings.Repeat("n", sqstopology.MaxNameLength-len(b.spec.Topic)-1))
	b.tag(b.service.QueueURL(b.spec.Topic+"-plain"), map[string]string{"owners": "a, b (${team})", "STAGE": "dev"})
	return names
}

// TestImportConfigSQSOfAnEstate adopts queues that follow no convention: Terraform imports all of them and changes none, and every
// manifest verifies.
func TestImportConfigSQSOfAnEstate(t *testing.T) {
	b := setupSQS(t, sqstest.Local(t))
	names := b.makeEstate()
	total := len(names) + 3 // with the topic that follows the convention
	r := b.found().exits(0).says(fmt.Sprintf("%d of %[1]d queues", total), `"%s.fifo"`, `"alias/failed"`).says(`"0s"`).lacks("is skipped")
	if n := strings.Count(r.out, `"redeliver"`); n != 3 {
		t.Errorf("%d queues keep the redeliver convention, want 3:\n%s", n, r.out)
	}
	r.out = acceptLoss(r.out)
	b.imports(total, r.out)
	t.Run("applied", func(t *testing.T) {
		testtier.Full(t) // it repeats TestImportConfigSQS at scale
		b.t = t
		live := func() (all []sqstopology.Attributes) {
			for _, name := range names {
				url := b.service.QueueURL(name)
				in := &sqs.GetQueueAttributesInput{QueueUrl: &url, AttributeNames: []types.QueueAttributeName{types.QueueAttributeNameAll}}
				all = append(all, must(b.client.GetQueueAttributes(t.Context(), in))(t).Attributes)
			}
			return all
		}
		before := live()
		b.terraform(b.providerBlock(), r.out, "apply", "-auto-approve", "-input=false")
		b.terraform(b.providerBlock(), r.out, "plan", "-detailed-exitcode", "-input=false")
		if after := live(); !reflect.DeepEqual(before, after) {
			t.Errorf("the queues changed from %v to %v", before, after)
		}
		var state struct {
			Resources []struct {
				Type, Name string
				Instances  []struct{ Attributes struct{ Manifest string } }
			}
		}
		if err := json.Unmarshal([]byte(b.terraform(b.providerBlock(), r.out, "state", "pull")), &state); err != nil {
			t.Fatal(err)
		}
		topics := 0
		for _, resource := range state.Resources {
			if resource.Type == "redeliver_sqs_topic" {
				topics++
				file := "m" + strings.TrimPrefix(resource.Name, b.spec.Topic) + ".json"
				b.write(file, []byte(resource.Instances[0].Attributes.Manifest))
				b.run("verify", file).exits(0)
			}
		}
		if topics != 21 {
			t.Errorf("%d manifests were verified, want 21", topics)
		}
		b.run("verify", "m-ship.json").exits(0).says("keeps messages for 1d", "silently deleted on arrival")
		b.run("graph", "m-first.json").exits(0).says("-second-dlq")
		b.run("permissions", "mStack-JobsA1B2-7HZP.json", "--role", "operator").exits(0).says("alias/failed")
	})
}

// TestSharedCustomDeadLetterQueue replays only a topic's own dead letters, although the other topic's name looks derived from it.
func TestSharedCustomDeadLetterQueue(t *testing.T) {
	b := setupSQS(t, sqstest.Faux(t))
	spec := b.spec
	spec.Convention = topology.Custom
	b.write("custom.json", must(spec.Manifest())(t).Encode())
	b.putOne(b.m.DeadLetter.URL, "own", map[string]string{topology.HeaderFailedIn: spec.Topic})
	b.putOne(b.m.DeadLetter.URL, "other", map[string]string{topology.HeaderFailedIn: spec.Topic + "-retry"})
	b.run("dlq", "replay", "custom.json", "--limit", "2").exits(0).says("1 replayed")
	if work, dead := b.taken(b.m.WorkQueue.URL), b.taken(b.m.DeadLetter.URL); fmt.Sprint(work, dead) != "[own] [other]" {
		t.Errorf("the work queue has %q and the dead-letter queue %q", work, dead)
	}
}
