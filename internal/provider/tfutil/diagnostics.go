package tfutil

import (
	"regexp"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/hashicorp/terraform-plugin-framework/diag"
	"github.com/hashicorp/terraform-plugin-framework/path"
)

// Sentence writes an error as the detail of a diagnostic.
func Sentence(err error) string {
	text := err.Error()
	first, size := utf8.DecodeRuneInString(text)
	word, _, _ := strings.Cut(text, " ")
	if unicode.IsLower(first) && !strings.ContainsAny(word, "._") && !strings.HasPrefix(word, "x-") { // an attribute or argument stays what it is
		text = string(unicode.ToUpper(first)) + text[size:]
	}
	if text != "" && !strings.ContainsAny(text[len(text)-1:], ".!?}") {
		text += "."
	}
	return text
}

// attributeForm is how a rule's error begins that is about one attribute: with its name, which says where it is.
var attributeForm = regexp.MustCompile(`^([a-z]+(?:_[a-z]+)*)(?:\.([a-z_]+))?:?$`)

// attributeOf is the attribute that an error begins with. One word alone may be any word, and is none.
func attributeOf(err error) (path.Path, bool) {
	word, _, _ := strings.Cut(err.Error(), " ")
	parts := attributeForm.FindStringSubmatch(word)
	if parts == nil || !strings.ContainsAny(word, "._") {
		return path.Empty(), false
	}
	at := path.Root(parts[1])
	if parts[2] != "" {
		at = at.AtName(parts[2])
	}
	return at, true
}

// AddError adds an error of doing something to an object, at the attribute that it begins with. notes follow it.
func AddError(diags *diag.Diagnostics, summary string, err error, notes ...string) {
	if err == nil {
		return
	}
	detail := Sentence(err) + strings.Join(notes, "")
	if at, ok := attributeOf(err); ok {
		diags.AddAttributeError(at, summary, detail)
	} else {
		diags.AddError(summary, detail)
	}
}
