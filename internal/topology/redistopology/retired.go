package redistopology

import (
	"math/big"
	"strings"
)

// retiredPrefix gives a record the form of a placeholder that is never due, as [NamedAtPrefix] does. Consumers delete a
// placeholder whose name does not end in a number.
const retiredPrefix = WaitingPrefix + "-9999999999998."

// RetiredRecord is the name of an empty consumer that records a stream from before a rename. The bytes of the stream's
// key are written as one decimal number.
func RetiredRecord(stream string) string {
	return retiredPrefix + new(big.Int).SetBytes([]byte(stream)).String()
}

// ParseRetiredRecord is the reverse of [RetiredRecord].
func ParseRetiredRecord(consumer string) (stream string, isRecord bool) {
	digits, hasPrefix := strings.CutPrefix(consumer, retiredPrefix)
	number, isNumber := new(big.Int).SetString(digits, 10)
	if !hasPrefix || !isNumber {
		return "", false
	}
	return string(number.Bytes()), true
}
