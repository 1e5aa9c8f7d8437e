package command

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"github.com/redeliver/terraform-provider-redeliver/internal/ops"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/brokers"
)

// maxStateSize is the size limit of Terraform's JSON in bytes.
const maxStateSize = 128 << 20

// maxListedManifests is the number of manifests that an error lists.
const maxListedManifests = 20

// manifest reads the one manifest that a file has, or that --topic selects in it.
func (a *app) manifest(ctx context.Context, name string) (topology.Manifest, error) {
	sources, err := a.sources(ctx, name)
	if err != nil {
		return topology.Manifest{}, err
	}
	if len(sources) > 1 {
		return topology.Manifest{}, usagef("%s has %d manifests, but this command needs one: %s:%s",
			fileName(name), len(sources), howToSelect(sources), listSources(sources))
	}
	return sources[0].manifest()
}

// manifests reads all manifests in the files, or only the manifests that --topic selects.
func (a *app) manifests(ctx context.Context, names []string) ([]topology.Manifest, error) {
	sources, err := a.sources(ctx, names...)
	if err != nil {
		return nil, err
	}
	out := make([]topology.Manifest, len(sources))
	for i, s := range sources {
		if out[i], err = s.manifest(); err != nil {
			return nil, err
		}
	}
	return out, nil
}

// sources reads the files and directories, and returns the manifests that --topic selects. Each source is one undecoded
// manifest, with its file and its Terraform address, if any. The result is never empty. A manifest that a file has
// twice, as a resource and as an output for example, is returned once.
func (a *app) sources(ctx context.Context, names ...string) ([]source, error) {
	var all, matches []source
	for _, name := range expand(names...) {
		raw, err := a.readFile(ctx, name)
		if err != nil {
			return nil, err
		}
		sources, err := findManifests(raw)
		if err != nil {
			sources = []source{{err: err}}
		}
		for i := range sources {
			sources[i].file = fileName(name)
		}
		all = append(all, distinct(sources)...)
		sources = slices.DeleteFunc(sources, func(s source) bool { return !a.selector.matchesSource(s) })
		matches = append(matches, distinct(sources)...)
	}
	if len(matches) == 0 {
		return nil, usagef("%s matches no manifest: %s:%s", a.selector, howToSelect(all), listSources(all))
	}
	a.allSources = all

	var brokerNames []string
	for _, s := range matches {
		brokerNames = append(brokerNames, s.summary().Broker)
	}
	a.useBrokers(brokerNames...)
	return matches, nil
}

// expand replaces each directory with its files that a shell finds for *.json. In a mounted ConfigMap, those are the
// links that stay valid when Kubernetes swaps ..data. A directory without such files stays, and fails when it is read.
func expand(names ...string) (files []string) {
	for _, name := range names {
		entries, _ := fs.Glob(os.DirFS(name), "[^.]*.json")
		if len(entries) == 0 {
			files = append(files, name)
		}
		for _, entry := range entries {
			files = append(files, filepath.Join(name, entry))
		}
	}
	return files
}

// readFile reads the file that an argument names; - is standard input.
func (a *app) readFile(ctx context.Context, name string) ([]byte, error) {
	if name == "-" {
		if a.hasReadStdin {
			return nil, usagef("standard input (-) is given twice, but can be read only once: use files for the other manifests")
		}
		a.hasReadStdin = true
	}
	raw, err := readInput(ctx, a.std.In, name, atMost(maxStateSize))
	if errors.As(err, new(topology.TooLargeError)) {
		err = fmt.Errorf("%w: %s", err, topology.HowToSaveManifest)
	} else if errors.Is(err, syscall.EISDIR) {
		err = errors.New("the directory has no *.json file")
	}
	if err != nil {
		return nil, fmt.Errorf("reading %s: %w", fileName(name), err)
	}
	return raw, nil
}

// readInput reads a file, or stdin if name is -. Ctrl-C interrupts it, also while a named pipe has no writer.
func readInput[T any](ctx context.Context, stdin io.Reader, name string, read func(io.Reader) (T, error)) (T, error) {
	return ops.Await(ctx, func() (T, error) {
		if name == "-" {
			return read(stdin)
		}
		return readPath(name, read)
	})
}

func readPath[T any](path string, read func(io.Reader) (T, error)) (none T, _ error) {
	file, err := os.Open(path)
	if err != nil {
		return none, err
	}
	defer file.Close()
	return read(file)
}

func atMost(limit int) func(io.Reader) ([]byte, error) {
	return func(r io.Reader) ([]byte, error) { return topology.ReadAtMost(r, limit) }
}

func (s source) decode() (topology.Manifest, error) {
	if s.err != nil {
		return topology.Manifest{}, s.err
	}
	return brokers.All.Decode(s.text)
}

// manifest calls [source.decode], and prefixes an error with the file name and the Terraform address.
func (s source) manifest() (topology.Manifest, error) {
	m, err := s.decode()
	if err != nil {
		return m, fmt.Errorf("%s: %w", sanitize(s.name()), err)
	}
	if isRegularFile(s.file) {
		if m.FileArgs = ops.ShellQuote(s.file); s.address != "" {
			m.FileArgs += " --topic " + ops.ShellQuote(s.address)
		}
	}
	return m, nil
}

func (s source) name() string {
	if s.address == "" {
		return s.file
	}
	return s.file + ": " + s.address
}

// topic is the topic's name, even if the manifest is invalid. It is empty if the manifest has none.
func (s source) topic() string { return s.summary().Topic }

// group is the topic's consumer group. It is empty if the manifest has none, or is invalid.
func (s source) group() string {
	m, _ := s.decode()
	return m.Group()
}

type manifestSummary struct {
	Topic  string `json:"topic"`
	Broker string `json:"broker"`
}

func (s source) summary() (m manifestSummary) {
	text, _ := topology.ManifestJSON(s.text)
	_ = json.Unmarshal(text, &m)
	return m
}

// matches reports whether --topic selects s. An unreadable file always matches, so that its error is reported.
func (s source) matches(selector string) bool {
	if selector == "" || selector == s.address {
		return true
	}
	topic := s.topic()
	return topic == selector || topic == "" && s.address == ""
}

// distinct drops every valid manifest that equals an earlier manifest.
func distinct(sources []source) []source {
	if len(sources) < 2 {
		return sources
	}
	seen := map[string]bool{}
	return slices.DeleteFunc(slices.Clone(sources), func(s source) bool {
		m, err := s.decode()
		if err != nil {
			return false
		}
		key := string(m.Encode())
		isDuplicate := seen[key]
		seen[key] = true
		return isDuplicate
	})
}

// listSources lists the values that --topic and --consumer-group accept, one manifest per line.
func listSources(sources []source) string {
	var list strings.Builder
	for i, s := range sources {
		if i == maxListedManifests {
			fmt.Fprintf(&list, "\n  and %d more; \"redeliver manifest validate\" lists them all", len(sources)-i)
			break
		}
		label := s.topic()
		if m, err := s.decode(); err == nil {
			label += " (" + brokers.All.Location(m) + ")"
		}
		if group := s.group(); group != "" {
			label += "  --consumer-group " + ops.ShellQuote(group)
		}
		list.WriteString("\n  " + sanitize(strings.TrimSpace(label+"  "+s.address)))
	}
	return list.String()
}

// fileName returns the name of a file argument for use in output and errors.
func fileName(name string) string {
	if name == "-" {
		return "standard input"
	}
	return name
}
