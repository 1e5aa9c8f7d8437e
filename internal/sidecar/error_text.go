package sidecar

import (
	"encoding/json"
	"html"
	"regexp"
	"strings"
	"unicode"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

const attributes = `(?:\s(?:[^>"']|"[^"]*"|'[^']*')*)?/?>`

var (
	// htmlMarker recognizes a page by its content, because many frameworks declare every text as HTML.
	htmlMarker = regexp.MustCompile(`<((?i:!doctype html|html|body|title|h1|pre|br|div|style|script)|p)[\s/>]`)
	// hiddenElement also matches an element whose end was not read.
	hiddenElement = regexp.MustCompile(`(?is)<!--.*?(-->|$)|<style\b.*?(</style>|$)|<script\b.*?(</script>|$)|` +
		`<svg\b.*?</svg>|<nav\b.*?</nav>`)
	titleElement = regexp.MustCompile(`(?is)<title\b[^>]*>(.*?)</title>`)
	preOrIndent  = regexp.MustCompile(`(?is)<pre\b.*?</pre>|\n\s+`)
	blockTag     = regexp.MustCompile(`(?i)</?(h\d|p|pre|br|hr|div|li|tr|td|th|dt|dd|header|footer)` + attributes)
	anyTag       = regexp.MustCompile(`<[/!?]?[a-zA-Z][\w:-]*` + attributes)

	// requestDump matches the start of the request and the settings, which Django and ASP.NET print after an exception.
	requestDump = regexp.MustCompile(`\nRequest Method:|\nHEADERS\r?\n===`)
	djangoCause = regexp.MustCompile(`The above exception \((.*)\) was the direct cause`)
)

// errorText returns the cause that an error response reports, on one line of at most maxErrorText bytes.
func errorText(body string, redact func(string) string) string {
	text, isPage := redact(body), false
	if strings.HasPrefix(text, "{") && json.Valid([]byte(text)) {
		text = withoutJSONTrace(text)
	} else {
		if isPage = htmlMarker.MatchString(text); isPage {
			text = pageText(text)
		}
		text = topology.RootCauseLines(withoutRequestDump(redact(text)))
	}
	text = strings.ToValidUTF8(redact(text), "?") // decoding may have restored a secret
	text = strings.Join(strings.FieldsFunc(text, func(r rune) bool { return r == ' ' || !unicode.IsPrint(r) }), " ")
	// The end of an error is often its cause, but the end of a long page or of a partly read body is not.
	if isPage && len(text) > 4*maxErrorText || len(body) >= maxResponseBytes {
		return strings.ToValidUTF8(text[:min(len(text), maxErrorText)], "")
	}
	return topology.Shorten(text, maxErrorText)
}

// pageText returns the visible text of an HTML page. It starts with the title, unless the text repeats the title.
func pageText(page string) string {
	page = preOrIndent.ReplaceAllStringFunc(hiddenElement.ReplaceAllString(page, ""), func(match string) string {
		if match[0] == '<' {
			return match
		}
		return "\n"
	})
	plain := func(markup string) string {
		text := anyTag.ReplaceAllString(blockTag.ReplaceAllString(markup, "\n"), "")
		return strings.TrimSpace(strings.ReplaceAll(html.UnescapeString(text), "\u00a0", " "))
	}
	title, text := plain(titleElement.FindString(page)), plain(titleElement.ReplaceAllString(page, ""))
	if strings.HasPrefix(text, title) {
		return text
	}
	return title + "\n" + text
}

func withoutRequestDump(text string) string {
	parts := requestDump.Split(text, 2)
	if len(parts) < 2 {
		return text
	}
	// Django's traceback follows the request, and starts with the root cause.
	if cause := djangoCause.FindStringSubmatch(parts[1]); cause != nil {
		return parts[0] + "\nCaused by: " + cause[1]
	}
	return parts[0]
}

// withoutJSONTrace removes the stack frames from a JSON object that is too long to quote.
func withoutJSONTrace(text string) string {
	var fields map[string]any
	decoder := json.NewDecoder(strings.NewReader(text))
	decoder.UseNumber()
	if len(text) <= maxErrorText || decoder.Decode(&fields) != nil {
		return text
	}
	for name, value := range fields {
		switch strings.ToLower(name) {
		case "trace", "traces", "traceback", "stack", "stacktrace", "backtrace":
			delete(fields, name)
			if trace, isText := value.(string); isText {
				fields[name] = topology.RootCause(trace)
			}
		}
	}
	var out strings.Builder
	encoder := json.NewEncoder(&out)
	encoder.SetEscapeHTML(false)
	_ = encoder.Encode(fields) // decoded JSON always encodes
	return out.String()
}
