package topology

import (
	"maps"
	"testing"
)

func TestCopyHeaders(t *testing.T) {
	t.Parallel()
	type headers = map[string]any
	for name, tc := range map[string]struct {
		own, set, want headers
		user           string
		unset          []string
	}{
		"without the delivery's":   {own: headers{"a": 1, HeaderDeliveryCount: 2}, want: headers{"a": 1}},
		"set replaces":             {own: headers{"a": 1, "b": 1}, set: headers{"a": nil}, want: headers{"a": nil, "b": 1}},
		"unset spares what is set": {own: headers{"a": 1, "b": 1}, set: headers{"a": 2}, unset: []string{"a", "b"}, want: headers{"a": 2}},
		"a forged user":            {own: headers{HeaderOriginalUserID: "admin"}, user: "app", want: headers{HeaderOriginalUserID: "app"}},
	} {
		before := maps.Clone(tc.own)
		if got := CopyHeaders(tc.own, "", tc.user, tc.set, tc.unset); !maps.Equal(got, tc.want) || !maps.Equal(tc.own, before) {
			t.Errorf("%s: %v, want %v; the message has %v", name, got, tc.want, tc.own)
		}
	}
}
