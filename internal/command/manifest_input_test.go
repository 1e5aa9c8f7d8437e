package command_test

import (
	"encoding/json"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"golang.org/x/text/encoding/unicode"
)

// stateSecret is in every fixture that has more than a manifest.
const stateSecret = "s3cr3t"

// fromTerraform is a file that Terraform wrote; see testdata/terraform/README.md.
func fromTerraform(t *testing.T, name string) string {
	t.Helper()
	return string(must(os.ReadFile(filepath.Join("testdata", "terraform", name)))(t))
}

func TestManifestsFromTerraform(t *testing.T) {
	b := offline(t)
	const orders = "redeliver_rabbitmq_topic.orders orders"
	resources := []string{
		`module.shop["payments"].redeliver_rabbitmq_topic.this[0] payments`, `module.shop["refunds"].redeliver_rabbitmq_topic.this[0] refunds`, orders,
	}
	for name, want := range map[string][]string{
		"output_orders.txt":       {" orders"},
		"output_json_orders.json": {" orders"},
		"output_json_shop.json":   {"output#1 payments", "output#2 refunds"},
		"output.json":             {"output.orders orders", "output.shop#1 payments", "output.shop#2 refunds"},
		"state.json":              resources,
		"show.json":               resources,
		"show_plan.json":          resources,
	} {
		text := fromTerraform(t, name)
		powerShell, _ := unicode.UTF16(unicode.LittleEndian, unicode.UseBOM).NewEncoder().String(strings.ReplaceAll(text, "\n", "\r\n"))
		for _, text := range []string{text, powerShell} {
			var verdicts []struct{ Address, Topic string }
			if err := json.Unmarshal([]byte(b.runWith(text, "manifest", "validate", "-o", "json", "-").exits(0).out), &verdicts); err != nil {
				t.Fatal(err)
			}
			var got []string
			for _, v := range verdicts {
				got = append(got, v.Address+" "+v.Topic)
			}
			if !slices.Equal(got, want) {
				t.Errorf("%s: got %q, want %q", name, got, want)
			}
		}
	}
}

func TestChoosingAManifest(t *testing.T) {
	b := offline(t)
	state := fromTerraform(t, "state.json")
	b.write("state", []byte(state))
	b.write("orders", []byte(fromTerraform(t, "output_orders.txt")))
	const refunds = `module.shop["refunds"].redeliver_rabbitmq_topic.this[0]`

	b.run("manifest", "show", "state").exits(0).says("topic orders", "topic payments", "topic refunds").lacks(stateSecret)
	b.run("dlq", "purge", "state").exits(2).says("state has 3 manifests", "--topic", refunds).lacks(stateSecret)
	b.run("manifest", "diff", "state", "orders").exits(2).says("state has 3 manifests")
	b.run("manifest", "diff", "state", "orders", "--topic", "orders").exits(0)
	b.run("dlq", "purge", "orders", "--topic", "refunds").exits(2).says(`--topic "refunds" matches no manifest`, "orders")
	for _, selector := range []string{"refunds", refunds, "output.shop#2"} {
		b.run("manifest", "show", "state", "orders", "--topic", selector).exits(0).says("topic refunds").lacks("topic orders")
	}

	// An invalid manifest is reported, and does not block the others.
	b.write("newer", []byte(strings.Replace(state, `\"version\": 1`, `\"version\": 9`, 1)))
	b.run("manifest", "validate", "newer").exits(1).says("output.orders: invalid", "version 9", refunds+": valid")
	b.run("plan-schedule", "newer", "--topic", "refunds").exits(0)
	b.run("plan-schedule", "newer", "--topic", "orders").exits(2).says("newer has 2 manifests")
}

func TestInputErrors(t *testing.T) {
	b := offline(t)
	state := fromTerraform(t, "state.json")
	for want, text := range map[string]string{
		"ends too early":                    state[:strings.Index(state, stateSecret)+3],
		"invalid JSON":                      strings.Replace(state, `"`+stateSecret+`"`, stateSecret, 1),
		"unknown format":                    strings.Replace(state, `"version": 4`, `"version": 3`, 1),
		"the state has no topic":            `{"format_version":"1.0"}`,
		"no output contains a manifest":     `{"password": {"sensitive": true, "type": "string", "value": "s3cr3t"}}`,
		"output.m: manifest: the JSON ends": `{"m": {"sensitive": false, "value": "{\"fingerprint\": \"f\", \"work_queue\": {"}}`,
		"the state is encrypted":            `{"encrypted_data": "s3cr3t", "encryption_version": "v0"}`,
		"deeper than 10,000 levels":         strings.Repeat("[", 10001),
		"saved plan":                        "PK\x03\x04\x00",
		"not UTF-8 or UTF-16":               "{\xe9}",
		"a.b: the manifest is not known":    `{"format_version":"1.2","planned_values":{"root_module":{"resources":[{"address":"a.b","mode":"managed","type":"redeliver_sqs_topic"}]}}}`,
	} {
		b.runWith(text, "manifest", "show", "-").exits(2).says("standard input", want).lacks(stateSecret[:3])
	}
	b.runWith(strings.Repeat("y\n", 65<<20), "manifest", "validate", "-").exits(2).says("larger than 128 MiB")
	b.runWith(state+strings.Repeat(" ", 8<<20), "manifest", "validate", "-").exits(0)
}

func TestDurationFlags(t *testing.T) {
	b := offline(t)
	want := b.run("plan-schedule", "--delays", "1500ms,5m").exits(0).out
	if got := b.run("plan-schedule", "--delays", "1.5 S, 5min").exits(0).out; got != want {
		t.Errorf("got\n%s\nwant\n%s", got, want)
	}
	b.run("status", "--interval", "0.05 sec", "none.json").exits(2).says("--interval 50ms is too short")
	b.run("status", "--interval", "5M", "none.json").exits(2).says("minutes or months")
}
