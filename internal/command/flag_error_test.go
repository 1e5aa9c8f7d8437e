package command_test

import (
	"strings"
	"testing"
)

func TestUnreadableNumbersExplainTheirFormat(t *testing.T) {
	b := offline(t)
	for line, want := range map[string]string{
		"consume --reject-on 4xx":                `"4xx" for --reject-on: list each number, separated by commas`,
		"consume --park-on 415,42x":              "such as 415",
		"consume --max-message-size 10MB":        "without a unit (park bodies above this many bytes)",
		"consume --workers 99999999999999999999": "use a smaller number",
		"dlq summary --json":                     "use -o json",
		"consume --rate 5/s":                     "use a number without a unit",
		"consume --allow-remote=yes":             "use true or false",
		"dlq replay --limit ten":                 `"ten" for --limit: use a whole number`,
	} {
		b.run(strings.Fields(line)...).exits(2).says(want)
	}
}
