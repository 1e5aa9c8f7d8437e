package definitions

import (
	"bytes"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"

	"golang.org/x/text/encoding/unicode"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology/routes"
)

const secret = "s3cr3t"

const export = `{
 "rabbit_version": "4.0.5",
 "users": [{"name": "s3cr3t", "password_hash": "s3cr3t"}],
 "vhosts": [{"name": "shop", "metadata": {"default_queue_type": "quorum"}}, {"name": "/", "default_queue_type": "undefined"}],
 "parameters": [
  {"vhost": "shop", "component": "shovel", "name": "s", "value": {"src-uri": "amqp://u:s3cr3t@host", "pattern": 1}},
  {"vhost": "shop", "component": "operator_policy", "name": "cap", "value": {"pattern": "^(?!amq)", "definition": [["max-length", 9]]}}
 ],
 "policies": [{"vhost": "shop", "name": "dlx", "pattern": "^orders$", "priority": "2", "definition": {"dead-letter-exchange": "amq.fanout"}}],
 "queues": [
  {"vhost": "shop", "name": "orders", "arguments": {"x-message-ttl": "60000", "x-max-length": 1e3}},
  {"vhost": "shop", "name": "orders", "arguments": {}},
  {"vhost": "shop", "name": "dead-é", "type": "rabbit_classic_queue", "arguments": []},
  {"vhost": "shop", "name": "temp", "durable": "False", "arguments": null},
  {"vhost": "/", "name": "plain", "unknown": [1]}
 ],
 "exchanges": [{"vhost": "shop", "name": "in", "type": "topic"}],
 "bindings": [
  {"vhost": "shop", "source": "amq.fanout", "destination": "dead-é"},
  {"vhost": "shop", "source": "amq.fanout", "destination": "dead-é", "destination_type": "queue"},
  {"vhost": "shop", "source": "amq.fanout", "destination": "gone"},
  {"vhost": "shop", "source": "in", "destination": "amq.fanout", "routing_key": 7},
  {"vhost": "shop", "source": "", "destination": "orders", "routing_key": "orders"}
 ]
}`

func read(t *testing.T, text string) []Snapshot {
	t.Helper()
	got, err := Read(strings.NewReader(text))
	if err != nil {
		t.Fatal(err)
	}
	return got
}

func TestRead(t *testing.T) {
	t.Parallel()
	all := read(t, export)
	var got []string
	for _, s := range all {
		for _, q := range s.Queues {
			got = append(got, fmt.Sprintf("%s %s %s %s %t %v", s.Version, s.VHost, q.Name, q.Type, q.Durable, q.Arguments.Canonical()))
		}
		for _, p := range s.Policies {
			matches, _ := p.MatchesName("orders")
			got = append(got, fmt.Sprint(p, p.Priority, p.Definition, matches))
		}
		got = append(got, fmt.Sprint(s.Bindings, s.Dangling))
	}
	want := []string{
		"4.0.5 / plain classic true map[]",
		"[] []",
		"4.0.5 shop dead-é classic true map[]",
		"4.0.5 shop orders quorum true map[x-max-length:1000 x-message-ttl:60000]",
		"4.0.5 shop temp classic false map[]",
		`policy "dlx" 2 map[dead-letter-exchange:amq.fanout] true`,
		`operator policy "cap" 0 map[max-length:9] true`,
		"[{amq.fanout dead-é queue  map[]} {in amq.fanout exchange 7 map[]}] [{amq.fanout gone queue  map[]}]",
	}
	if !slices.Equal(got, want) {
		t.Errorf("got\n%s\nwant\n%s", strings.Join(got, "\n"), strings.Join(want, "\n"))
	}
	if reached := all[1].Routes().Publish("in", routes.Message{Key: "7"}); !slices.Equal(reached.Certain, []string{"dead-é"}) {
		t.Errorf("a message reaches %v", reached)
	}
	if strings.Contains(fmt.Sprintf("%#v", all), secret) {
		t.Error("the snapshot contains a secret")
	}
}

func TestReadEncodings(t *testing.T) {
	t.Parallel()
	want := read(t, export)[1].Queues
	little, _ := unicode.UTF16(unicode.LittleEndian, unicode.UseBOM).NewEncoder().String(export)
	big, _ := unicode.UTF16(unicode.BigEndian, unicode.UseBOM).NewEncoder().String(export)
	for _, text := range []string{"\ufeff" + export, little, big} {
		if got := read(t, text)[1].Queues; !reflect.DeepEqual(got, want) {
			t.Errorf("a file that starts with %q has %v", text[:4], got)
		}
	}
}

func TestReadOneVHost(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]string{
		`{"queues": [{"name": "q"}]}`:                                                                           " classic",
		`{"vhosts": [{"name": "v"}], "queues": [{"name": "q"}]}`:                                                "v classic",
		`{"queues": [{"name": "q"}, {"name": "r", "vhost": "v"}]}`:                                              "v classic",
		`{"original_vhost_name": "v", "metadata": {"default_queue_type": "quorum"}, "queues": [{"name": "q"}]}`: "v quorum",
	} {
		if got := read(t, text); len(got) != 1 || got[0].VHost+" "+string(got[0].Queues[0].Type) != want {
			t.Errorf("%s: got %+v, want %q", text, got, want)
		}
	}
}

func TestReadErrors(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]string{
		" \n":                          "the file is empty",
		"[]":                           "not a JSON object",
		`{"version": 1}`:               `has no "vhosts", "queues"`,
		`{"queues": [`:                 "ends too early",
		"{\"queues\": [\"\xe9\"]}":     "save it as UTF-8",
		"{\n \"users\": [s3cr3t]}":     "line 2, column 12: invalid JSON",
		`{“queues”: []}`:               "line 1, column 2: invalid JSON",
		`{"queues": {}}`:               `"queues" cannot be a JSON object`,
		`{"queues": [{}]}`:             `queue number 1 has no "name"`,
		`{"policies": [{"name":"p"}]}`: `policy "p": "pattern" is missing`,
		`{"queues": [{"name": "q", "vhost": "v", "durable": "yes"}]}`:                                      `vhost "v": queue "q": "durable" is "yes": write true or false`,
		`{"queues": [{"name": "q", "arguments": {"x-message-ttl": "60,000"}}]}`:                            `"x-message-ttl" is "60,000": write a whole number`,
		`{"queues": [{"name": "q", "arguments": {"x-message-ttl": "60.000"}}]}`:                            `"x-message-ttl" is "60.000": write a whole number`,
		`{"queues": [{"name": "q", "arguments": {"x-expires": 0.5}}]}`:                                     `"x-expires" is "0.5"`,
		`{"queues": [{"name": "q", "arguments": "s3cr3t"}]}`:                                               `"arguments" is not an object`,
		`{"bindings": [{"source": "a", "destination": "b", "destination_type": "q"}]}`:                     `binding from "a" to "b": "destination_type" is "q"`,
		`{"vhosts": [{"name": "a"}, {"name": "b"}], "queues": [{"name": "q"}]}`:                            `2 vhosts, and some objects have no "vhost"`,
		`{"queues": [], "parameters": [{"component": "operator_policy", "name": "p", "value": "s3cr3t"}]}`: `operator policy "p": "value" is not a policy`,
	} {
		_, err := Read(strings.NewReader(text))
		if err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), secret) {
			t.Errorf("%q: got %v, want %q", text, err, want)
		}
	}
}

func TestSizeLimit(t *testing.T) {
	t.Parallel()
	const limit = 1 << 20
	text := bytes.Repeat([]byte("x"), limit+1)
	if _, err := readText(bytes.NewReader(text[:limit]), limit); err != nil {
		t.Errorf("a file at the limit: %v", err)
	}
	if _, err := readText(bytes.NewReader(text), limit); err == nil || !strings.Contains(err.Error(), "larger than 1 MiB") {
		t.Errorf("a file over the limit: %v", err)
	}
}

func FuzzRead(f *testing.F) {
	f.Add([]byte(export))
	f.Add([]byte("\xff\xfe{\x00}\x00"))
	f.Fuzz(func(t *testing.T, text []byte) {
		all, err := Read(bytes.NewReader(text))
		if (err == nil) == (len(all) == 0) {
			t.Fatalf("%d vhosts, and error %v", len(all), err)
		}
		for _, s := range all {
			m := s.Routes()
			for _, e := range s.Exchanges {
				reached := m.Publish(e.Name, routes.Message{AnyKey: true, AnyHeaders: true})
				for _, name := range slices.Concat(reached.Certain, reached.Possible) {
					if !slices.ContainsFunc(s.Queues, func(q Queue) bool { return q.Name == name && q.Type != "" && q.Arguments != nil }) {
						t.Errorf("exchange %q routes to queue %q, which is missing or incomplete", e.Name, name)
					}
				}
			}
		}
	})
}
