package command

import (
	"fmt"
	"net/url"
	"os"
	"path/filepath"
	"slices"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/brokers"
)

// sandbox has the flags with which "dev up" derives manifests for a test.
type sandbox struct {
	topology.Sandbox
	dir string
}

// derive replaces the manifests with those for the test, and returns their paths. It writes nothing yet.
func (s sandbox) derive(manifests []topology.Manifest, inputs []string) (paths []string, err error) {
	if s.dir == "" {
		if s.Sandbox != (topology.Sandbox{}) {
			return nil, usagef("--prefix and --max-delay change the manifests: pass --write-to DIR, and load them from there")
		}
		return nil, nil
	}

	namesakes := map[string]int{}
	for _, m := range manifests {
		if m.ConsumerGroup == "" {
			namesakes[m.Topic]++
		}
	}

	for i, m := range manifests {
		if manifests[i], err = brokers.All.Sandbox(m, s.Sandbox); err != nil {
			return nil, usagef("%v", err)
		}
		name := m.Topic
		if m.ConsumerGroup != "" || namesakes[m.Topic] > 1 && m.Group() != "" {
			name += "." + m.Group()
		}
		path := filepath.Join(s.dir, url.QueryEscape(name)+".json")
		switch {
		case slices.Contains(paths, path):
			return nil, usagef("two topics are named %q: pass each in a run with its own --write-to", name)
		case slices.ContainsFunc(inputs, func(input string) bool { return isSameFile(input, path) }):
			return nil, usagef("--write-to would replace the manifest %q: use another directory", path)
		}
		paths = append(paths, path)
	}
	return paths, nil
}

func isSameFile(a, b string) bool {
	first, _ := os.Stat(a)
	second, _ := os.Stat(b)
	return os.SameFile(first, second)
}

// writeManifest saves a manifest, which has no secrets, so that a container of another user can read it.
func writeManifest(path string, m topology.Manifest) error {
	err := os.MkdirAll(filepath.Dir(path), 0o755) //nolint:gosec // see above
	if err == nil {
		err = os.WriteFile(path, m.Encode(), 0o644) //nolint:gosec // see above
	}
	if err != nil {
		return fmt.Errorf("saving the manifest of topic %q: %w", m.Topic, err)
	}
	return nil
}
