package harness

import (
	"cmp"
	"fmt"
	"os"
	"runtime"
	"strings"
)

// machine is the computer at the start of a measurement. Its details come from /proc, and are 0 outside Linux.
type machine struct {
	description string
	load        float64
}

func describeMachine() machine {
	processor := cmp.Or(procField("cpuinfo", "model name"), "an unknown processor")
	gib := leadingNumber(procField("meminfo", "MemTotal")) / (1 << 20)
	return machine{
		description: fmt.Sprintf("%d cores of %s, %.0f GiB, %s %s/%s",
			runtime.NumCPU(), processor, gib, runtime.Version(), runtime.GOOS, runtime.GOARCH),
		load: loadAverage(),
	}
}

// loadAverage returns the load of the last minute.
func loadAverage() float64 { return leadingNumber(readProc("loadavg")) }

// PeakMemory returns the largest resident memory of a running process so far, in bytes, or 0 if it has ended.
func PeakMemory(pid int) float64 {
	return 1024 * leadingNumber(procField(fmt.Sprint(pid, "/status"), "VmHWM"))
}

// procField returns the value of the first line "name: value".
func procField(file, name string) string {
	for line := range strings.Lines(readProc(file)) {
		if key, value, _ := strings.Cut(line, ":"); strings.TrimSpace(key) == name {
			return strings.TrimSpace(value)
		}
	}
	return ""
}

func readProc(file string) string {
	text, _ := os.ReadFile("/proc/" + file) // a missing file is empty
	return string(text)
}

func leadingNumber(text string) (n float64) {
	_, _ = fmt.Sscan(text, &n) // it stays 0 without a number
	return n
}
