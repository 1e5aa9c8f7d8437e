package tftest

import (
	"fmt"
	"regexp"
	"strings"
	"testing"
)

// Respell applies a configuration, then again with other spellings of the same durations. The manifest must not change.
// The parameter topic is the resource's address, and the remaining arguments are pairs of old and new text.
func Respell(t *testing.T, config, topic string, spellings ...string) {
	t.Helper()
	c := NewCLI(t, config)
	c.Apply()
	before := c.State()[topic].Values["manifest"]
	c.Configure(strings.NewReplacer(spellings...).Replace(config))
	out := c.Apply()
	Expect(t, out, "0 added", "0 destroyed")
	ExpectNot(t, out, "known after apply", "redeployed")
	if after := c.State()[topic].Values["manifest"]; before == nil || after != before {
		t.Errorf("the manifest changed from %v to %v", before, after)
	}
	Expect(t, c.Plan(), "No changes")
}

// ReplacesByAdoption replaces every resource with create_before_destroy. Each replacement thus adopts the broker
// objects of the resource that is destroyed next. The following plan must be empty.
func ReplacesByAdoption(t *testing.T, config string) {
	t.Helper()
	resources := regexp.MustCompile(`(?m)^resource .*\{$`)
	c := NewCLI(t, resources.ReplaceAllString(config, "$0\n  adopt_existing = true\n  lifecycle { create_before_destroy = true }"))
	c.Apply()
	var replace []string
	for address := range c.State() {
		replace = append(replace, "-replace="+address)
	}
	Expect(t, c.Apply(replace...), "+/- create replacement and then destroy")
	c.Plan("-detailed-exitcode")
}

// CheckQueryImport runs "terraform query" for the resource types, each with the same list configuration. It applies the
// generated configuration, and checks that this imports the wanted number of resources and changes nothing.
func (c *CLI) CheckQueryImport(want int, config string, resources ...string) {
	c.t.Helper()
	var lists strings.Builder
	for _, name := range resources {
		fmt.Fprintf(&lists, "list %q \"all\" {\n  provider = redeliver\n  config {\n%s\n  }\n}\n", name, config)
	}
	c.Write("all.tfquery.hcl", lists.String())
	c.Must("query", "-no-color", "-generate-config-out=found.tf")
	Expect(c.t, c.Apply(), fmt.Sprintf("%d imported, 0 added, 0 changed, 0 destroyed", want))
	c.Plan("-detailed-exitcode")
}
