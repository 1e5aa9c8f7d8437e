package command

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"slices"

	"github.com/redeliver/terraform-provider-redeliver/internal/ops"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

// consumedManifests reads manifests for the library. With follow, each one is read again from its place in its file.
func (a *app) consumedManifests(ctx context.Context, files []string, follow bool) ([]redeliver.Manifest, error) {
	for _, name := range files {
		if info, err := os.Stat(name); follow && (name == "-" || err == nil && !info.Mode().IsRegular()) {
			return nil, usagef("--follow cannot read %s again: pass a regular file", fileName(name))
		}
	}
	found, err := a.sources(ctx, files...)
	if err != nil {
		return nil, err
	}
	manifests := make([]redeliver.Manifest, len(found))
	for i, s := range found {
		doc, err := s.manifest()
		switch {
		case err != nil:
		case follow:
			manifests[i], err = redeliver.FollowManifest(ctx, a.reread(s), 0)
		default:
			manifests[i], err = redeliver.ParseManifest(doc.Encode())
		}
		if err != nil {
			return nil, err
		}
	}
	return manifests, nil
}

func (a *app) reread(s source) redeliver.ManifestSource {
	return func(ctx context.Context) ([]byte, error) {
		raw, err := a.readFile(ctx, s.file)
		if err != nil {
			return nil, err
		}
		found, err := findManifests(raw)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", s.file, err)
		}
		// An address can have an index, which an edit gives to another topic.
		i := slices.IndexFunc(found, func(other source) bool {
			return other.address == s.address && (len(found) == 1 || other.topic() == s.topic())
		})
		if i < 0 {
			return nil, fmt.Errorf("%s no longer has the manifest of topic %q: restore it, or restart the command",
				s.name(), s.topic())
		}
		found[i].file = s.file
		_, err = found[i].manifest()
		return found[i].text, err
	}
}

func isRegularFile(name string) bool {
	info, err := os.Stat(name)
	return name != "-" && err == nil && info.Mode().IsRegular()
}

// followedTopics reads the files for each call. If one is unusable, it keeps the last manifests and adds a note.
func (a *app) followedTopics(files []string, last ops.Discovered) topicSource {
	return func(ctx context.Context) (ops.Discovered, error) {
		manifests, err := a.manifests(ctx, files)
		if err = cmp.Or(err, a.checkPlace(manifests...)); err != nil {
			last.Notes = []string{"the previous manifests stay in use: " + err.Error()}
		} else {
			last = ops.Discovered{Manifests: manifests}
		}
		return last, nil
	}
}
