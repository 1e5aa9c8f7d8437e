package mergepatch

import (
	"encoding/json"
	"reflect"
	"strings"
	"testing"
)

var cases = []struct{ body, patch, want string }{
	{
		`{ "id" : 1234567890123456707 , "n":"M\u00fcller\/<", "c": "EURO" ,"p":1.10 }`, `{"c": "EUR"}`,
		`{ "id" : 1234567890123456707 , "n":"M\u00fcller\/<", "c": "EUR" ,"p":1.10 }`,
	},
	{"\ufeff {\r\n\"a\": 1\r\n}\n", `{"a":1e999}`, "\ufeff {\r\n\"a\": 1e999\r\n}\n"},
	{`{"a,":1,"b":2,"c":3}`, `{"a,":null,"c":null,"d":null}`, `{"b":2}`},
	{`{"a":null}`, `{"a":null}`, `{}`},
	{`{ }`, `{"a":{"b":null,"c":[null]},"d":{}}`, `{"a":{"c":[null]},"d":{} }`},
	{`{"a":{"b":1, "c":2},"d":[1]}`, `{"a":{"b":3},"d":{"e":1}}`, `{"a":{"b":3, "c":2},"d":{"e":1}}`},
	{`{"\u00fc":1,"ü":2,"Ü":3}`, `{"ü":0}`, `{"\u00fc":0,"ü":0,"Ü":3}`},
	{`{"a": 1}`, `{"a":1}`, `{"a": 1}`},
	{`[{}]`, `{"a":1}`, ""},
	{`{"a":1}{}`, `{"a":1}`, ""},
	{"{\"a\":\"\xfc\"}", `{"a":1}`, ""},
	{"", `{"a":1}`, ""},
}

func TestApply(t *testing.T) {
	t.Parallel()
	for _, c := range cases {
		p, err := Parse([]byte(c.patch))
		if err != nil {
			t.Fatal(err)
		}
		if got, _, err := p.Apply([]byte(c.body)); string(got) != c.want || (err != nil) != (c.want == "") {
			t.Errorf("%+v: got %s, %v", c, got, err)
		}
	}
}

func TestParseRefuses(t *testing.T) {
	t.Parallel()
	deep := strings.Repeat(`{"a":`, 101) + "1" + strings.Repeat("}", 101)
	for _, text := range []string{"", "null", "{ }", `[{"op":"add"}]`, "{a:1}", `{"a":{"b":1,"b":2}}`, deep} {
		if _, err := Parse([]byte(text)); err == nil {
			t.Errorf("%q was accepted", text)
		}
	}
}

func decoded(text string) (value any) {
	d := json.NewDecoder(strings.NewReader(strings.TrimPrefix(text, "\ufeff")))
	d.UseNumber()
	_ = d.Decode(&value) // the comparison fails
	return value
}

// model merges decoded values.
func model(target, patch any) any {
	fields, ok := patch.(map[string]any)
	if !ok {
		return patch
	}
	object, ok := target.(map[string]any)
	if !ok {
		object = map[string]any{}
	}
	for name, value := range fields {
		if object[name] = model(object[name], value); value == nil {
			delete(object, name)
		}
	}
	return object
}

func FuzzApply(f *testing.F) {
	for _, c := range cases {
		f.Add(c.body, c.patch)
	}
	f.Fuzz(func(t *testing.T, body, patch string) {
		p, err := Parse([]byte(patch))
		if err != nil {
			return
		}
		got, changes, err := p.Apply([]byte(body))
		if err != nil {
			return
		}
		want := model(decoded(body), decoded(patch))
		if !reflect.DeepEqual(decoded(string(got)), want) || (len(changes) == 0) != (string(got) == body) {
			t.Errorf("got %s with %v, want %v", got, changes, want)
		}
	})
}
