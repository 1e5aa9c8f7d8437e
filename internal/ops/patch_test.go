package ops

import (
	"fmt"
	"testing"

	"github.com/redeliver/terraform-provider-redeliver/internal/ops/mergepatch"
)

func TestPatchReachesThePayload(t *testing.T) {
	t.Parallel()
	sns := func(b []byte) []byte {
		return fmt.Appendf(nil, `{"Type": "Notification", "TopicArn":"t","Message": %q}`, b)
	}
	text := (&Decoded{Encoding: "gzip+base64"}).encode
	for name, wrap := range map[string]func([]byte) []byte{
		"gzip": (&Decoded{Encoding: "gzip"}).encode, "base64": text, "SNS": sns,
		"gzip in SNS": func(b []byte) []byte { return sns(text(b)) },
		"registry":    func(b []byte) []byte { return append([]byte{0, 0, 0, 0, 7}, b...) },
	} {
		p := mergepatch.SetText("c", "EUR")
		got, changes, err := patchBody(p, wrap([]byte(`{"n": 1.0, "c":"EURO"}`)))
		if string(got) != string(wrap([]byte(`{"n": 1.0, "c":"EUR"}`))) || len(changes) != 1 || err != nil {
			t.Errorf("%s: %q, %v, %v", name, got, changes, err)
		}
		if _, _, err := patchBody(p, wrap([]byte("text"))); err == nil {
			t.Errorf("%s: text was patched", name)
		}
	}
}
