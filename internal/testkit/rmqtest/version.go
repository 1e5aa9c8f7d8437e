package rmqtest

import (
	"fmt"
	"regexp"
	"strings"

	"github.com/hashicorp/go-version"
)

// HasVersion tells whether the broker's version is at least the given one, such as "4.3" or "3.12.1". A release
// candidate counts as its release. It panics when want is not a version: that is a mistake in the test.
func HasVersion(b *Broker, want string) bool {
	have := version.Must(version.NewVersion(b.Version()))
	return have.Core().GreaterThanOrEqual(version.Must(version.NewVersion(want)))
}

var seriesPattern = regexp.MustCompile(`^\d+(\.\d+){0,2}$`)

// checkSeries validates a series, because it becomes part of a directory name and an image name.
func checkSeries(s string) error {
	if !seriesPattern.MatchString(s) {
		return fmt.Errorf("%q is not a RabbitMQ series: want one like \"4.3\"", s)
	}
	return nil
}

// inSeries tells whether version 4.0.5, say, belongs to series 4.0 (or 4).
func inSeries(version, series string) bool {
	return version == series || strings.HasPrefix(version, series+".")
}

// Series returns the series of the broker's version: "4.0" for 4.0.5.
func Series(b *Broker) string {
	parts := strings.SplitN(b.Version(), ".", 3)
	return strings.Join(parts[:min(2, len(parts))], ".")
}
