package ops

import (
	"net/http"
	"regexp"
	"strconv"
	"strings"
)

// The patterns in this file mask the variable parts of an error, so that a summary can group similar errors. They
// classify each word by its neighbours. Only [inputFinder] compares errors, and a group's id records its result.
// An ambiguous word stays unmasked, because merging different errors would replay the wrong messages.
const (
	// entityNoun matches the nouns that usually precede a name, as in "customer Smith". dataNoun omits the nouns whose
	// quoted name is often part of the program, as in "no module named 'yaml'".
	entityNoun = `(?:` + dataNoun + `|name|named)`
	dataNoun   = `(?:customer|client|user|username|tenant|account|merchant|seller|buyer|supplier|vendor|recipient|` +
		`sender|member|employee|patient|guest|driver|owner|contact|company|organi[sz]ation|partner|shop|store|product|` +
		`item|sku|order|invoice|coupon|city|file|id)`
	properName    = `(?:\p{Lu}['’])?(?:\p{Lu}\p{Ll}|\p{Lo})[\p{L}\p{M}'’-]*`
	verbAfterName = ` (?:not found|is|has|does|was|already|cannot)\b`
)

var (
	// variableWords matches UUIDs, email addresses, words with a digit, and long hexadecimal words.
	variableWords = regexp.MustCompile(`(?i)` + uuidPattern + `|[\w.+-]+@` + hostPattern +
		`|[a-z]*\d[a-z\d]*|\b[a-f]{8,}\b`)
	// maskedCompounds matches signed numbers, decimals, addresses and times whose digits are already masked.
	maskedCompounds = regexp.MustCompile(`(\B-)?#([-+.,:/]#)*`)

	// nameInContext matches a name in its context. The only capture group that takes part in a match holds the name.
	nameInContext = regexp.MustCompile(strings.Join([]string{
		`\b(?i:` + dataNoun + `)[ :=]+(?:"([^"]+)"|'([^']+)')`,
		`\b(?i:` + entityNoun + `)=([^\s,;)]+)`,
		`\b(?i:` + entityNoun + `) (` + properName + `(?: ` + properName + `)*|\p{Ll}[\p{L}_.-]*)` + verbAfterName,
		`\b` + entityNoun + ` (` + properName + `(?: (?:(?:van|von|de|der|da) )*` + properName + `)*)`,
		`\b(?:for|[uU]nknown|such) ` + entityNoun + ` (\p{L}[\p{L}_.-]*)(?:$|[:,;])`,
		`\b[a-z]{2,4}_([a-z]*[A-Z]{2,}[a-z][A-Za-z]{5,})\b`,
	}, "|"))
	// attributeWords matches words that follow an entityNoun but describe an attribute or a state, as in "customer
	// address".
	attributeWords = regexp.MustCompile(`(?i)^(` + entityNoun +
		`|not|no|is|has|does|was|address|e-?mail|phone|card|balance|status|` +
		`state|type|number|total|amount|price|quantity|currency|country|date|profile|record|data|token|key|secret|` +
		`password|session|role|limit|quota|size|format|service|api|database|error|timeout|pending|` +
		`(?-i:[a-z]{3,}(ed|tion|ment)|[A-Z][a-z]{4,}[^m]ed))\b`)

	// The before patterns match the text that precedes a number. They identify the number as an error code, another
	// kind of code, a status code or a plain value.
	beforeCode = regexp.MustCompile(`(?i)(status|code|error|\berr|errno|sqlstate|\brc|signal)["']?[ :=(\["'#_-]{1,4}$|` +
		`\b(?-i:ORA-|PLS-)$`)
	beforeOtherCode = regexp.MustCompile(`(?i)(zip|post|postal|bar|coupon|promo|discount|voucher|tracking|area|` +
		`verification|` + entityNoun + `)[ _-]?code\W*$`)
	beforeStatus = regexp.MustCompile(`(?i)(^|[:,;>] |[(\[]|\b(https?(/[\d.]+)?|smtp|returned|returns|answered|` +
		`responded|replied|response|said|got|received|with|failed|was|api|upstream|server)[ =_-]+(an? )?)$`)
	beforeValue = regexp.MustCompile(`(?i)(\b` + entityNoun + `|_id|amount|total|size|count|line|found|exist)\W*$`)
	// afterQuantity matches the text that follows a quantity: a unit, a plural, or the rest of a longer number.
	afterQuantity = regexp.MustCompile(`^([-.,:/]\d| ([a-z]*[^\Wsiua]s|[KM]i?B|EUR|USD|GBP)\b)`)
	codeWord      = regexp.MustCompile(`^(E|ERR|HTTP|SQL|PGRST|AADSTS)\d{2,6}$`)
	// afterFunction matches the text that follows a part of a function's name in a panic's error, as in "main.func2".
	afterFunction = regexp.MustCompile(`^\S* at \S+\.go:\d+[,)]`)
	statusWord    = regexp.MustCompile(`^[345]\d\d$`)
)

// maskError replaces the names, ids and numbers in an error. It keeps status codes, error codes, and the function of
// a panic.
func maskError(line string) string {
	line = mask(line, findVariableWords(line), func(before, word, after string) bool {
		return isCode(before, word, after) || strings.Contains(after, ".go:") && afterFunction.MatchString(after)
	})
	return recentNames.get(line, maskNames)
}

var recentNames recent[string]

// maskNames replaces the names in an error whose numbers are masked.
func maskNames(line string) string {
	line = mask(line, findNames(line), func(before, name, _ string) bool {
		return strings.HasSuffix(before, " ") && attributeWords.MatchString(name) || strings.Contains(name, "#")
	})
	return maskedCompounds.ReplaceAllString(line, "#")
}

// span is a part of a line, in bytes.
type span struct{ from, to int }

// findVariableWords finds the matches of [variableWords]. None has a space, so the slow search can skip most words.
func findVariableWords(line string) (found []span) {
	start := 0
	for word := range strings.SplitSeq(line, " ") {
		if mayBeVariable(word) {
			for _, match := range variableWords.FindAllStringIndex(word, -1) {
				found = append(found, span{start + match[0], start + match[1]})
			}
		}
		start += len(word) + len(" ")
	}
	return found
}

// mayBeVariable reports whether a word has a digit, an @, or eight hexadecimal letters in a row.
func mayBeVariable(word string) bool {
	const longHex = 8

	hexLetters := 0
	for _, c := range []byte(word) {
		switch {
		case '0' <= c && c <= '9', c == '@':
			return true
		case 'a' <= c && c <= 'f', 'A' <= c && c <= 'F':
			hexLetters++
		default:
			hexLetters = 0
		}
		if hexLetters == longHex {
			return true
		}
	}
	return false
}

// findNames finds the name in each match of [nameInContext].
func findNames(line string) (found []span) {
	for _, match := range nameInContext.FindAllStringSubmatchIndex(line, -1) {
		for i := 2; i < len(match); i += 2 {
			if match[i] >= 0 {
				found = append(found, span{match[i], match[i+1]})
			}
		}
	}
	return found
}

// mask writes # for each span that is not kept.
func mask(line string, spans []span, keep func(before, word, after string) bool) string {
	const contextBytes = 32

	var out strings.Builder
	copiedUpTo := 0
	for _, s := range spans {
		if !keep(line[max(0, s.from-contextBytes):s.from], line[s.from:s.to], line[s.to:]) {
			out.WriteString(line[copiedUpTo:s.from] + "#")
			copiedUpTo = s.to
		}
	}
	return out.String() + line[copiedUpTo:]
}

// isCode reports whether a word with a digit is a status code or an error code.
func isCode(before, word, after string) bool {
	const maxCodeLength = 6
	switch {
	case codeWord.MatchString(word):
		return !beforeValue.MatchString(before)
	case len(word) > maxCodeLength || afterQuantity.MatchString(after):
		return false
	case beforeCode.MatchString(before):
		return !beforeOtherCode.MatchString(before)
	case !statusWord.MatchString(word):
		return false
	}
	status, _ := strconv.Atoi(word)
	phrase, endsLine := http.StatusText(status), after == "" || strings.HasPrefix(after, "; ")
	// The word is a 3xx, 4xx or 5xx number. It is a status if its reason phrase follows, as in "404 Not Found".
	// Otherwise it must be a known status at the end of the line or follow a word such as "returned", and it must not
	// follow a word such as "order".
	return phrase != "" && strings.HasPrefix(strings.TrimLeft(after, " (:"), phrase) ||
		(phrase != "" && endsLine || beforeStatus.MatchString(before)) && !beforeValue.MatchString(before)
}
