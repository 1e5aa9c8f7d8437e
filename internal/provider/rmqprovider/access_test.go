package rmqprovider_test

import (
	"crypto/sha512"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/rmqtest"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/tftest"
)

const (
	vhostConfig = `
resource "redeliver_rabbitmq_vhost" "payments" {
  name        = "payments"
  description = "first"
  tags        = ["a", "b"]
}
`
	userConfig = `
variable "service_password" {
  type      = string
  ephemeral = true
}
resource "redeliver_rabbitmq_user" "service" {
  name                = "payments-service"
  tags                = ["management"]
  password_wo         = var.service_password
  password_wo_version = 1
}
`
	permissionsConfig = `
resource "redeliver_rabbitmq_dead_letter_queue" "all" {
  for_each = toset(["a.1", "b"])
  topic    = each.key
}
resource "redeliver_rabbitmq_topic" "all" {
  for_each          = redeliver_rabbitmq_dead_letter_queue.all
  name              = each.key
  dead_letter_queue = each.value.name
  retry             = { delays = ["1s"] }
  bindings          = [{ exchange = "amq.topic", routing_key = each.key }]
}
resource "redeliver_rabbitmq_user" "service" { name = "payments-service" }
resource "terraform_data" "late" { input = redeliver_rabbitmq_topic.all["b"].manifest }
resource "redeliver_rabbitmq_permissions" "service" {
  user = redeliver_rabbitmq_user.service.name
  grants = [
    { manifest = terraform_data.late.output, roles = ["consumer", "publisher"] },
    { manifest = redeliver_rabbitmq_topic.all["a.1"].manifest, roles = ["consumer"] },
  ]
}
`
)

var allowAll = map[string]string{"configure": ".*", "write": ".*", "read": ".*"}

func importing(address, id string) string {
	return fmt.Sprintf("import {\n  to = %s\n  id = %q\n}\n", address, id)
}

func TestVHostIsImportedAndRepaired(t *testing.T) {
	b := setup(t)
	c := b.accessLine(vhostConfig)
	c.Plan("-out=stale.tfplan")
	b.request("PUT", paymentsVHost, map[string]string{"description": "by hand", "default_queue_type": "quorum"})
	protects := rmqtest.HasVersion(b.broker, "4.1")
	if protects {
		b.request("POST", paymentsVHost+"/deletion/protection", struct{}{})
	}
	before := b.access(paymentsVHost)
	tftest.Expect(t, c.ApplyFails("stale.tfplan"), "RabbitMQ already has vhost", "import {")
	tftest.Expect(t, c.PlanFails(), "RabbitMQ already has vhost", "import {")
	mustEqual(t, "the description after a refusal", b.access(paymentsVHost).Description, "by hand")

	c.Write("import.tf", importing("redeliver_rabbitmq_vhost.payments", b.payments()))
	tftest.Expect(t, c.Apply(), `"by hand" -> "first"`, "1 imported, 0 added, 1 changed")
	c.Write("import.tf", "")
	after := b.access(paymentsVHost)
	mustEqual(t, "description and tags", fmt.Sprint(after.Description, after.Tags), "first[a b]")
	mustEqual(t, "the default queue type", after.DefaultQueueType, before.DefaultQueueType)
	mustEqual(t, "deletion protection", after.Protected, protects)
	c.Plan("-detailed-exitcode")
	tftest.Expect(t, c.PlanFails("-replace=redeliver_rabbitmq_vhost.payments"), "RabbitMQ already has vhost")

	if protects {
		b.request("DELETE", paymentsVHost+"/deletion/protection", nil)
	}
	b.request("DELETE", paymentsVHost, nil)
	tftest.Expect(t, c.Apply(), "1 added")
	b.mustExist(paymentsVHost)
}

func TestVHostWithQueuesIsKept(t *testing.T) {
	b := setup(t)
	const own = `
resource "redeliver_rabbitmq_dead_letter_queue" "own" {
  vhost = redeliver_rabbitmq_vhost.payments.name
  topic = "own"
}
`
	c := b.accessLine(vhostConfig + own)
	c.Apply()
	const foreign = "queues/%s-pay/foreign"
	b.request("PUT", foreign, map[string]bool{"durable": true})
	b.request("POST", "exchanges/%s-pay/amq.default/publish", json.RawMessage(
		`{"routing_key": "foreign", "properties": {}, "payload": "kept", "payload_encoding": "string"}`))
	tftest.Expect(t, c.ApplyFails("-destroy"), "This plan destroys vhost", `still has the queue "foreign"`)
	c.Edit(b.payments(), b.payments()+"-2")
	tftest.Expect(t, c.PlanFails(), "This plan replaces vhost", `"foreign"`)
	b.mustExist(foreign, "queues/%s-pay/own-dlq")

	c.Configure(b.provider)
	tftest.Expect(t, c.ApplyFails(), "Could not delete the vhost", `still has the queue "foreign"`)
	b.mustExist(foreign)
	b.request("DELETE", foreign, nil)
	c.Apply()
	b.mustBeGone(paymentsVHost)
}

func TestVHostIsKeptWhileANodeIsDown(t *testing.T) {
	b := setup(t)
	nodes := rmqtest.Cluster(t, 3, rmqtest.Options{})
	b.broker = nodes[0]
	b.provider = b.block("")
	c := b.accessLine(vhostConfig)
	c.Apply()
	if err := nodes[2].Halt(); err != nil {
		t.Fatal(err)
	}
	tftest.Expect(t, c.ApplyFails("-destroy"), "is not running on node")
	b.mustExist(paymentsVHost)
}

func TestUserPassword(t *testing.T) {
	b := setup(t)
	c := b.accessLine(userConfig)
	c.Setenv("TF_LOG_PROVIDER=trace", "TF_LOG_PATH="+filepath.Join(c.Dir, "log"))
	c.Plan("-out=saved.tfplan")
	tftest.ExpectNot(t, c.Must("show", "-json", "saved.tfplan"), tftest.ServicePassword)
	c.Apply("saved.tfplan")
	b.request("PUT", servicePermissions, allowAll)
	b.mustLogIn(b.vhost, tftest.ServicePassword, true)

	// Neither a new value nor new tags change the password.
	const second = "second-s3cret"
	c.Env = append(c.Env, "TF_VAR_service_password="+second)
	c.Edit(`["management"]`, `["monitoring"]`)
	c.Apply()
	mustEqual(t, "tags", fmt.Sprint(b.access(serviceUser).Tags), "[monitoring]")
	b.mustLogIn(b.vhost, tftest.ServicePassword, true)

	c.Edit("password_wo_version = 1", "password_wo_version = 2")
	c.Apply()
	b.mustLogIn(b.vhost, second, true)
	b.mustLogIn(b.vhost, tftest.ServicePassword, false)

	b.request("PUT", serviceUser, map[string]string{"tags": "administrator"}) // also clears the password
	tftest.Expect(t, c.Apply(), "has_password = false -> true", `- "administrator"`)
	b.mustLogIn(b.vhost, second, true)
	c.Plan("-detailed-exitcode")
	tftest.Expect(t, c.PlanFails("-replace=redeliver_rabbitmq_user.service"), "RabbitMQ already has user")

	tftest.Expect(t, c.Read("log"), "/api/users/")
	tftest.ExpectNot(t, c.Read("log")+c.Read("terraform.tfstate"), tftest.ServicePassword, second)
}

func TestUserIsImportedWithItsPassword(t *testing.T) {
	b := setup(t)
	c := b.accessLine(strings.Replace(userConfig, "password_wo_version = 1", "", 1))
	c.Plan("-out=stale.tfplan")
	const salt, password = "salt", "set by hand"
	hash := sha512.Sum512([]byte(salt + password))
	b.request("PUT", serviceUser, map[string]string{
		"tags": "", "hashing_algorithm": "rabbit_password_hashing_sha512", "password_hash": base64.StdEncoding.EncodeToString(append([]byte(salt), hash[:]...)),
	})
	b.request("PUT", servicePermissions, allowAll)
	tftest.Expect(t, c.ApplyFails("stale.tfplan"), "RabbitMQ already has user", "import {")
	tftest.Expect(t, c.PlanFails(), "RabbitMQ already has user", "import {")

	c.Write("import.tf", importing("redeliver_rabbitmq_user.service", b.service()))
	tftest.Expect(t, c.Apply(), "1 imported, 0 added, 1 changed")
	mustEqual(t, "tags", fmt.Sprint(b.access(serviceUser).Tags), "[management]")
	b.mustLogIn(b.vhost, password, true)
	c.Plan("-detailed-exitcode")
}

func TestProviderKeepsItsOwnAccess(t *testing.T) {
	b := setup(t)
	b.request("PUT", serviceUser, map[string]string{"tags": "management", "password": tftest.ServicePassword})
	b.request("PUT", servicePermissions, allowAll)
	b.provider = b.blockAt(b.broker.ManagementURL(), b.service(), tftest.ServicePassword, "")
	c := b.accessLine(userConfig)
	tftest.Expect(t, c.Plan(), "Parts of the plan were not checked")
	tftest.Expect(t, c.ApplyFails(), "is not an administrator", `give it the tag "administrator"`)

	b.request("PUT", serviceUser, map[string]string{"tags": "administrator", "password": tftest.ServicePassword})
	c.Must("import", "redeliver_rabbitmq_user.service", b.service())
	tftest.Expect(t, c.PlanFails(), "lock itself out", "cannot change its password")
	c.Edit("password_wo_version = 1", "")
	tftest.Expect(t, c.PlanFails(), "lock itself out", `needs the tag "administrator"`)
	c.Edit(`["management"]`, `["administrator", "ci"]`)
	tftest.Expect(t, c.Apply(), "1 changed")
	tftest.Expect(t, c.PlanFails("-destroy"), "lock itself out", "cannot delete it")
	c.Must("state", "rm", "redeliver_rabbitmq_user.service")
	c.Configure(b.provider + permissionsConfig)
	c.Edit("redeliver_rabbitmq_user.service.name", strconv.Quote(b.service()))
	tftest.Expect(t, c.PlanFails(), "lock itself out", "needs its permissions")
	b.mustLogIn(b.vhost, tftest.ServicePassword, true)
}

func TestPermissionsOfSeveralTopics(t *testing.T) {
	b := setup(t)
	c := b.accessLine(permissionsConfig)
	mustBeLeast := func() {
		t.Helper()
		live := b.access(servicePermissions)
		want := [3]string{`^$`, `^a\.1-retry$|^amq\.topic$|^b-retry$`, `^a\.1$|^b$`}
		mustEqual(t, "patterns", [3]string{live.Configure, live.Write, live.Read}, want)
	}
	tftest.Expect(t, c.Apply(), "read = (known after apply)")
	mustBeLeast()
	b.mustLogIn(b.vhost, "", false)

	b.request("PUT", servicePermissions, allowAll)
	tftest.Expect(t, c.Apply(), `configure = ".*" -> "^$"`, "0 added, 1 changed")
	mustBeLeast()
	b.request("DELETE", serviceUser, nil)
	tftest.Expect(t, c.Apply(), "2 added")
	mustBeLeast()

	const address = "redeliver_rabbitmq_permissions.service"
	c.Must("state", "rm", address)
	tftest.Expect(t, c.PlanFails(), "RabbitMQ already has permissions", "import {")
	c.Must("import", address, b.vhost+"/"+b.service())
	c.Apply()
	c.Plan("-detailed-exitcode")

	c.Edit("  grants = [", "  vhost = \"other\"\n  grants = [")
	tftest.Expect(t, c.PlanFails(), "Invalid grant", `but these permissions are for vhost "other"`)
	c.Edit(`vhost = "other"`, "")
	c.Apply("-destroy", "-target="+address)
	b.mustBeGone(servicePermissions)
	b.mustExist(serviceUser)
}

func TestNoGrantsMakeAReadOnlyUser(t *testing.T) {
	b := setup(t)
	c := b.accessLine(`
resource "redeliver_rabbitmq_user" "service" { name = "payments-service" }
resource "redeliver_rabbitmq_permissions" "service" {
  user   = redeliver_rabbitmq_user.service.name
  grants = []
}
`)
	c.Apply()
	live := b.access(servicePermissions)
	mustEqual(t, "patterns", [3]string{live.Configure, live.Write, live.Read}, [3]string{`^$`, `^$`, `^$`})
	c.Plan("-detailed-exitcode")

	b.request("PUT", servicePermissions, allowAll)
	tftest.Expect(t, c.Apply(), `".*" -> "^$"`, "0 added, 1 changed")
}

func TestTwoResourcesCannotCreateOneUser(t *testing.T) {
	c := setup(t).accessLine(`
resource "redeliver_rabbitmq_user" "twice" {
  count = 2
  name  = "payments-service"
}
`)
	tftest.Expect(t, c.PlanFails(), "Two resources of this plan create user")
}
