package provider

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// TestTroubleshootingHasEveryMessage: who looks a message up finds it. Those that only say what failed ("Could not ...",
// "Invalid ...") are explained there by what follows them. Those in self_explanatory.txt state their own fix.
func TestTroubleshootingHasEveryMessage(t *testing.T) {
	t.Parallel()
	guide, err := os.ReadFile("testdata/self_explanatory.txt")
	if err != nil {
		t.Fatal(err)
	}
	for _, page := range []string{
		"troubleshooting.md", "troubleshooting_sqs.md", "troubleshooting_nats.md", "troubleshooting_redis.md",
		"troubleshooting_kafka.md",
	} {
		text, err := os.ReadFile(filepath.Join("../../templates/guides", page))
		if err != nil {
			t.Fatal(err)
		}
		guide = append(guide, text...)
	}
	var files []string
	for _, dir := range []string{".", "*", "*/*", "../broker/rabbitmq/rmqplan"} {
		sources, err := filepath.Glob(filepath.Join(dir, "*.go"))
		if err != nil {
			t.Fatal(err)
		}
		files = append(files, sources...)
	}
	summary := regexp.MustCompile(`\b(?:[aA]dd(?:Attribute|Broker)?(?:Warning|Error)|newRefusal|newWarning|refuseError)` +
		`\((?:path\.\S+ |diags, |&resp\.Diagnostics, )?(?:fmt\.Sprintf\()?"([^"]+)"`)
	found := 0
	for _, name := range files {
		if strings.HasSuffix(name, "_test.go") {
			continue
		}
		source, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		for _, match := range summary.FindAllSubmatch(source, -1) {
			text := strings.ReplaceAll(string(match[1]), "%q", "...")
			if strings.HasPrefix(text, "Could not ") || strings.HasPrefix(text, "Invalid ") || strings.HasPrefix(text, "Unexpected ") {
				continue
			}
			found++
			// %s is a name, or a broker's own word.
			pattern := strings.ReplaceAll(regexp.QuoteMeta("`"+text+"`"), "%s", `(\.\.\.|\w+)`)
			if !regexp.MustCompile(pattern).Match(guide) {
				t.Errorf("%s: `%s` is not in the guide", name, text)
			}
		}
	}
	if found < 20 {
		t.Errorf("only %d messages were found in the code", found)
	}
}
