package rabbitmq

import (
	"bytes"
	"encoding/json"
	"net/http"
	"os/exec"
	"regexp"
	"strings"
	"testing"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/tftest"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/drift"
)

// handMade has the definitions of a topic that follows no convention.
const handMade = `{
  "exchanges": [{"name": "NAME_dlx", "type": "direct", "durable": true, "auto_delete": false, "arguments": {}}],
  "queues": [
    {"name": "NAME", "durable": true, "auto_delete": false,
     "arguments": {"x-dead-letter-exchange": "NAME_dlx", "x-dead-letter-routing-key": "failed"}},
    {"name": "NAME_failed", "durable": true, "auto_delete": false, "arguments": {}}
  ],
  "bindings": [
    {"source": "amq.direct", "destination": "NAME", "destination_type": "queue", "routing_key": "NAME",
     "arguments": {}},
    {"source": "NAME_dlx", "destination": "NAME_failed", "destination_type": "queue", "routing_key": "failed",
     "arguments": {}}
  ],
  "policies": [POLICIES]
}`

const earlierPolicy = `{"name": "NAME-earlier", "pattern": "^NAME_failed$", "apply-to": "queues", "priority": 0,
  "definition": {"message-ttl": 604800000}}`

var importedBlock = regexp.MustCompile(`(?ms)^(import|resource) .*?^}$`)

// imported creates the hand-made topic, and takes its configuration from import-config.
func imported(policies string) step {
	return func(t *testing.T, v *vhost, tp *topic) {
		definitions := strings.ReplaceAll(strings.Replace(handMade, "POLICIES", policies, 1), "NAME", tp.Name)
		v.request(t, http.MethodPost, "definitions", "", json.RawMessage(definitions))

		var stderr bytes.Buffer
		args := []string{"import-config", "--definitions", "-", "--vhost", v.name}
		cmd := exec.CommandContext(t.Context(), tftest.CommandBinary(t), args...)
		cmd.Stdin = strings.NewReader(definitions)
		cmd.Stderr = &stderr
		config, err := cmd.Output()
		if err != nil {
			t.Fatalf("import-config: %v\n%s", err, &stderr)
		}

		tp.Resources = strings.Join(importedBlock.FindAllString(string(config), -1), "\n")
	}
}

func importChanges() []change {
	expiring := policy{definition: table{"message-ttl": 1000}, effect: "after 1s", prove: expires}
	later := expiring.on(dead, userPolicy)
	later.Name += " after an earlier policy"
	later.Prepare = imported(earlierPolicy)
	later.Follow = nil // verify would then warn of the earlier policy, because a manifest has no acknowledgements

	changes := append(commonChanges(), later,
		expiring.on(dead, userPolicy),
		policy{definition: table{"max-length": 2}, effect: "at most 2 messages", prove: overflows}.on(dead, userPolicy),
		policy{definition: table{"expires": day}, effect: "with its messages after it is unused"}.on(work, userPolicy),
		policy{definition: table{"max-length": 8_000_000}}.on(work, operatorPolicy),
		argument{key: "x-message-ttl", value: 1000, effect: "after 1s", prove: expires, unstated: warns}.on(dead),
		managed(work, "auto-delete", "last consumer", recreate(autoDelete), nil),
		managed(work, "quorum", "quorum queue", recreate(set(table{"x-queue-type": "quorum"})), nil),
		managed(dead, "binding deleted", "do not reach", removeRoute, stores(0)),
		managed(dead, "exchange deleted", "are lost", removeExchange, refusesPublishes),
	)

	for i := range changes {
		c := &changes[i]
		c.Name = "imported: " + c.Name
		if c.Prepare == nil {
			c.Prepare = imported("")
		}
		if c.Kind == drift.KindHazard {
			c.Verify = warns // a new finding changes no exit code
		}
	}
	return changes
}
