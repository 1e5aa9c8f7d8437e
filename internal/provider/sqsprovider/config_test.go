package sqsprovider_test

import (
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/hashicorp/terraform-plugin-testing/helper/resource"
	"github.com/hashicorp/terraform-plugin-testing/knownvalue"
	"github.com/hashicorp/terraform-plugin-testing/plancheck"
	"github.com/hashicorp/terraform-plugin-testing/tfjsonpath"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/tftest"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/tftest/tfsteps"
)

// TestSQSAlone: a configuration without RabbitMQ says nothing about it.
func TestSQSAlone(t *testing.T) {
	b := setupSQS(t)
	server := tftest.ForbiddenServer(t)
	c := b.commandLine(b.config(sqsOrders("")))
	c.Setenv("AWS_EC2_METADATA_SERVICE_ENDPOINT=" + server.URL)
	out := c.Apply() + c.Plan() + c.Apply("-destroy")
	tftest.ExpectNot(t, out, "RabbitMQ")
}

// TestSQSNotConfigured: what lacks is said once, and what to do.
func TestSQSNotConfigured(t *testing.T) {
	b := setupSQS(t)
	for want, config := range map[string]string{
		"No region is configured":                "provider \"redeliver\" {}\n",
		"access_key is given without secret_key": "provider \"redeliver\" {\n  sqs = { access_key = \"x\" }\n}\n",
		"is not an AWS account id":               "provider \"redeliver\" {\n  sqs = { account_id = \"1\" }\n}\n",
		"is not an AWS endpoint":                 strings.Replace(b.provider, "account_id", "#", 1),
	} {
		c := b.commandLine(config + strings.ReplaceAll(sqsOrders(""), "TOPIC", b.topic))
		c.Setenv("AWS_REGION=", "AWS_DEFAULT_REGION=", "AWS_CONFIG_FILE=/dev/null", "AWS_SHARED_CREDENTIALS_FILE=/dev/null", "AWS_PROFILE=")
		out := c.PlanFails()
		tftest.Expect(t, out, want)
		if n := strings.Count(out, "Error: "); n != 1 {
			t.Errorf("%d errors in\n%s", n, out)
		}
	}
}

// TestSQSUnknownConfiguration: a provider whose endpoint another resource makes plans, and does not replace what it has.
func TestSQSUnknownConfiguration(t *testing.T) {
	b := setupSQS(t)
	config := func(input string) string {
		return "resource \"terraform_data\" \"endpoint\" { input = " + input + " }\n" +
			strings.Replace(b.config(sqsOrders("")), `"`+b.service.Endpoint()+`"`, "terraform_data.endpoint.output", 1)
	}
	c := b.commandLine(config(`"` + b.service.Endpoint() + `"`))
	tftest.Expect(t, c.Plan(), "(known after apply)", "4 to add")
	c.Apply()
	tftest.Expect(t, c.Plan(), "No changes")
	c.Configure(config(`trimspace(" ` + b.service.Endpoint() + ` ")`))
	tftest.Expect(t, c.Plan(), "No changes")
	// The endpoint is not known while the other resource is to be replaced.
	out := c.Plan("-replace=terraform_data.endpoint")
	tftest.Expect(t, out, "1 to add, 0 to change, 1 to destroy", "Not compared with SQS")
	c.Apply("-destroy")
}

// TestSQSUnknownPolicy: a policy or a tag that another resource makes leaves the manifest known, which has neither.
func TestSQSUnknownPolicy(t *testing.T) {
	b := setupSQS(t)
	const policy = `policy = jsonencode({ Version = "2012-10-17", Statement = [{ Sid = "sns", Effect = "Allow", Principal = { Service = "sns.amazonaws.com" }, Action = "sqs:SendMessage", ` +
		`Resource = "arn:aws:sqs:us-east-1:000000000000:TOPIC", Condition = { ArnEquals = { "aws:SourceArn" = terraform_data.other.output } } }] })`
	for more, unknown := range map[string]string{policy: "attributes", `tags = { team = "shop", other = terraform_data.other.id }`: "tags_all"} {
		config := b.config("resource \"terraform_data\" \"other\" { input = \"arn:aws:sns:us-east-1:000000000000:orders\" }\n" + strings.ReplaceAll(sqsOrders(more), "TOPIC", "TOPIC-"+unknown))
		checks := []plancheck.PlanCheck{
			plancheck.ExpectKnownValue("redeliver_sqs_topic.orders", tfjsonpath.New("manifest"), knownvalue.NotNull()),
			plancheck.ExpectUnknownValue("redeliver_sqs_topic.orders", tfjsonpath.New(unknown)),
		}
		b.runSQS(resource.TestStep{Config: config, ConfigPlanChecks: resource.ConfigPlanChecks{PreApply: checks}},
			tfsteps.Unchanged(config))
	}
}

// TestSQSElsewhere: a queue that the state has in another region is not looked for here.
func TestSQSElsewhere(t *testing.T) {
	b := setupSQS(t)
	c := b.commandLine(b.config(sqsDeadLetters("delete_non_empty = true")))
	c.Apply()
	here := b.provider
	b.provider = strings.Replace(here, b.service.Region(), "eu-central-1", 1)
	c.Configure(b.config(sqsDeadLetters("delete_non_empty = true")))
	for _, out := range []string{c.PlanFails(), c.PlanFails("-refresh=false"), c.ApplyFails("-destroy", "-refresh=false")} {
		tftest.Expect(t, out, "The state has queue", b.name("-dlq"), "in region "+b.service.Region(), "eu-central-1", "redeliver.ALIAS")
	}
	b.provider = here
	c.Configure(b.config(sqsDeadLetters("delete_non_empty = true")))
	tftest.Expect(t, c.Plan(), "No changes")
	c.Apply("-destroy")
}

// TestSQSSecrets: no secret is in the state, in a log at any level, or in what is printed.
func TestSQSSecrets(t *testing.T) {
	b := setupSQS(t)
	secrets := map[string]string{"access_key": "AKIAVERYSECRETKEYID", "secret_key": "v3ry/s3cr3t", "session_token": "t0k3n-of-tomorrow"}
	config := strings.NewReplacer(`access_key = "test"`, "access_key = var.access_key\n    session_token = var.session_token", `secret_key = "test"`, "secret_key = var.secret_key").Replace(b.config(sqsDeadLetters("delete_non_empty = true")))
	c := b.commandLine("")
	for name, value := range secrets {
		config += "variable \"" + name + "\" { type = string }\n"
		c.Env = append(c.Env, "TF_VAR_"+name+"="+value)
	}
	c.Configure(config)
	log := filepath.Join(c.Dir, "log")
	c.Setenv("TF_LOG=TRACE", "TF_LOG_PATH="+log)
	out := c.Apply() + c.Plan()
	written := readFile(t, log)
	tftest.Expect(t, written, "SQS request")
	state := readFile(t, filepath.Join(c.Dir, "terraform.tfstate"))
	c.Configure(strings.Replace(config, b.service.Endpoint(), "http://127.0.0.1:1", 1))
	out += c.PlanFails()
	for name, secret := range secrets {
		for where, text := range map[string]string{"the output": out, "the log": written, "the state": state} {
			if strings.Contains(text, secret) {
				t.Errorf("%s is in %s", name, where)
			}
		}
	}
	c.Configure(config)
	c.Apply("-destroy")
}

// TestSQSErrorsTeach: a refusal of SQS says which permission is missing, of a plan and of an apply.
func TestSQSErrorsTeach(t *testing.T) {
	b := setupSQS(t)
	var mu sync.Mutex
	refused := ""
	front := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		mu.Lock()
		defer mu.Unlock()
		if _, operation, _ := strings.Cut(r.Header.Get("X-Amz-Target"), "."); operation == refused {
			w.WriteHeader(http.StatusBadRequest)
			_, _ = w.Write([]byte(`{"__type":"com.amazon.coral.service#AccessDeniedException","message":"User: arn:aws:iam::000000000000:user/x is not authorized to perform: ` + refused + `"}`))
			return
		}
		forwardTo(t, b.service.Endpoint()).ServeHTTP(w, r)
	}))
	t.Cleanup(front.Close)
	b.provider = b.blockAt(front.URL, "")
	c := b.commandLine(b.config(sqsDeadLetters("delete_non_empty = true")))
	refuse := func(operation string) {
		mu.Lock()
		defer mu.Unlock()
		refused = operation
	}
	refuse("GetQueueAttributes")
	tftest.Expect(t, c.Plan(), "The plan was not checked against SQS", "sqs:GetQueueAttributes", b.name("-dlq"))
	refuse("CreateQueue")
	tftest.Expect(t, c.ApplyFails(), "Could not create the dead-letter queue", "Cannot create queue", "AccessDeniedException", "lacks the IAM action sqs:CreateQueue", b.service.QueueARN(b.name("-dlq")))
	refuse("")
	c.Apply()
	b.set(b.name("-dlq"), map[string]string{"DelaySeconds": "5"})
	refuse("SetQueueAttributes")
	tftest.Expect(t, c.ApplyFails(), "Could not update the dead-letter queue", "Cannot set DelaySeconds of queue", "lacks the IAM action sqs:SetQueueAttributes")
	refuse("ListQueueTags")
	tftest.Expect(t, c.PlanFails(), "Cannot read the tags of queue", "lacks the IAM action sqs:ListQueueTags")
	refuse("DeleteQueue")
	tftest.Expect(t, c.ApplyFails("-destroy"), "Could not delete the dead-letter queue", "lacks the IAM action sqs:DeleteQueue")
	refuse("")
	c.Apply("-destroy")
}

// forwardTo passes requests on to a server.
func forwardTo(t *testing.T, endpoint string) http.Handler {
	t.Helper()
	target, err := url.Parse(endpoint)
	if err != nil {
		t.Error(err)
	}
	return &httputil.ReverseProxy{Rewrite: func(r *httputil.ProxyRequest) { r.SetURL(target) }}
}
