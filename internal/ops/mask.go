package ops

import "regexp"

const (
	uuidPattern = `[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}`
	hostPattern = `[\w-]+(\.[\w-]+)+`
)

var (
	// keyWords splits a routing key. A UUID and a cloud region, such as eu-west-1, are one word each.
	keyWords = regexp.MustCompile(`(?i)` + uuidPattern + `|[a-z]{2}-(north|south|east|west|central)+-\d\b|[a-z\d]+`)
	// keyID matches a UUID, a number, a long hexadecimal word, and a word with three digits.
	keyID = regexp.MustCompile(`(?i)^(` + uuidPattern + `|\d+|[0-9a-f]{8,})$|\d.*\d.*\d`)
)

var recentKeys recent[string]

// maskKey replaces the ids in a routing key. It keeps words such as v2 and s3, which name different routes.
func maskKey(key string) string {
	return keyWords.ReplaceAllStringFunc(key, func(word string) string {
		if keyID.MatchString(word) {
			return "#"
		}
		return word
	})
}
