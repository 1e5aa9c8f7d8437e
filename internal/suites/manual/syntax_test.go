package manual

import (
	"encoding/json"
	"os/exec"
	"strings"
	"testing"

	"go.yaml.in/yaml/v4"
)

// checkSyntax passes code to a program that only parses it.
func checkSyntax(t *testing.T, b *block, code, program string, args ...string) {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), program, args...)
	cmd.Stdin = strings.NewReader(code)

	if out, err := cmd.CombinedOutput(); err != nil {
		b.failf("%s: %v: %s", program, err, out)
	}
}

func checkJSON(b *block) {
	if err := json.Unmarshal([]byte(b.code), new(json.RawMessage)); err != nil {
		b.failf("invalid JSON: %v", err)
	}
}

// checkYAML also checks the command of each Compose service that has our image.
func checkYAML(t *testing.T, b *block) {
	t.Helper()
	if err := yaml.Unmarshal([]byte(b.code), new(yaml.Node)); err != nil {
		b.failf("%v", err)
		return
	}
	if !strings.Contains(b.code, "services:") {
		return
	}

	var compose struct {
		Services map[string]struct {
			Image   string
			Command []string
		}
	}
	if err := yaml.Unmarshal([]byte(b.code), &compose); err != nil {
		b.failf("%v", err)
	}
	for _, service := range compose.Services {
		if strings.Contains(service.Image, "redeliver") {
			checkCommand(t, b, service.Command)
		}
	}
}
