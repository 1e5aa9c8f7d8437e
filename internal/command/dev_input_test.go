package command

import (
	"encoding/json"
	"testing"
)

func TestIsLocal(t *testing.T) {
	t.Parallel()
	for address, want := range map[string]bool{
		"localhost": true, "LOCALHOST:1": true, "127.0.0.2:1": true, "[::1]:1": true, "[::1]": true, "0.0.0.0:1": true,
		"": false, "kafka:9092": false, "192.0.2.1:1": false, "[2001:db8::1]:1": false, "localhost.example": false,
		"127.0.0.1.example:1": false,
	} {
		if isLocal(address) != want {
			t.Errorf("isLocal(%q) is not %t", address, want)
		}
	}
}

func FuzzJSONLines(f *testing.F) {
	for _, seed := range []string{"{}\r\n\n[1]", "\xff\xfe1\x00", "1\r2", "{\n}", ""} {
		f.Add([]byte(seed))
	}
	f.Fuzz(func(t *testing.T, raw []byte) {
		bodies, err := jsonLines(raw)
		if (err == nil) != (len(bodies) > 0) {
			t.Fatalf("%d bodies: %v", len(bodies), err)
		}
		for i, body := range bodies {
			if !json.Valid(body.data) || body.line <= i {
				t.Fatalf("body %d is line %d: %q", i, body.line, body.data)
			}
		}
	})
}
