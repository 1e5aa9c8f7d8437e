package redeliver

import (
	"path"
	"runtime/debug"
	"slices"
	"strings"
	"sync"
)

// frame is a call in a stack. function starts with its package's path, and line is like "orders.go:42".
type frame struct{ function, line string }

func (f frame) String() string { return path.Base(f.function) + " at " + f.line }

var mainModule = sync.OnceValue(func() string {
	if info, ok := debug.ReadBuildInfo(); ok {
		return info.Main.Path
	}
	return ""
})

// isApplication reports whether the function belongs to the program's own module.
func (f frame) isApplication() bool {
	return strings.HasPrefix(f.function, "main.") ||
		strings.HasPrefix(f.function, mainModule()+"/") || strings.HasPrefix(f.function, mainModule()+".")
}

// panicSite says where a panic began, or returns "". For a panic in a library, it adds the application's call.
func panicSite(stack []byte) string {
	frames := framesBelowPanic(string(stack))
	if len(frames) == 0 {
		return ""
	}

	site := " (in " + frames[0].String()
	if i := slices.IndexFunc(frames, frame.isApplication); i > 0 {
		site += ", from " + frames[i].String()
	}
	return site + ")"
}

// framesBelowPanic parses the result of [debug.Stack], innermost call first, and leaves out the runtime. If a deferred
// function has panicked again, the frames start at the first panic.
func framesBelowPanic(stack string) (frames []frame) {
	start := strings.LastIndex(stack, "\npanic(")
	if start < 0 {
		return nil
	}

	lines := strings.Split(stack[start+1:], "\n")
	for i := 1; i < len(lines); i++ {
		call := lines[i-1]
		file, isFile := strings.CutPrefix(lines[i], "\t")
		arguments := strings.LastIndexByte(call, '(')
		if !isFile || arguments < 0 || !strings.HasSuffix(call, ")") {
			continue
		}

		function := call[:arguments]
		if function == "panic" || strings.HasPrefix(function, "runtime.") || strings.HasPrefix(function, "internal/") {
			continue
		}
		line, _, _ := strings.Cut(path.Base(file), " ")
		frames = append(frames, frame{function, line})
	}
	return frames
}
