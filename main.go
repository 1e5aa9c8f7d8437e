// Command terraform-provider-redeliver serves the Terraform provider.
package main

import (
	"flag"
	"log"

	"github.com/redeliver/terraform-provider-redeliver/internal/provider"
	"github.com/redeliver/terraform-provider-redeliver/internal/util/buildversion"
)

// version is set by the linker in make build, make install and make dist.
var version = "dev"

func main() {
	debug := flag.Bool("debug", false, "wait for a debugger and print how Terraform attaches to this process")
	flag.Parse()
	if err := provider.Serve(buildversion.Resolve(version), *debug); err != nil {
		log.Fatal(err)
	}
}
