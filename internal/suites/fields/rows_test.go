package fields

import (
	"encoding/hex"
	"encoding/json"
	"maps"
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

// row is a row of the table.
type row struct {
	// field is a field of Outgoing or Message. kind, if set, is a kind of header value.
	field, kind string
	// value is published in a message of its own. Without one, only other clients or the broker set the field.
	value any
	// mayRefuse says that some topics refuse the value.
	mayRefuse bool
	// header is the sidecar's request header, and flag the flag of "redeliver publish".
	header, flag string
}

const headers = "Headers"

var noon = time.Date(2024, 5, 1, 12, 0, 0, 0, time.UTC)

var rows = []row{
	{field: "Body", value: []byte(" {\"é\": 1}\r\n"), flag: "--body"},
	{field: "ID", value: "id-1", header: "Redeliver-Message-Id", flag: "--id"},
	{field: "Type", value: "order paid&=é", header: "Redeliver-Type", flag: "--type"},
	{field: "ContentType", value: "text/csv; charset=utf-8", header: "Content-Type", flag: "--content-type"},
	{field: "ContentEncoding", value: "br", header: "Redeliver-Content-Encoding", flag: "--content-encoding"},
	{field: "CorrelationID", value: " 7%\n\xff", header: "Redeliver-Correlation-Id", flag: "--correlation-id"},
	{field: "ReplyTo", value: "answers", header: "Redeliver-Reply-To", flag: "--reply-to"},
	{field: "Priority", value: uint8(7), header: "Redeliver-Priority", flag: "--priority"},
	{field: "RoutingKey", value: "order.paid", header: "Redeliver-Routing-Key", flag: "--routing-key"},
	{field: "Exchange", value: "amq.topic", mayRefuse: true, header: "Redeliver-Exchange", flag: "--exchange"},
	{field: "OrderingKey", value: "key-1", mayRefuse: true, header: "Redeliver-Ordering-Key", flag: "--ordering-key"},
	{field: "MessageGroup", value: "acme", mayRefuse: true, header: "Redeliver-Message-Group", flag: "--message-group"},
	{field: "Delay", value: delay, mayRefuse: true, flag: "--delay"},
	{field: "Timestamp", header: "Redeliver-Timestamp"},
	{field: "AppID", header: "Redeliver-App-Id"},
	{field: "UserID", header: "Redeliver-User-Id"},
	{field: "Expiration", header: "Redeliver-Expiration"},
	{field: "Tombstone", header: "Redeliver-Tombstone"},
	{field: headers, kind: "text", value: "é, 100%", header: "Redeliver-Header-NAME", flag: "--header"},
	{field: headers, kind: "empty text", value: "", header: "Redeliver-Header-NAME"},
	{field: headers, kind: "lines", value: " one\r\ntwo\x1b ", header: "Redeliver-Header-NAME"},
	{field: headers, kind: "bytes", value: []byte{0xff, 0, 1}, header: "Redeliver-Header-NAME"},
	{field: headers, kind: "integer", value: int64(1)<<53 + 1, header: "Redeliver-Header-NAME"},
	{field: headers, kind: "float", value: 1.5, header: "Redeliver-Header-NAME"},
	{field: headers, kind: "bool", value: true, header: "Redeliver-Header-NAME"},
	{field: headers, kind: "time", value: noon, header: "Redeliver-Header-NAME"},
	{field: headers, kind: "list", value: []any{"a", "b"}, header: "Redeliver-Header-NAME"},
	{field: headers, kind: "table", value: map[string]any{"n": int64(1)<<53 + 1, "list": []any{"a", true, 0.5, nil}}},
	{field: headers, kind: foreign, header: "Redeliver-Header-NAME"},
}

// foreign is the kind of the headers that other clients write.
const foreign = "of other clients"

// ofDelivery are the fields of Message that describe a delivery, or that keep another field.
var ofDelivery = []string{
	"Topic", "RetryCount", "LastAttempt", "Redelivered", "FirstSeen", "OriginalExchange", "OriginalRoutingKey",
}

func (r row) name() string {
	if r.kind == "" {
		return "`" + r.field + "`"
	}
	return "`" + r.field + "`: " + r.kind
}

func TestEveryFieldHasARow(t *testing.T) {
	t.Parallel()
	for _, typ := range []reflect.Type{reflect.TypeFor[redeliver.Outgoing](), reflect.TypeFor[redeliver.Message]()} {
		for _, f := range reflect.VisibleFields(typ) {
			hasRow := slices.ContainsFunc(rows, func(r row) bool {
				return r.field == f.Name && (r.value != nil || typ.Name() == "Message")
			})
			if f.IsExported() && !hasRow && !slices.Contains(ofDelivery, f.Name) {
				t.Errorf("%s.%s has no row", typ.Name(), f.Name)
			}
		}
	}
}

// claim is a value that the message with a body must have, wherever it goes. key names a header.
type claim struct {
	row       row
	body, key string
	value     any
}

// sample returns the message that has the row's value.
func (r row) sample(base redeliver.Outgoing, isSequenced bool) (redeliver.Outgoing, claim) {
	out := base
	out.Body = []byte(r.name())
	if isSequenced {
		out.OrderingKey = hex.EncodeToString(out.Body)
	}
	c := claim{row: r, value: r.value}
	if r.field == headers {
		c.key = "sample"
		out.Headers = map[string]any{c.key: r.value}
	} else {
		reflect.ValueOf(&out).Elem().FieldByName(r.field).Set(reflect.ValueOf(r.value))
	}
	c.body = string(out.Body)
	return out, c
}

// claimsOf returns a claim for each header of another client's message, and for each field that it sets.
func claimsOf(m redeliver.Message) (claims []claim) {
	for _, r := range rows {
		switch f := reflect.ValueOf(m).FieldByName(r.field); {
		case r.kind == foreign:
			for key, value := range m.Headers {
				claims = append(claims, claim{r, string(m.Body), key, value})
			}
		case r.kind == "" && f.IsValid() && !f.IsZero():
			claims = append(claims, claim{r, string(m.Body), "", f.Interface()})
		}
	}
	return claims
}

// The places of a value, apart from other fields and headers.
const (
	same    = "yes"
	asText  = "as text"
	asJSON  = "as JSON"
	refused = "refused"
	renewed = "a later time"
	lost    = "lost"
)

// place says where a message has the claim's value.
func (c claim) place(m *redeliver.Message) string {
	if c.row.field == headers {
		switch got, ok := m.Headers[c.key]; {
		case ok && equal(got, c.value):
			return same
		case ok && equal(got, text(c.value)):
			return asText
		case ok && equal(got, jsonOf(c.value)):
			return asJSON
		}
		return lost
	}
	if c.row.field == "Delay" || c.row.field == "Body" && string(m.Body) == text(c.value) { // a delay does not arrive
		return same
	}
	for _, name := range []string{c.row.field, "Original" + c.row.field, "RoutingKey"} {
		if f := reflect.ValueOf(m).Elem().FieldByName(name); f.IsValid() && equal(f.Interface(), c.value) {
			if name == c.row.field {
				return same
			}
			return "`" + name + "`"
		}
	}
	for _, name := range slices.Sorted(maps.Keys(m.Headers)) {
		if equal(m.Headers[name], c.value) {
			return "`" + name + "`"
		}
	}
	for _, death := range rmqtopology.History(m.Headers) {
		if entry, _ := death.(map[string]any); entry[topology.DeathExpiration] == c.value {
			return "`" + topology.HeaderDeath + "`"
		}
	}
	return lost
}

func equal(a, b any) bool {
	if x, ok := a.(time.Time); ok {
		y, ok := b.(time.Time)
		return ok && x.Equal(y)
	}
	return reflect.DeepEqual(a, b)
}

func jsonOf(value any) string {
	encoded, err := json.Marshal(value)
	if err != nil {
		return err.Error()
	}
	return string(encoded)
}

func text(value any) string {
	if a, ok := value.(redeliver.Attribute); ok {
		return a.Text
	}
	s, _ := topology.ScalarText(value)
	return s
}
