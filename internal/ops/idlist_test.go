package ops

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"
)

// readableLists has lists by their ids, which are joined with "¦".
var readableLists = map[string][]string{
	"101¦102¦103": {
		"[101,102,103]", "[\r\n  101,\r\n  102,\r\n  103\r\n]\r\n", `[101,"102",103]`, "[101 102 103]", "{101,102,103}",
		"(101, 102, 103);", "WHERE id IN (101,102,103)", "[(101,), (102,), (103,)]", "(101,)\n(102,)\n(103,)",
		"[]int{101, 102, 103}", "(3) [101, 102, 103]", "ids = [101, 102, 103]", "ARRAY[101,102,103]",
		"'101','102','103'", "id\n101\n102\n103\n(3 rows)\n",
	},
	"a¦b": {
		"a\r\n\r\n b\u00a0\r\n", "\xff\xfea\x00\n\x00b\x00", "a\rb", "a;b", "a\tb", "a,\nb,\n", "a\nid\nb",
		"\ufeffa\n\ufeffb", "\"a\"\n\"b\"\n", "'a'\n'b'", "[ 'a', 'b', ]", "[a, b]", `["a" "b"]`, "Set(2) { 'a', 'b' }",
		"[\"a\"]\n[\"b\"]", "```json\n[\"a\",\"b\"]\n```\n", "---\nids:\n  - a\n  - 'b'", "* `a`\n* b", "1. a\n2. b",
		" id \n----\n a\n b\n(2 rows)\n", " n | id | e\n---+----+---\n 1 | a  | x, y\n   | b  |\n(2 rows)",
		"+----+\n| id |\n+----+\n| a  |\n| b  |\n+----+\n2 rows in set (0.00 sec)", "id|error\na|x\nb|y",
		"| ID | n |\n|:--|--:|\n| `a` | 1 |\n| b | 2 |", "\tid\n0\ta\n1\tb", "sep=;\r\nn;id\r\n1;a\r\n2;b",
	},
	"a":                    {"n;Message ID;error\n1;a;no, never\n;;\n", "\ufeff\"id\",\"body\"\r\n\"a\",\"x\r\nb,c\"\r\n"},
	"a¦b,c¦d":              {`a, "b,c", d`, `('a','b,c','d')`},
	"it's¦ü":               {`('it''s','ü')`, `["it's", "\u00fc"]`},
	"007¦'a":               {"'007\n'a"},
	"{a-1}¦{b-2}":          {"{a-1},{b-2}"},
	"order 7¦b":            {"order 7, b"},
	"12345678901234567890": {"[12345678901234567890]"},
}

var unclearLists = []string{
	"", " ,\n", "id,error\n", "a,1\nb,2", "id,message_id\n1,a", "id\na,b", "id,error\n,lost\n", "[]",
	"[1,2,3", "1,2,3]", "[\n1,\n2,", "[1,null,3]", `["a",""]`, "[1.0,2,3]", "[1n, 2n]", "[1, 2, ... 9 more items]",
	"[[1,2,3],[4,5,6]]", "[1,2,3]\n[4,5,6]", "[(1,'x')]", "(1,'x',3)", `{"ids":[1,2,3]}`, `[{"id":1}]`, "{a:1,b:2}",
	"{\"id\":1}\n{\"id\":2}", "id NOT IN (1,2,3)", "array([1, 2, 3])", "[a\nb\nc]", "1, 'a', 2", `['a\\b', 'c']`,
	"ids: a, b", "IDS=1,2", "replay 1, 2", "1, 2 and 3", "1, 2, 3.", "1,2;3", "1, 2, ...", "1 2 3\n4", "1 # twice\n2",
	"a\n\"b\nc", "\"a\"\n\"\\u00fc\"", "“a”, “b”", "a\n- b", "- a\nb", "- a\n  - b", "- id: a", "- a, b\n- c",
	"id  error\na   x\nb", " a | b\n---+---\n 1 | 2", "e | id\n--+--\nx|y | 1", "1\n1.23457E+18",
	"\x1b[32ma\x1b[0m\nb",
}

func TestParseIDs(t *testing.T) {
	t.Parallel()
	for want, lists := range readableLists {
		for _, text := range lists {
			if ids, err := ParseIDs([]byte(text)); strings.Join(ids, "¦") != want {
				t.Errorf("%q has the ids %q (%v), want %s", text, ids, err, want)
			}
		}
	}

	for _, text := range unclearLists {
		if ids, err := ParseIDs([]byte(text)); err == nil {
			t.Errorf("%q has the ids %q, want an error", text, ids)
		}
	}
}

func TestOddIDsStayAsTheyAre(t *testing.T) {
	t.Parallel()
	for _, id := range []string{
		"order 7", "a b c", "12 34", "{0b-1c}", "[a]", "(1)", "[eu] 7", "job[1]", "in(1)", "a(b", "[a", ":)", "<a@b.c>",
		"a|b", "id|a", "it's", `a"b`, `a\\b`, "-5", "#1", "order #1", "*", "ID:h-1:1", "YQ==", "1.5", "null", "a: b",
	} {
		for _, want := range [][]string{{id}, {id, id}, {id, "x"}, {"x", id}} {
			if ids, err := ParseIDs([]byte(strings.Join(want, "\n"))); !slices.Equal(ids, want) {
				t.Errorf("got %q (%v), want %q", ids, err, want)
			}
		}
	}
}

// FuzzParseIDs checks that a JSON array can hold any id, and that a list in brackets is never read in part.
func FuzzParseIDs(f *testing.F) {
	for _, lists := range readableLists {
		for _, text := range lists {
			f.Add(text)
		}
	}
	for _, text := range unclearLists {
		f.Add(text)
	}

	f.Fuzz(func(t *testing.T, text string) {
		ids, err := ParseIDs([]byte(text))
		if (err == nil) == (len(ids) == 0) || slices.ContainsFunc(ids, isBlank) {
			t.Fatalf("got %q (%v)", ids, err)
		}

		want := append([]string{"x" + strings.ToValidUTF8(text, "")}, ids...)
		array, err := json.Marshal(want)
		if err != nil {
			t.Fatal(err)
		}
		if ids, err := ParseIDs(array); !slices.Equal(ids, want) {
			t.Fatalf("%s has the ids %q (%v)", array, ids, err)
		}

		ids, _ = ParseIDs([]byte("[first,second," + text + "]"))
		if slices.Contains(ids, "second") && ids[0] != "first" {
			t.Fatalf("read a part: %q", ids)
		}
	})
}

func TestUnseenIDsKeepTheirOrder(t *testing.T) {
	t.Parallel()
	f := Filters{IDs: []string{"c", "b", "a", "b"}}
	filter, err := f.Filter(t.Context(), nil)
	if err != nil {
		t.Fatal(err)
	}

	msg := new(Message)
	msg.ID = "b"
	for range 2 {
		if !filter(msg) || f.UnseenIDCount() != 2 || !slices.Equal(f.UnseenIDs(), []string{"c", "a"}) {
			t.Errorf("%d are unseen: %q", f.UnseenIDCount(), f.UnseenIDs())
		}
	}
}
