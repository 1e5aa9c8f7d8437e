package rmqtopology

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/testtier"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// TestFittedPatternMatchesTheSameNames draws names from all strings of up to four characters, and tries them all.
func TestFittedPatternMatchesTheSameNames(t *testing.T) {
	t.Parallel()
	all := []string{""}
	for i := 0; len([]rune(all[i])) < 4; i++ {
		for _, c := range "a|é\\\t(" {
			all = append(all, all[i]+string(c))
		}
	}
	r := testtier.Rand(t)
	for range 20 {
		share := 0.2 + 0.8*r.Float64()
		names := slices.DeleteFunc(slices.Clone(all[1:]), func(string) bool { return r.Float64() > share })
		plain := anyOf([]string{exactPattern(names[:50]), exactPattern(names[30:])})
		fitted := fitPattern(plain)
		if len(fitted) >= len(plain) {
			t.Fatalf("%d bytes became %d", len(plain), len(fitted))
		}
		pattern := regexp.MustCompile(fitted)
		for _, name := range slices.Concat(all, []string{"aaaaa", "b"}) {
			if got := pattern.MatchString(name); got != slices.Contains(names, name) {
				t.Fatalf("%s matches %q: %t", fitted, name, got)
			}
		}
	}
}

func TestFitPermissions(t *testing.T) {
	t.Parallel()
	var sets []topology.PermissionSet
	for i := range 40 {
		topic := fmt.Sprintf("team-%d.%s", i*7, []string{"orders", "payments", "invoices"}[i%3])
		var names []string
		for _, suffix := range []string{"", "-dlq", "-parked", "-hold-5s", "-hold-30s", "-hold-300s", "-hold-3600s"} {
			names = append(names, topic+suffix)
		}
		sets = append(sets, topology.PermissionSet{Read: exactPattern(names)})
		plain := UnitePermissions(sets)
		got := FitPermissions(plain)
		if len(got.Read) > MaxPatternBytes || len(got.Notes) > 0 || len(plain.Read) <= 1024 && got.Read != plain.Read {
			t.Fatalf("%d topics: %s became %+v", len(sets), plain.Read, got)
		}
	}
	long := exactPattern([]string{strings.Repeat(".", 255), strings.Repeat("*", 255)})
	if got := FitPermissions(topology.PermissionSet{Write: long}); got.Write != long || len(got.Notes) != 1 {
		t.Errorf("names that share nothing gave %+v", got)
	}
}
