package plansummary

import (
	"net/url"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// secrets has the texts to mask. They also match by their letters and digits alone, because a derived name or a
// pattern changes the case and the punctuation of a name.
type secrets map[string]bool

// distinctLength is the length from which a secret also matches inside a word.
const distinctLength = 6

func (s secrets) addAll(values ...value) {
	for _, leaf := range (value{items: values}).leaves() {
		if leaf.isString || len(leaf.text) >= distinctLength {
			s.add(leaf.text)
		}
	}
}

func (s secrets) add(text string) {
	if text == "" {
		return
	}

	spellings := []string{
		text, strings.TrimSuffix(text, ".fifo"), url.PathEscape(text), strconv.Quote(text), topology.CanonicalJSON(text),
	}
	s[text] = true
	for _, spelling := range spellings {
		if letters, _ := lettersOf(spelling); letters != "" {
			s[letters] = true
		}
	}
}

func isLetterOrDigit(r rune) bool { return unicode.IsLetter(r) || unicode.IsDigit(r) }

// runeIndexes returns for each byte of a text the index of its rune.
func runeIndexes(runes []rune) []int {
	var positions []int
	for i, r := range runes {
		for range utf8.RuneLen(r) {
			positions = append(positions, i)
		}
	}
	return positions
}

// lettersOf returns a text's letters and digits in lower case, and for each of their bytes the index of its rune.
func lettersOf(text string) (letters string, positions []int) {
	var kept []byte
	for i, r := range []rune(text) {
		if isLetterOrDigit(r) {
			kept = utf8.AppendRune(kept, unicode.ToLower(r))
		}
		for len(positions) < len(kept) {
			positions = append(positions, i)
		}
	}
	return string(kept), positions
}

// cover reports for each rune of a text whether it is part of a secret.
func (s secrets) cover(text string) []bool {
	runes := []rune(text)
	covered := make([]bool, len(runes))
	letters, positions := lettersOf(text)

	s.mark(covered, runes, letters, positions)
	s.mark(covered, runes, string(runes), runeIndexes(runes))
	return covered
}

// mark covers the secrets in one spelling of a text. The parameter positions has the rune of each of its bytes.
func (s secrets) mark(covered []bool, runes []rune, spelling string, positions []int) {
	isBoundary := func(i int) bool { return i < 0 || i == len(runes) || !isLetterOrDigit(runes[i]) }

	for secret := range s {
		for at := 0; strings.Contains(spelling[at:], secret); at++ {
			at += strings.Index(spelling[at:], secret)
			first := positions[at]
			last := positions[at+len(secret)-1]

			if len(secret) >= distinctLength || isBoundary(first-1) && isBoundary(last+1) {
				for i := first; i <= last; i++ {
					covered[i] = true
				}
			}
		}
	}
}

func (s secrets) masked(text string) string {
	var out strings.Builder
	covered := s.cover(text)
	for i, r := range []rune(text) {
		switch {
		case !covered[i]:
			out.WriteRune(r)
		case i == 0 || !covered[i-1]:
			out.WriteString(sensitiveText)
		}
	}
	return out.String()
}

func (s secrets) mask(texts ...*string) {
	for _, text := range texts {
		*text = s.masked(*text)
	}
}

// masks has the secrets of a plan.
type masks struct {
	// everywhere has the names, from which other names derive.
	everywhere secrets
	// supplied has the values of the provider block. They are masked only in the texts that can show them.
	supplied secrets
}

func (m masks) maskSummary(summary *Summary) {
	for i := range summary.Topics {
		t := &summary.Topics[i]
		m.everywhere.mask(&t.Name, &t.Location, &t.ConsumerGroup)
		m.supplied.mask(&t.Location)
		m.maskResources(t.Resources)
		if t.Redeploy != nil {
			m.everywhere.mask(&t.Redeploy.Advice)
		}
	}

	m.maskResources(summary.Others)

	for i := range summary.Checks {
		c := &summary.Checks[i]
		m.maskAddress(&c.Address)
		for j := range c.Messages {
			m.everywhere.mask(&c.Messages[j])
			m.supplied.mask(&c.Messages[j])
		}
	}
}

func (m masks) maskAddress(address *string) {
	*address = instanceKey.ReplaceAllStringFunc(*address, m.everywhere.masked)
}

func (m masks) maskResources(resources []Resource) {
	for i := range resources {
		r := &resources[i]
		m.maskAddress(&r.Address)
		m.maskAddress(&r.MovedFrom)
		m.maskChanges(r.Edits)

		for j := range r.SharedBy {
			m.everywhere.mask(&r.SharedBy[j])
		}
		for j := range r.Drift {
			m.everywhere.mask(&r.Drift[j].Name)
			m.maskChange(&r.Drift[j].Change)
		}
		for j := range r.Objects {
			o := &r.Objects[j]
			m.everywhere.mask(&o.Name, &o.Successor, &o.Effect)
			m.maskChanges(o.Settings)
		}
	}
}

func (m masks) maskChanges(changes []Change) {
	for i := range changes {
		m.maskChange(&changes[i])
	}
}

func (m masks) maskChange(c *Change) {
	if c.showsSupplied() {
		m.supplied.mask(&c.Setting, &c.Old, &c.New, &c.Effect)
	}
	m.everywhere.mask(&c.Setting, &c.Old, &c.New, &c.Effect)
}
