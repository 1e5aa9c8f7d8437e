package rmqtopology

import (
	"encoding/json"
	"maps"
	"testing"
)

func TestRestartQueueyJob(t *testing.T) {
	t.Parallel()
	const job = `{"job_id":"m","job_type":"T",`
	for body, want := range map[string]string{
		job + `"attempt":12}`:                            job + `"attempt":1}`,
		job + `"payload":{"attempt":2}, "attempt" : 3 }`: job + `"payload":{"attempt":2}, "attempt" : 1 }`,
		job + `"payload":{"attempt":2}}`:                 "",
		job + `"attempt":"3"}`:                           "",
		job + `"attempt":3`:                              "",
		`{"job_id":"other","job_type":"T","attempt":3}`:  "",
		`{"job_id":"m","attempt":3}`:                     "",
	} {
		if got, ok := RestartQueueyJob("m", []byte(body)); string(got) != want || ok != (want != "") {
			t.Errorf("%s: got %s and %t, want %s", body, got, ok, want)
		}
	}
	if got, ok := RestartQueueyJob("", []byte(`{"job_type":"T","attempt":3}`)); ok {
		t.Errorf("a message without an id became %s", got)
	}
}

func FuzzRestartQueueyJob(f *testing.F) {
	f.Add([]byte(`{"job_id":"m","job_type":"T","payload":{"attempt":2},"attempt": 30}`))
	f.Fuzz(func(t *testing.T, body []byte) {
		made, ok := RestartQueueyJob("m", body)
		if !ok {
			return
		}
		var before, after map[string]json.RawMessage
		if json.Unmarshal(body, &before) != nil || json.Unmarshal(made, &after) != nil {
			t.Fatalf("%s became %s, which is not JSON", body, made)
		}
		before["attempt"] = after["attempt"]
		if !maps.EqualFunc(before, after, func(a, b json.RawMessage) bool { return string(a) == string(b) }) {
			t.Errorf("%s became %s", body, made)
		}
	})
}
