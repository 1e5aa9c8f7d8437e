package topology

import (
	"regexp"
	"slices"
	"strings"
	"unicode/utf8"
)

const causedBy = "\nCaused by: "

var (
	// stackFrame matches a line of a stack trace. Indented lines that follow it belong to the trace too.
	stackFrame = regexp.MustCompile(`^(?:` + strings.Join([]string{
		`\s+\pL{1,3} [\w$<>/@-]+\.[^\s(]+ ?\(|\tat \S+$`,        // Java, and .NET in any language
		`\s+\.\.\. \d+ (more|common frames)|\s*--- .* ---$`,     // their omitted frames
		`\s+at .*:\d+(:\d+)?\)?( \{)?$`,                         // JavaScript
		`Traceback \(most recent call last\):|\s+File ".*", l`,  // Python
		`Stack trace:$|#\d+ (\{main\}|\S+\(\d+\): |\[internal)`, // PHP
		`\s+(from )?\S+:\d+:in `,                                // Ruby
		`goroutine \d+ \[`,
	}, "|") + `)`)
	// goFile matches the second line of a frame of Go. The first line names the function.
	goFile = regexp.MustCompile(`^\t\S+\.(go|s):\d+`)
	// innerStart and outerStart match the text between an exception and its cause or its wrapper.
	innerStart = regexp.MustCompile(`^Caused by: ?|^\s+\[cause\]: |; nested exception is |` +
		` ---> (?:\(Inner Exception #\d+\) )?`)
	outerStart = regexp.MustCompile(`^(?:(The above exception was the direct cause|During handling of the above ` +
		`exception).*:$|Next (?P<type>[\w\\]+(Exception|Error)\b))`)
	// springListener matches the text that Spring puts before a listener's exception.
	springListener = regexp.MustCompile(`(^|: )(Listener (method '[^']*' threw exception|threw exception|failed)(; |$))+`)
	// plainWrapper matches the exceptions that say only that another exception was thrown.
	plainWrapper = regexp.MustCompile(`^[\w.]+\.(ListenerExecutionFailed|Timestamped|TargetInvocation|` +
		`InvocationTarget|UndeclaredThrowable)Exception(: Exception .*)?$`)
	exceptionType = regexp.MustCompile(`^([\w$+]*[.\\][\w$+.\\]+|\w*(Exception|Error))(: |$)`)
)

// RootCause returns an error's innermost exception on one line, without stack frames. The application's wrappers follow
// it, because they too can tell two failures apart. An error of one line without wrappers is returned as it is.
func RootCause(text string) string { return oneLine.Replace(RootCauseLines(text)) }

// RootCauseLines is [RootCause] with the line breaks of each exception's message.
func RootCauseLines(text string) string {
	var chain []string
	for _, exception := range slices.Backward(exceptions(text)) {
		exception = withoutListener(exception)
		repeats := func(cause string) bool {
			message := messageOf(exception)
			return exception == cause || message == cause ||
				strings.HasPrefix(exception, "System.AggregateException: ") && strings.Contains(message, messageOf(cause))
		}
		if len(chain) == 0 || !plainWrapper.MatchString(exception) && !slices.ContainsFunc(chain, repeats) {
			chain = append(chain, exception)
		}
	}
	if len(chain) == 0 { // the error has only frames
		chain = []string{strings.TrimSpace(text)}
	}
	return strings.Join(chain, "; wrapped in ")
}

func withoutListener(exception string) string {
	if !strings.Contains(exception, "Listener ") { // this spares most errors the slow search
		return exception
	}
	if rest := springListener.ReplaceAllString(exception, "$1"); rest != exception && rest != "" {
		return strings.TrimSuffix(rest, ": ")
	}
	return exception
}

// innerHints has a part of each form of innerStart. They spare most errors the slow search.
var innerHints = []string{"Caused by:", "[cause]: ", "; nested exception is ", " ---> "}

func splitAtCauses(line string) []string {
	if !slices.ContainsFunc(innerHints, func(hint string) bool { return strings.Contains(line, hint) }) {
		return []string{line}
	}
	return innerStart.Split(line, -1)
}

var oneLine = strings.NewReplacer(":\n", ": ", "\n", "; ")

// exceptions splits an error into its exceptions, outermost first, and removes their stack frames.
func exceptions(text string) []string {
	var chain, lines []string
	var causes []string // the exceptions that were printed before their wrappers, innermost first
	finish := func() {
		if len(lines) > 0 {
			chain, lines = append(chain, strings.Join(lines, "\n")), nil
		}
	}
	inTrace, all := false, strings.Split(text, "\n")
	for i, line := range all {
		line = strings.TrimRight(line, " \r")
		isIndented := strings.HasPrefix(line, " ") || strings.HasPrefix(line, "\t")
		switch {
		case strings.HasPrefix(line, " ---> "), strings.HasPrefix(strings.TrimSpace(line), "[cause]: "):
		case inTrace && (isIndented || line == "" || line == "}"), stackFrame.MatchString(line), goFile.MatchString(line),
			i+1 < len(all) && i > 0 && goFile.MatchString(all[i+1]):
			inTrace = true
			continue
		case outerStart.MatchString(line):
			// Python and PHP print the cause first.
			finish()
			slices.Reverse(chain)
			causes, chain, line = append(causes, chain...), nil, outerStart.ReplaceAllString(line, "$type")
		}
		inTrace = false
		for j, part := range splitAtCauses(line) {
			if j > 0 {
				finish()
			}
			if part = strings.TrimSpace(part); part != "" {
				lines = append(lines, part)
			}
		}
	}
	finish()
	slices.Reverse(causes)
	return append(chain, causes...)
}

// messageOf returns an exception's text without its type.
func messageOf(exception string) string { return exception[len(exceptionType.FindString(exception)):] }

// withCauses appends the exceptions of a stack trace that caused the exception that text describes.
func withCauses(text, trace string) string {
	causes := exceptions(trace)
	if len(causes) < 2 {
		return text
	}
	described := strings.Join(exceptions(text), "\n")
	at := slices.IndexFunc(causes, func(exception string) bool {
		message := messageOf(exception)
		return described == exception || message != "" && strings.HasSuffix(described, message)
	})
	return strings.Join(append([]string{text}, causes[max(at, 0)+1:]...), causedBy)
}

const (
	// gap stands for the middle of a text. A text of less than minShortened keeps only its start.
	gap          = " ... "
	minShortened = 32
)

// ShortenRunes is [Shorten] with a limit in characters.
func ShortenRunes(text string, limit int) string {
	if utf8.RuneCountInString(text) <= limit {
		return text
	}
	runes := []rune(text)
	if limit < minShortened {
		return string(runes[:limit])
	}
	head := (limit - len(gap)) / 2
	return string(runes[:head]) + gap + string(runes[len(runes)-(limit-len(gap)-head):])
}

// Shorten cuts the middle out of a text of more than limit bytes. It keeps the end, which has a wrapped error's cause.
func Shorten(text string, limit int) string {
	if len(text) <= limit {
		return text
	}
	if limit < minShortened {
		return strings.ToValidUTF8(text[:limit], "")
	}
	head := (limit - len(gap)) / 2
	tail := len(text) - (limit - len(gap) - head)
	for head > 0 && !utf8.RuneStart(text[head]) {
		head--
	}
	for tail < len(text) && !utf8.RuneStart(text[tail]) {
		tail++
	}
	return text[:head] + gap + text[tail:]
}
