package ops

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"strconv"
	"strings"
	"testing"
	"unicode/utf16"

	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

func withBody(body string) *Message {
	return &Message{DeadMessage: redeliver.DeadMessage{Message: redeliver.Message{Body: []byte(body)}}}
}

// order is written by each of dialects.
type order struct {
	ID     int64   `json:"id"`
	Name   string  `json:"name"`
	Amount float64 `json:"amount"`
}

// asciiString is a JSON string as Python and PHP write it.
func asciiString(text string) (out string) {
	for _, unit := range utf16.Encode([]rune(strconv.Quote(text))) {
		if unit < 128 {
			out += string(rune(unit))
		} else {
			out += fmt.Sprintf(`\u%04x`, unit)
		}
	}
	return out
}

var dialects = map[string]func(order) string{
	"Go": func(o order) string {
		text, _ := json.Marshal(o)
		return string(text)
	},
	"Python": func(o order) string {
		return fmt.Sprintf(`{"id": %d, "name": %s, "amount": %.1f}`, o.ID, asciiString(o.Name), o.Amount)
	},
	"PHP": func(o order) string {
		name := strings.ReplaceAll(asciiString(o.Name), "/", `\/`)
		return fmt.Sprintf(`{"id":%d,"name":%s,"amount":%.1f}`, o.ID, name, o.Amount)
	},
	"Java": func(o order) string {
		name := strings.NewReplacer("=", `\u003d`, "'", `\u0027`, "<", `\u003c`).Replace(strconv.Quote(o.Name))
		amount := strings.Replace(strconv.FormatFloat(o.Amount, 'E', -1, 64), "E+0", "E", 1)
		return fmt.Sprintf("{\n  \"id\" : %d,\n  \"name\" : %s,\n  \"amount\" : %s\n}", o.ID, name, amount)
	},
}

// TestSelectionsAreExact selects an order beside its nearest neighbour, in each language's JSON and in an SNS envelope.
func TestSelectionsAreExact(t *testing.T) {
	t.Parallel()
	random, letters := rand.New(rand.NewPCG(6, 0)), []rune(`aZ/<&='"\üß陈😀`)
	for range 60 {
		o := order{ID: 1e6 + random.Int64N(9e18)>>random.IntN(40), Amount: 1e7 + float64(random.IntN(1e8))/2}
		for range 4 {
			o.Name += string(letters[random.IntN(len(letters))])
		}
		neighbour := order{o.ID + 1, o.Name + "y", o.Amount + 1}
		o.Name += "x"
		id, amount := fmt.Sprint(o.ID), strconv.FormatFloat(o.Amount, 'f', -1, 64)
		for _, f := range []Filters{
			{Where: "body.id == " + id},
			{Where: "body.id <= " + id},
			{Where: "body.id in [1, " + id + "]"},
			{Where: "body.amount == " + amount},
			{Where: fmt.Sprintf("body.name == %q", o.Name)},
			{Where: fmt.Sprintf("string(body) contains %q", id)},
			{Where: fmt.Sprintf("string(body) contains %q", amount)},
			{Where: fmt.Sprintf("string(body.id) == %q", id)},
			{Where: "fromJSON(toJSON(body)).id == " + id},
			{Search: o.Name},
			{Search: `"id": ` + id},
			{Search: amount},
		} {
			for language, write := range dialects {
				for candidate, want := range map[order]bool{o: true, neighbour: false} {
					body := write(candidate)
					enveloped := `{"Type":"Notification","TopicArn":"arn","Message":` + asciiString(body) + "}"
					if selects(t, f, withBody(body)) != want || selects(t, f, withBody(enveloped)) != want {
						t.Fatalf("%s: %q should be %t for %s", language, f.Where+f.Search, want, body)
					}
				}
			}
		}
	}
}

func TestSearchAndLargeNumbers(t *testing.T) {
	t.Parallel()
	msg := withBody(`{"city":"K\u00f6ln","note":"47 11","ref":"12e4","big":18446744073709551615,"n":7}`)
	msg.Headers = map[string]any{"X-Correlation-ID": "c-1"}
	for f, want := range map[*Filters]bool{
		{Search: "KÖLN"}: true, {Search: `K\u00f6ln`}: true, {Search: "00f6"}: false, {Search: "4711"}: false,
		{Search: "120000"}: false, {CorrelationID: "c-1"}: true, {CorrelationID: "c"}: false,
		{Where: `body.big == "18446744073709551615" && type(body.n) == "float" && correlation_id == "c-1"`}: true,
	} {
		if selects(t, *f, msg) != want {
			t.Errorf("%+v should be %t", *f, want)
		}
	}
}

func TestErrorsKeepCodesAndLoseNames(t *testing.T) {
	t.Parallel()
	for _, kept := range []string{
		"payments returned 503", "HTTP 500 Internal Server Error", "Request failed with status code 429",
		"402 Client Error: Payment Required", "charging: 503", "duplicate key (SQLSTATE 23505)", "SQLSTATE[40P01]",
		"ORA-00001: unique constraint", "E11000 duplicate key", "exit status 137", "[Errno 111] Connection refused",
		`{"code":"51"}`, "Customer Not Found", "Account Suspended", "customer address not found", "user service is down",
		`missing field "email"`, "order was already paid", "account FROZEN",
	} {
		if got := maskError(kept); got != kept {
			t.Errorf("%q became %q", kept, got)
		}
	}
	for want, values := range map[string][]string{
		"no carrier for customer #": {"Chen", "O'Brien", "Ana María de Souza", "陈", "acme", "503", "Mohamed"},
		"User # not found":          {"alice", "Åsa Berg", "404"},
		`tenant "#" is locked`:      {"a b", "Acme"},
		"order #: status 402":       {"17", "503"},
		"query returned # rows":     {"500", "2"},
		"invalid zip code #":        {"10115"},
		"order not found: #":        {"404", "7"},
		"dial tcp #: refused":       {"10.0.0.7:443"},
	} {
		for _, value := range values {
			if got := maskError(strings.Replace(want, "#", value, 1)); got != want {
				t.Errorf("with %q: %q, want %q", value, got, want)
			}
		}
	}
}

func FuzzSearchAndMask(f *testing.F) {
	f.Add(`{"a":"\"\u00e4\"","b":1E400}`)
	f.Add("user Chen is gone: status 404")
	f.Fuzz(func(t *testing.T, text string) {
		if len(maskError(text)) > len(text) {
			t.Errorf("the mask of %q is longer", text)
		}
		if foldText(text) != "" && !selects(t, Filters{Search: text}, withBody(text)) && withBody(text).Decoded() == nil {
			t.Errorf("%q does not find itself", text)
		}
	})
}
