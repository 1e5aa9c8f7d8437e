package topology

// JSONCounts counts the values of a JSON text. A decoded value takes far more memory than its JSON, so a file's size
// alone does not bound memory.
type JSONCounts struct {
	// Items estimates the items of all lists. It omits the first item of each, and adds each list within a list.
	Items int
	// Keys counts the keys of all objects.
	Keys int
}

// CountJSON counts values without decoding them, and stops as soon as a count exceeds its limit. It leaves syntax
// errors to the decoder.
func CountJSON(text []byte, limits JSONCounts) (counts JSONCounts) {
	var openBrackets []byte
	isInList := func() bool { return len(openBrackets) > 0 && openBrackets[len(openBrackets)-1] == '[' }

	inString := false
	for i := 0; i < len(text) && counts.Items <= limits.Items && counts.Keys <= limits.Keys; i++ {
		switch c := text[i]; {
		case c == '"':
			inString = !inString
		case inString && c == '\\':
			i++
		case inString:
		case c == '[' && isInList():
			counts.Items++
			openBrackets = append(openBrackets, c)
		case c == '[', c == '{':
			openBrackets = append(openBrackets, c)
		case len(openBrackets) == 0:
		case c == ']', c == '}':
			openBrackets = openBrackets[:len(openBrackets)-1]
		case c == ':':
			counts.Keys++
		case c == ',' && isInList():
			counts.Items++
		}
	}
	return counts
}
