package command

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestFindManifestsSkipsOtherResources(t *testing.T) {
	t.Parallel()
	found, err := findManifests([]byte(`{"version": 4, "terraform_version": "1.11.4", "resources": [
		{"mode": "managed", "type": "kubernetes_manifest", "name": "a", "instances": [{"attributes": {"manifest": {"kind": "Secret"}}}]},
		{"mode": "managed", "type": "aws_sns_topic", "name": "b", "instances": [{"attributes": {"manifest": "other"}}]},
		{"mode": "managed", "type": "redeliver_sqs_topic", "name": "c", "instances": [
			{"index_key": "a\u0026b", "deposed": "00000001", "attributes": {"manifest": "old"}},
			{"index_key": "a\u0026b", "attributes": {"manifest": "new"}}]}],
		"outputs": {
			"template": {"value": "{\"work_queue\": ${name}}"},
			"other": {"value": {"fingerprint": "f", "work_queue": "orders"}},
			"decoded": {"value": [1, {"fingerprint":"f","work_queue":{"n":9007199254740993}}]}}}`))
	var got []string
	for _, s := range found {
		got = append(got, s.address+" "+string(s.text))
	}
	const want = `redeliver_sqs_topic.c["a&b"] new, output.decoded {"fingerprint":"f","work_queue":{"n":9007199254740993}}`
	if err != nil || strings.Join(got, ", ") != want {
		t.Errorf("got %q, %v", got, err)
	}
}

// Any input gives manifests or an error, and a manifest that decodes is found again in its own encoding.
func FuzzFindManifests(f *testing.F) {
	files, _ := filepath.Glob(filepath.Join("testdata", "terraform", "*"))
	for _, name := range files {
		text, err := os.ReadFile(name)
		if err != nil {
			f.Fatal(err)
		}
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text []byte) {
		found, err := findManifests(text)
		if (err == nil) == (len(found) == 0) {
			t.Fatalf("%d manifests, and error %v", len(found), err)
		}
		for _, s := range found {
			if m, err := s.decode(); err == nil {
				if again, err := findManifests(m.Encode()); err != nil || len(again) != 1 || !again[0].matches(m.Topic) {
					t.Fatalf("topic %q is not found in its own manifest: %v", m.Topic, err)
				}
			}
		}
	})
}
