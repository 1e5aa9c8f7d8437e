// Command redeliver is for the people who are on call: it holds manifests against a live broker, shows the state of
// topics, and looks into dead-letter and parked queues, replays, moves and purges them.
package main

import (
	"os"
	_ "time/tzdata" // the image has no zone files

	"github.com/redeliver/terraform-provider-redeliver/internal/buildversion"
	"github.com/redeliver/terraform-provider-redeliver/internal/command"
)

// version is set by the linker in make build, make install and make dist.
var version = "dev"

func main() {
	os.Exit(command.Main(buildversion.Resolve(version)))
}
