package sqstopology

import (
	"bytes"
	"encoding/json"
	"path/filepath"
	"testing"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/topologytest"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// contract is a golden file of testdata/contract/sqs: everything that one topic on SQS computes.
type contract struct {
	WorkQueue   string                                  `json:"work_queue"`
	Attributes  map[string]Attributes                   `json:"attributes"`
	IAMPolicies map[topology.AccessRole]json.RawMessage `json:"iam_policies"`
	Manifest    json.RawMessage                         `json:"manifest"`
}

func TestSQSContract(t *testing.T) {
	t.Parallel()
	for _, tc := range goldens(t) {
		t.Run(tc.name, func(t *testing.T) {
			t.Parallel()
			m := manifestOf(t, tc.spec)
			if back, err := own.Decode(m.Encode()); err != nil || !bytes.Equal(back.Encode(), m.Encode()) {
				t.Errorf("the manifest does not read back as it was written: %v", err)
			}
			work, err := tc.spec.Attributes()
			if err != nil {
				t.Fatal(err)
			}
			file := contract{
				WorkQueue: tc.spec.WorkQueueName(), Attributes: map[string]Attributes{tc.spec.WorkQueueName(): work},
				IAMPolicies: map[topology.AccessRole]json.RawMessage{}, Manifest: m.Encode(),
			}
			for _, end := range tc.ends {
				attributes, err := end.Attributes()
				if err != nil {
					t.Fatal(err)
				}
				file.Attributes[end.QueueName()] = attributes
			}
			for _, role := range topology.AccessRoles() {
				document, _, err := IAMPolicy(m, role)
				if err != nil {
					t.Fatal(err)
				}
				file.IAMPolicies[role] = json.RawMessage(document)
			}
			var text bytes.Buffer
			enc := json.NewEncoder(&text)
			enc.SetEscapeHTML(false)
			enc.SetIndent("", "  ")
			if err := enc.Encode(file); err != nil {
				t.Fatal(err)
			}
			topologytest.Golden(t, filepath.Join("..", "testdata", "contract", "sqs", tc.name+".json"), text.Bytes())
			picture := own.Draw(m).Mermaid()
			topologytest.Golden(t, filepath.Join("..", "testdata", "graph", "sqs_"+tc.name+".mmd"), []byte(picture))
			topologytest.CheckMermaid(t, picture)
		})
	}
}
