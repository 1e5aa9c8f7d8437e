package ops

import "testing"

// The bodies are in the forms that package bodyschema gives to Avro and Protobuf values.
func TestSelectionsSeeDecodedValues(t *testing.T) {
	t.Parallel()
	decoded := func(value string) *Message {
		return &Message{schemas: []Schema{func([]byte) *Decoded { return &Decoded{Body: []byte(`{"v":` + value + `}`)} }}}
	}
	by, err := newGrouping([]string{"body.v"})
	if err != nil {
		t.Fatal(err)
	}
	for _, tt := range []struct{ value, neighbour, where, search string }{
		{"12.30", "12.31", "== 12.3", "12.30"},
		{"9007199254740993.00", "9007199254740992.00", "== 9007199254740993", "9007199254740993"},
		{"1e+20", "1e+19", "> 5e19", "100000000000000000000"},
		{"-9223372036854775807", "-9223372036854775806", "== -9223372036854775807", "-9223372036854775807"},
		{"18446744073709551615", "18446744073709551614", `== "18446744073709551615"`, "18446744073709551615"},
		{`"14:05:06.789"`, `"14:05:06"`, `> "14:05:06"`, "14:05:06.789"},
		{`"NaN"`, "0", `== "NaN"`, `"v": "NaN"`},
		{`""`, "null", `== ""`, `"v": ""`},
	} {
		msg, neighbour := decoded(tt.value), decoded(tt.neighbour)
		for _, f := range []Filters{
			{Where: "body.v " + tt.where}, {Search: tt.search}, {Groups: []string{by.groupOf(msg).ID}},
		} {
			if !selects(t, f, msg) || selects(t, f, neighbour) {
				t.Errorf("%+v must select %s, and not %s", f, tt.value, tt.neighbour)
			}
		}
	}
	tombstone := decoded("0")
	if tombstone.Tombstone = true; tombstone.Decoded() != nil {
		t.Error("a tombstone has values")
	}
}
