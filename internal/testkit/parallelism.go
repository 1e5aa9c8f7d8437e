package testkit

import (
	"flag"
	"strconv"
)

// SetDefaultParallelism lets n tests of a package run in parallel, unless -parallel is given. The default is the number
// of processors, which is far too low for tests that mostly wait for a broker. TestMain calls it.
func SetDefaultParallelism(n int) {
	flag.Parse()
	isFlagSet := false
	flag.Visit(func(f *flag.Flag) { isFlagSet = isFlagSet || f.Name == "test.parallel" })
	if isFlagSet {
		return
	}
	if err := flag.Set("test.parallel", strconv.Itoa(n)); err != nil {
		panic(err) // outside of a test
	}
}
