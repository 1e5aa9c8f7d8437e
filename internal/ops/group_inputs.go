package ops

import (
	"regexp"
	"slices"
	"strconv"
	"strings"
)

const (
	// manyInputs is the number of values from which a quotation counts as input. Fewer values name different causes.
	manyInputs = 5
	// maxQuotations is the number of bits in [grouping.inputs]. maxSplitBytes bounds the memory of a group.
	maxQuotations, maxSplitBytes = 64, 4096
	// labelBytes is how much text before a quotation can be its label.
	labelBytes = 16
)

var (
	// quotation captures the innermost text in quotes or brackets, or a value in braces.
	quotation = regexp.MustCompile(`((?:\B|\bb)['"\x60‘“„«](?:[^'"\x60‘’“”»]|\b['’]\b)*['"\x60’“”»]|` +
		`\B[(\[](?:[^'"\x60()\[\]]|\b'\b)*[)\]]|=\{[^=]*\})(?:$|[^\pL\pN_#\\])`)
	// wholeCause matches a label, a gap for its quotation, and the end of the value, as in KeyError: 'sku'.
	// It also matches the gap after a word that names a part of the program.
	wholeCause = regexp.MustCompile(`(?i)(err|error|exception|message|msg|reason|desc|code|body)"? ?[:=(] ?@([,;)}]|$)|` +
		`\b(attribute|property|reading|field|column|relation|method|function|parameter|class|module|named) @`)
)

var recentQuotations recent[[]string]

// splitQuotations splits a masked error so that the odd parts are quotations. A quotation that still has a
// digit has a code, and is left in the text around it.
func splitQuotations(text string) (parts []string) {
	end := 0
	for _, match := range quotation.FindAllStringSubmatchIndex(text, maxQuotations) {
		quoted, around := text[match[2]:match[3]], text[max(0, match[2]-labelBytes):match[2]]+"@"+text[match[3]:match[1]]
		if len(text) <= maxSplitBytes && !wholeCause.MatchString(around) && !strings.ContainsAny(quoted, "0123456789") {
			parts, end = append(parts, text[end:match[2]], quoted), match[3]
		}
	}
	return append(parts, text[end:])
}

// inputFinder learns which quotations of an error are input. It has their first values, by template and position.
type inputFinder map[string][]string

// learn notes a group's quotations, and returns the [grouping.inputs] of its template so far.
func (f inputFinder) learn(g Group) (inputs uint64) {
	for i := range len(g.parts) / 2 {
		at, value := g.template+strconv.Itoa(i), g.parts[2*i+1]
		if len(f[at]) < manyInputs && !slices.Contains(f[at], value) {
			f[at] = append(f[at], value)
		}
		if len(f[at]) == manyInputs {
			inputs |= 1 << i
		}
	}
	return inputs
}
