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

// attach serves the provider in this process until stop is called. It returns the environment variable that makes
// Terraform connect to it. Each command needs a new provider, because a provider keeps its configuration.
func attach(t *testing.T, getenv func(string) string) (variable string, stop func()) {
	t.Helper()
	server, err := provider.NewServerOf(provider.NewWithEnv("test", getenv))
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(context.WithoutCancel(t.Context()))
	configs, closed := make(chan *plugin.ReattachConfig), make(chan struct{})
	go func() {
		_ = tf6server.Serve(provider.Address, func() tfprotov6.ProviderServer { return server }, // plugin-go has no error for these options
			tf6server.WithDebug(ctx, configs, closed), tf6server.WithGoPluginLogger(hclog.NewNullLogger()),
			tf6server.WithoutLogStderrOverride())
	}()
	config := <-configs
	reattach := tfexec.ReattachConfig{
		Protocol: string(config.Protocol), ProtocolVersion: config.ProtocolVersion, Pid: config.Pid, Test: config.Test,
		Addr: tfexec.ReattachConfigAddr{Network: config.Addr.Network(), String: config.Addr.String()},
	}
	text, err := json.Marshal(map[string]tfexec.ReattachConfig{
		"registry.terraform.io/redeliver/redeliver": reattach, "registry.opentofu.org/redeliver/redeliver": reattach,
	})
	if err != nil {
		t.Fatal(err)
	}
	return "TF_REATTACH_PROVIDERS=" + string(text), func() {
		cancel()
		<-closed
	}
}
