package secret

import (
	"cmp"
	"encoding/base64"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

func write(t *testing.T, name, text string) string {
	t.Helper()
	testkit.Must(t, os.WriteFile(name, []byte(text), 0o600))
	return name
}

func want(t *testing.T, source Source, text string) {
	t.Helper()
	if got, err := source(); got != text || err != nil {
		t.Errorf("got %q, %v; want %q", got, err, text)
	}
}

func TestFileDecodes(t *testing.T) {
	t.Parallel()
	name := filepath.Join(t.TempDir(), "secret")
	for content, text := range map[string]string{
		"\ufeffpw\r\n": "pw", "\xff\xfep\x00w\x00\r\x00\n\x00": "pw", "p\xe9": "p\xe9",
	} {
		want(t, File(write(t, name, content)), text)
	}
	_, err := File(write(t, name, strings.Repeat("y", maxSize+1)))()
	if err == nil || !strings.Contains(err.Error(), "larger than 1 MiB") {
		t.Errorf("a file over the limit: %v", err)
	}

	if _, err := File(write(t, name, "p\x00w\x00"))(); !errors.Is(err, topology.ErrEncoding) {
		t.Errorf("UTF-16 without a byte order mark: %v", err)
	}
}

func TestFileOutlastsItsAbsence(t *testing.T) {
	t.Parallel()
	name := filepath.Join(t.TempDir(), "hunter2")
	source := File(name)
	if _, err := source(); !errors.Is(err, os.ErrNotExist) || strings.Contains(err.Error(), "hunter2") {
		t.Errorf("a file that was never there: %v", err)
	}
	write(t, name, "first")
	want(t, source, "first")
	testkit.Must(t, os.Remove(name))
	want(t, source, "first")
	write(t, name, "")
	want(t, source, "first")
	write(t, name, "other")
	want(t, source, "other")
}

func TestWhatMayReplaceAText(t *testing.T) {
	t.Parallel()
	jwt := func(header string, lifetime time.Duration, signature string) string {
		claims := fmt.Appendf(nil, `{"exp":%d}`, time.Now().Add(lifetime).Unix())
		return header + "." + base64.RawURLEncoding.EncodeToString(claims) + "." + signature
	}
	valid, next := jwt("h", time.Hour, "abcd"), jwt("h", 2*time.Hour, "efgh")
	const pem = "-----BEGIN X-----\nx\n-----END X-----\n"
	for name, c := range map[string]struct {
		last, text string
		age        time.Duration
		want       bool
	}{
		"a password":                      {"old\n", "new\n", 0, true},
		"no line breaks":                  {"old", "new", 0, true},
		"blank":                           {"old", " \n", time.Hour, false},
		"a line that is being written":    {"old\n", "ne", 0, false},
		"a line that stays unfinished":    {"old\n", "new", writeTime, true},
		"a bundle":                        {pem, pem + pem, 0, true},
		"half a bundle":                   {pem, pem + pem[:20], time.Hour, false},
		"a token":                         {valid + "\n", next, 0, true},
		"half a token":                    {valid, next[:10], time.Hour, false},
		"half a signature":                {"Bearer " + valid, "Bearer " + next[:len(next)-1], time.Hour, false},
		"a token of a shorter key":        {valid, jwt("other", time.Hour, "a"), 0, true},
		"an expired token":                {valid, jwt("h", -time.Hour, "efgh"), 0, false},
		"anything after an expired token": {jwt("h", -time.Hour, "abcd"), "opaque", 0, true},
	} {
		if got := isUsable(c.text, c.last, c.age); got != c.want {
			t.Errorf("%s: usable is %t", name, got)
		}
	}
}

func TestParseKeepsWhatBelongsTogether(t *testing.T) {
	t.Parallel()
	a, b := filepath.Join(t.TempDir(), "a"), filepath.Join(t.TempDir(), "b")
	pair := Parse(func(texts []string) (string, error) {
		if texts[0] != texts[1] {
			return "", errors.New("no pair")
		}
		return texts[0], nil
	}, File(write(t, a, "0")), File(write(t, b, "1")))
	if _, err := pair(); err == nil {
		t.Error("no error before the first pair")
	}
	write(t, a, "1")
	want(t, pair, "1")
	write(t, a, "2")
	want(t, pair, "1")
	write(t, b, "2")
	want(t, pair, "2")
}

func TestSetting(t *testing.T) {
	t.Parallel()
	type texts = map[string]string
	file := write(t, filepath.Join(t.TempDir(), "token"), "filed")
	for _, c := range []struct {
		given, env texts
		want       string
	}{
		{nil, texts{"token": "env", "token_file": file}, "filed"},
		{texts{"token": "given"}, texts{"token_file": file}, "given"},
		{texts{"token_file": file}, texts{"token": "env"}, "filed"},
		{nil, texts{"token": "env"}, "env"},
	} {
		source, _ := Setting("token", c.given, func(name string) string { return cmp.Or(c.given[name], c.env[name]) })
		want(t, source, c.want)
	}
}
