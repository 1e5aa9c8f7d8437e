package harness

import (
	"errors"
	"fmt"
	"os"
	"regexp"
	"runtime/pprof"
)

var punctuation = regexp.MustCompile(`[^\w.]+`)

// Profile calls do. With -cpuprofile, it records a CPU profile, which replaces the previous profile of the named case.
func (o *Options) Profile(name string, do func() error) (err error) {
	if o.CPUProfile == "" {
		return do()
	}
	f, err := os.Create(o.CPUProfile + "." + punctuation.ReplaceAllString(name, "-"))
	if err != nil {
		return fmt.Errorf("creating the CPU profile: %w", err)
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	if err := pprof.StartCPUProfile(f); err != nil {
		return fmt.Errorf("starting the CPU profile: %w", err)
	}
	defer pprof.StopCPUProfile()
	return do()
}
