package sidecar

import (
	"bytes"
	"regexp"
	"strings"
)

// phpFatalError matches what PHP prints when a script dies, as HTML or as text. One of its groups is the error's kind.
var phpFatalError = regexp.MustCompile(
	`(?s)(?:<br />\s*)?<b>((?:Fatal|Parse) error)</b>: .*? on line <b>\d+</b>|` +
		`(?:^|\n)((?:Fatal|Parse) error): .*? on line \d+`)

// phpLine is part of every such error.
const phpLine = " on line "

// phpCrash returns PHP's fatal error in an answer, or "". Without a php.ini, PHP sends it with the status 200. An error
// that the message has too does not count, because the application may echo the message.
func phpCrash(answer string, message []byte) string {
	if !strings.Contains(answer, phpLine) {
		return ""
	}

	for _, match := range phpFatalError.FindAllStringSubmatch(answer, -1) {
		// Compare only the words, because an echo may be encoded differently.
		kind := match[1] + match[2]
		isEcho := bytes.Contains(message, []byte(kind)) && bytes.Contains(message, []byte(phpLine))
		if !isEcho {
			return match[0]
		}
	}
	return ""
}
