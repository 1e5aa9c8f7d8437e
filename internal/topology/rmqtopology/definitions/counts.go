package definitions

import "errors"

// A decoded value takes far more memory than its JSON, so the file's size alone does not bound memory.
const (
	// maxItems limits the items of all lists, such as queues and bindings.
	maxItems = 300_000
	// maxKeys limits the keys of all objects. An exported queue or binding has about eight.
	maxKeys = 3_000_000
)

// checkCounts refuses JSON with too many values, without decoding it. It leaves syntax errors to the decoder.
func checkCounts(text []byte) error {
	var openBrackets []byte
	items, keys, inString := 0, 0, false
	for i := 0; i < len(text); i++ {
		switch c := text[i]; {
		case c == '"':
			inString = !inString
		case inString && c == '\\':
			i++
		case inString:
		case c == '[', c == '{':
			openBrackets = append(openBrackets, c)
		case len(openBrackets) == 0:
		case c == ']', c == '}':
			openBrackets = openBrackets[:len(openBrackets)-1]
		case c == ':':
			keys++
		case c == ',' && openBrackets[len(openBrackets)-1] == '[':
			items++
		}
		if items >= maxItems {
			return errors.New("the file has more than 300,000 queues, bindings and other list items: " +
				"export one vhost at a time")
		}
		if keys > maxKeys {
			return errors.New("the file has more than 3,000,000 JSON keys: export one vhost at a time")
		}
	}
	return nil
}
