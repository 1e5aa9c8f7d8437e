package ops

import (
	"encoding/json"
	"regexp"
	"strings"
)

const (
	openingBrackets = "[({"
	closingBrackets = "])}"
	quoteMarks      = "\"'`"
)

var (
	// literalPrefix matches what may precede a list's bracket: a variable, SQL's IN, or a type of SQL, Go or JavaScript.
	literalPrefix = regexp.MustCompile(`(?i)^(\w*ids\s*(:?=|:)\s*)?` +
		`(((where\s+)?(message_)?id\s+)?in\s*|array\s*|\[\]\w+|(set)?\(\d+\) )?[\[({]`)
	// otherValue matches an unquoted value that is no id, or that a program spells differently from the id.
	otherValue = regexp.MustCompile(
		`^((?i:null|none|<?nil>?|undefined|nan|true|false)|~|-?\d+(\.\d+([eE][+-]?\d+)?|[eE][+-]\d+|[Ln])|\d[eE]\d\d?)$`)
)

// literalReader reads a list in the syntax of a programming language.
type literalReader struct {
	rest string
	add  func(id string)
	// isList says that the text cannot be plain ids with brackets of their own, such as {GUID}.
	isList bool
}

// literalItems describes the items between two brackets.
type literalItems struct {
	quoted, bare, rows int
	// commas and spaces count the separators.
	commas, spaces int
	// hasWord says that a bare item has no digit, and hasPair that one may be a key with its value.
	hasWord, hasPair bool
}

func (items literalItems) count() int { return items.quoted + items.bare + items.rows }

// areIDs is false if the items may be the words of an id, the entries of a map, or the columns of a row.
func (items literalItems) areIDs(closer string) bool {
	switch {
	case items.rows > 0 && items.rows < items.count():
		return false
	case items.spaces > 0 && (items.commas > 0 || items.hasWord || closer == "}"):
		return false
	case closer == "}":
		return !items.hasPair
	case closer == ")":
		return items.quoted == 0 || items.bare == 0
	default:
		return closer == "]" || items.bare == 0
	}
}

// readLiteral reads an array, a tuple, a set, rows of one value each, or values in single quotes. A broken literal
// counts as another form, and [readDelimited] then refuses its brackets.
func readLiteral(text string, add func(string)) error {
	text = strings.TrimSuffix(trimPadding(text), ";")
	prefix := literalPrefix.FindString(listHead(text))
	if prefix == "" && !startsWithAny(text, "'`") {
		return errOtherForm
	}

	r := literalReader{rest: text[max(0, len(prefix)-1):], add: add}
	if _, ok := r.readItems("", 0); !ok {
		return errOtherForm
	}
	if !r.isList && !strings.Contains(prefix, " ") && !json.Valid([]byte(text)) {
		return errOtherForm
	}
	return nil
}

// readItems reads up to the closing bracket, or to the end of the text at depth 0. It returns the number of ids.
func (r *literalReader) readItems(closer string, depth int) (ids int, ok bool) {
	var items literalItems
	r.skipSpace()
	for !r.isAt(closer) {
		n, ok := r.readItem(&items, depth)
		if !ok {
			return 0, false
		}
		ids += n

		space := r.skipSpace()
		switch {
		case r.isAt(","):
			items.commas++
			r.rest = r.rest[1:]
			r.skipSpace()
		case r.isAt(closer):
		case space == "", depth == 0 && !strings.Contains(space, "\n"):
			return 0, false
		default:
			items.spaces++
		}
	}
	r.rest = r.rest[len(closer):]

	if items.quoted > 0 || depth > 0 && items.commas+items.spaces > 0 {
		r.isList = true
	}
	hasColumns := ids > items.count() && (depth > 0 || items.rows > 1)
	return ids, ids > 0 && !hasColumns && items.areIDs(closer)
}

// readItem reads a value or a nested list, and records its kind in items.
func (r *literalReader) readItem(items *literalItems, depth int) (ids int, ok bool) {
	const maxDepth = 2 // a list of rows

	if startsWithAny(r.rest, openingBrackets) {
		// Braces in a list belong to an object or to a GUID.
		if depth == maxDepth || depth > 0 && r.isAt("{") {
			return 0, false
		}
		kind := strings.IndexByte(openingBrackets, r.rest[0])
		r.rest = r.rest[1:]
		items.rows++
		return r.readItems(closingBrackets[kind:kind+1], depth+1)
	}

	var id string
	if startsWithAny(r.rest, quoteMarks) {
		id, r.rest, ok = cutString(r.rest)
		items.quoted++
	} else {
		id, r.rest, ok = cutBareValue(r.rest)
		items.bare++
		items.hasWord = items.hasWord || !hasDigit(id)
		items.hasPair = items.hasPair || strings.ContainsAny(id, ":=")
	}
	r.add(id)
	return 1, ok
}

// isAt reports whether token comes next. The empty token is the end of the text.
func (r *literalReader) isAt(token string) bool {
	return r.rest == token || token != "" && strings.HasPrefix(r.rest, token)
}

func (r *literalReader) skipSpace() (space string) {
	text := r.rest
	r.rest = strings.TrimLeftFunc(text, isPadding)
	return text[:len(text)-len(r.rest)]
}

func startsWithAny(text, chars string) bool {
	return text != "" && strings.IndexByte(chars, text[0]) >= 0
}

// cutBareValue reads the unquoted id at the start of text.
func cutBareValue(text string) (id, rest string, ok bool) {
	end := strings.IndexFunc(text, func(c rune) bool {
		return isPadding(c) || strings.ContainsRune(openingBrackets+closingBrackets+quoteMarks+`,;\“‘`, c)
	})
	if end < 0 {
		end = len(text)
	}

	id = text[:end]
	isID := isDigits(id) || !otherValue.MatchString(id) && !isShortened(id) && !strings.HasSuffix(id, ":")
	return id, text[end:], id != "" && isID
}

// cutString reads the quoted id at the start of text. Double quotes follow JSON. Other quotes allow no backslash,
// because it starts an escape in Python and not in SQL.
func cutString(text string) (id, rest string, ok bool) {
	quote := text[0]
	for i := 1; i < len(text) && text[i] != '\n'; i++ {
		switch {
		case text[i] == '\\', quote == '\'' && strings.HasPrefix(text[i:], "''"):
			i++
		case text[i] == quote:
			id = text[1:i]
			if strings.Contains(id, `\`) {
				id = unquoteJSON(text[:i+1])
			} else if quote == '\'' {
				id = strings.ReplaceAll(id, "''", "'")
			}
			return id, text[i+1:], !isBlank(id)
		}
	}
	return "", "", false
}

// unquoteJSON returns "" if quoted is not a JSON string.
func unquoteJSON(quoted string) (text string) {
	if json.Unmarshal([]byte(quoted), &text) != nil {
		return ""
	}
	return text
}
