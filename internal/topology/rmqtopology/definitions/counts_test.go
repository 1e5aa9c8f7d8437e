package definitions

import (
	"strings"
	"testing"
)

func TestReadLimitsCounts(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct{ start, repeated, end, want string }{
		"empty queues": {`{"queues":[`, `{},`, `{}]}`, "more than 300,000"},
		"null queues":  {`{"queues":[`, `null,`, `{}]}`, "more than 300,000"},
		"long list":    {`{"queues":[{"name":"a","arguments":{"a":[`, `0,`, `0]}}]}`, "more than 300,000"},
		"many keys":    {`{"queues":[{"name":"a","arguments":{`, strings.Repeat(`"":0,`, 10), `"":0}}]}`, "3,000,000"},
		"long string":  {`{"queues":[],"other":["\\","\"`, `,`, `"]}`, ""},
	} {
		_, err := Read(strings.NewReader(tc.start + strings.Repeat(tc.repeated, 300_000) + tc.end))
		if (err == nil) != (tc.want == "") || err != nil && !strings.Contains(err.Error(), tc.want) {
			t.Errorf("%s: got %v, want %q", name, err, tc.want)
		}
	}
}
