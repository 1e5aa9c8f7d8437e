package command

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"os"
	"slices"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/ops"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

// consumerManifests reads manifests as the consumer library's type. If follow is set, the library polls each manifest's
// file for changes.
func (a *app) consumerManifests(ctx context.Context, files []string, follow bool) ([]redeliver.Manifest, error) {
	for _, name := range files {
		if info, err := os.Stat(name); follow && (name == "-" || err == nil && !info.Mode().IsRegular() && !info.IsDir()) {
			return nil, usagef("--follow cannot read %s again: pass a regular file or a directory", fileName(name))
		}
	}
	sources, err := a.sources(ctx, files...)
	if err != nil {
		return nil, err
	}
	manifests := make([]redeliver.Manifest, len(sources))
	for i, s := range sources {
		doc, err := s.manifest()
		switch {
		case err != nil:
		case follow:
			manifests[i], err = redeliver.FollowManifest(ctx, a.reloader(s), 0)
		default:
			manifests[i], err = redeliver.ParseManifest(doc.Encode())
		}
		if err != nil {
			return nil, err
		}
	}
	return manifests, nil
}

// reloader returns a function that rereads the file of the manifest s, and returns that manifest's current text.
func (a *app) reloader(s source) redeliver.ManifestSource {
	return func(ctx context.Context) ([]byte, error) {
		raw, err := a.readFile(ctx, s.file)
		if err != nil {
			return nil, err
		}
		sources, err := findManifests(raw)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", s.file, err)
		}
		// A Terraform address can contain an index, which may refer to another topic after an edit. So compare the
		// topic and the group too.
		i := slices.IndexFunc(sources, func(other source) bool {
			return other.address == s.address && (len(sources) == 1 || other.topic() == s.topic())
		})
		isSameGroup := func(other source) bool { return other.topic() == s.topic() && other.group() == s.group() }
		isOtherGroup := i >= 0 && !isSameGroup(sources[i]) && slices.ContainsFunc(sources, isSameGroup)
		if i < 0 || isOtherGroup {
			return nil, fmt.Errorf("%s no longer has the manifest of topic %q: restore it, or restart the command",
				s.name(), s.topic())
		}
		sources[i].file = s.file
		_, err = sources[i].manifest()
		return sources[i].text, err
	}
}

// warnOfNewFiles logs each manifest file that joins a directory, because a running sidecar takes no new topic. known
// has the files from before the sidecar read its manifests.
func warnOfNewFiles(ctx context.Context, args, known []string, log *slog.Logger) {
	for ; ctx.Err() == nil; time.Sleep(redeliver.DefaultPollInterval) {
		for _, name := range expand(args...) {
			if !slices.Contains(known, name) && isRegularFile(name) {
				known = append(known, name)
				log.Warn("a manifest file is new: restart the command to consume its topic", "file", name)
			}
		}
	}
}

// canReread reports whether all arguments are regular files, or directories of them.
func (a *app) canReread(args []string) bool {
	return !slices.ContainsFunc(args, func(s string) bool { return !isRegularFile(expand(s)[0]) || !a.isManifests(s) })
}

func isRegularFile(name string) bool {
	info, err := os.Stat(name)
	return name != "-" && err == nil && info.Mode().IsRegular()
}

// reloadingTopics returns a function that reads the files and directories again on each call. If a file is
// unusable, the function keeps the previous manifests and adds a note.
func (a *app) reloadingTopics(files []string, lastGood ops.Discovered) topicSource {
	return func(ctx context.Context) (ops.Discovered, error) {
		manifests, err := a.manifests(ctx, files)
		if err = cmp.Or(err, a.checkPlace(manifests...)); err != nil {
			lastGood.Notes = []string{"the previous manifests stay in use: " + err.Error()}
		} else {
			lastGood = ops.Discovered{Manifests: manifests}
		}
		return lastGood, nil
	}
}
