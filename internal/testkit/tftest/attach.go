package tftest

import (
	"context"
	"encoding/json"
	"testing"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/go-plugin"
	"github.com/hashicorp/terraform-exec/tfexec"
	"github.com/hashicorp/terraform-plugin-go/tfprotov6"
	"github.com/hashicorp/terraform-plugin-go/tfprotov6/tf6server"

	"github.com/redeliver/terraform-provider-redeliver/internal/provider"
)

// attach serves the provider in this process until end is called. The variable has a command line find it there. Each command
// needs a provider of its own: one keeps what it was configured with.
func attach(t *testing.T, getenv func(string) string) (variable string, end func()) {
	t.Helper()
	server, err := provider.NewServerOf(provider.NewWithEnv("test", getenv))
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(context.WithoutCancel(t.Context()))
	attached, closed := make(chan *plugin.ReattachConfig), make(chan struct{})
	go func() {
		_ = tf6server.Serve(provider.Address, func() tfprotov6.ProviderServer { return server }, // plugin-go has no error for these options
			tf6server.WithDebug(ctx, attached, closed), tf6server.WithGoPluginLogger(hclog.NewNullLogger()), tf6server.WithoutLogStderrOverride())
	}()
	at := <-attached
	where := tfexec.ReattachConfig{
		Protocol: string(at.Protocol), ProtocolVersion: at.ProtocolVersion, Pid: at.Pid, Test: at.Test,
		Addr: tfexec.ReattachConfigAddr{Network: at.Addr.Network(), String: at.Addr.String()},
	}
	text, err := json.Marshal(map[string]tfexec.ReattachConfig{
		"registry.terraform.io/redeliver/redeliver": where, "registry.opentofu.org/redeliver/redeliver": where,
	})
	if err != nil {
		t.Fatal(err)
	}
	return "TF_REATTACH_PROVIDERS=" + string(text), func() {
		cancel()
		<-closed
	}
}
