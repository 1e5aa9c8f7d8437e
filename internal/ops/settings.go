package ops

import (
	"fmt"
	"maps"
	"strings"

	"github.com/redeliver/terraform-provider-redeliver/internal/util/each"
)

// URLSetting returns the settings that a broker's URL flag gives. envName returns the environment variable of a
// setting.
func URLSetting(flag, url string, envName func(string) string) (map[string]string, error) {
	switch {
	case strings.Contains(url, "@"):
		return nil, Invalidf("--%s contains credentials, which other users can see in the process list: set %s and %s instead",
			flag, envName("username"), envName("password"))
	case url != "":
		return map[string]string{"url": url}, nil
	}
	return map[string]string{}, nil
}

// Login returns the settings that the command's flags for credentials and TLS give, by the names of the provider's
// attributes. It may be nil.
type Login func() map[string]string

// AddTo adds the settings to those of other flags.
func (l Login) AddTo(settings map[string]string) map[string]string {
	if l != nil {
		maps.Copy(settings, l())
	}
	return settings
}

// UnreadableStream is a stream that discovery could not read, with the reason.
type UnreadableStream struct{ Stream, Reason string }

func (u UnreadableStream) String() string { return fmt.Sprintf("queue %q: %s", u.Stream, u.Reason) }

// UnreadableNotes formats unreadable streams.
func UnreadableNotes(unread []UnreadableStream) []string {
	return each.Map(unread, UnreadableStream.String)
}
