package topology

import (
	"net/url"
	"strconv"
)

// HeaderFields carries the fields of a message that its broker lacks, under every convention. Its value has the form of
// a URL's query, which every broker accepts. One header has them all, because Amazon SQS allows only ten.
const HeaderFields = "x-redeliver-fields"

// CarriedFields is the content of [HeaderFields].
type CarriedFields struct {
	Type, ContentType, ContentEncoding, CorrelationID, ReplyTo string
	Exchange, RoutingKey, MessageGroup                         string
	Priority                                                   uint8
}

const carriedPriority = "priority"

type carriedText struct {
	name  string
	value *string
}

func (f *CarriedFields) texts() [8]carriedText {
	return [...]carriedText{
		{"type", &f.Type},
		{"content_type", &f.ContentType},
		{"content_encoding", &f.ContentEncoding},
		{"correlation_id", &f.CorrelationID},
		{"reply_to", &f.ReplyTo},
		{"exchange", &f.Exchange},
		{"routing_key", &f.RoutingKey},
		{"message_group", &f.MessageGroup},
	}
}

// Record writes the fields to a new message's headers, unless all are empty.
func (f CarriedFields) Record(headers map[string]any) {
	if f == (CarriedFields{}) {
		return
	}
	values := url.Values{}
	for _, text := range f.texts() {
		if *text.value != "" {
			values.Set(text.name, *text.value)
		}
	}
	if f.Priority > 0 {
		values.Set(carriedPriority, strconv.Itoa(int(f.Priority)))
	}
	headers[HeaderFields] = values.Encode()
}

// CarriedValues parses a value of [HeaderFields]. Publishers can write anything, so it skips malformed parts.
func CarriedValues(header any) url.Values {
	values, _ := url.ParseQuery(LastHeaderText(header))
	return values
}

// CarriedFieldsOf reads the fields. It ignores unknown names, which later versions may add.
func CarriedFieldsOf(values url.Values) (f CarriedFields) {
	for _, text := range f.texts() {
		*text.value = values.Get(text.name)
	}
	if n, err := strconv.ParseUint(values.Get(carriedPriority), 10, 8); err == nil {
		f.Priority = uint8(n)
	}
	return f
}
