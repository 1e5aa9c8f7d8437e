// Package buildversion finds the version that the provider and the command report.
package buildversion

import (
	"runtime/debug"
	"strings"
)

// unknown is the version of a program that was built without one.
const unknown = "dev"

// Resolve returns the version set by the linker. If the linker left it at "dev", Resolve returns the module version
// that the go command recorded, as "go install PACKAGE@VERSION" does.
func Resolve(linked string) string {
	info, _ := debug.ReadBuildInfo()
	return resolve(linked, info)
}

func resolve(linked string, info *debug.BuildInfo) string {
	if linked == unknown && info != nil {
		if version, ok := strings.CutPrefix(info.Main.Version, "v"); ok {
			return version
		}
	}
	return linked
}
