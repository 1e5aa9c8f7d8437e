// Command redeliver is for the people who are on call. It compares manifests with a live broker and shows the state of
// topics. It also inspects, replays, moves and purges the messages of dead-letter and parked queues.
package main

import (
	"os"
	_ "time/tzdata" // the image has no zone files

	"github.com/redeliver/terraform-provider-redeliver/internal/command"
	"github.com/redeliver/terraform-provider-redeliver/internal/util/buildversion"
)

// version is set by the linker in make build, make install and make dist.
var version = "dev"

func main() {
	os.Exit(command.Main(buildversion.Resolve(version)))
}
