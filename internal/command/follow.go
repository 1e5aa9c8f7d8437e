package command

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/ops"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

// followMode says whether the sidecar reads its manifest files again.
type followMode uint8

const (
	// followNever is --follow=false.
	followNever followMode = iota
	// followByDefault follows the regular files, and only logs a file that it cannot use.
	followByDefault
	// followAlways is an explicit --follow. It refuses other inputs, and an unusable file degrades health.
	followAlways
)

func followModeOf(value, isExplicit bool) followMode {
	switch {
	case !value:
		return followNever
	case isExplicit:
		return followAlways
	default:
		return followByDefault
	}
}

func (mode followMode) follows(file string) bool {
	if mode == followByDefault {
		// A name such as /dev/stdin can stand for a regular file, which not every system opens anew.
		return isRegularFile(file) && !strings.HasPrefix(file, "/dev/std") && !strings.HasPrefix(file, "/dev/fd/")
	}
	return mode == followAlways
}

// consumerManifests reads manifests as the consumer library's type. The library polls the files that the mode follows.
func (a *app) consumerManifests(ctx context.Context, files []string, mode followMode) ([]redeliver.Manifest, error) {
	for _, name := range files {
		info, err := os.Stat(name)
		isStream := name == "-" || err == nil && !info.Mode().IsRegular() && !info.IsDir()
		if isStream && mode == followAlways {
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
		case mode.follows(s.file):
			manifests[i], err = redeliver.FollowManifest(ctx, whileUnchanged(s.file, a.reloader(s)), 0)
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

// settledAfter is the age from which another write to a file changes its modification time.
const settledAfter = 2 * time.Second

// whileUnchanged repeats the last result of read until the file changes. Terraform's JSON can have many megabytes, and
// each of its topics polls it.
func whileUnchanged(file string, read redeliver.ManifestSource) redeliver.ManifestSource {
	var lastInfo os.FileInfo
	var lastText []byte
	return func(ctx context.Context) ([]byte, error) {
		info, statErr := os.Stat(file)
		isSameFile := statErr == nil && lastInfo != nil && os.SameFile(info, lastInfo)
		if isSameFile && info.Size() == lastInfo.Size() && info.ModTime().Equal(lastInfo.ModTime()) {
			return lastText, nil
		}

		isSettled := statErr == nil && time.Since(info.ModTime()) >= settledAfter
		text, err := read(ctx)
		lastInfo = nil
		if err == nil && isSettled {
			lastInfo = info
			lastText = text
		}
		return text, err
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
