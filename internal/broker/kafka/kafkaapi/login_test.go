package kafkaapi_test

import (
	"context"
	"errors"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/kafka/kafkaapi"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/tlsconfig"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/testcert"
)

func TestDialOptionsWithCertificatesInFiles(t *testing.T) {
	t.Parallel()
	silent, err := new(net.ListenConfig).Listen(t.Context(), "tcp", "127.0.0.1:0")
	testkit.Must(t, err)
	defer silent.Close()
	cfg := kafkaapi.Config{Brokers: []string{silent.Addr().String()}}
	cfg.TLS, err = tlsconfig.Load(testcert.New(t).CertFile, "", "")
	testkit.Must(t, err)

	cfg.Options = []kgo.Opt{kgo.Dialer(new(net.Dialer).DialContext)}
	if _, err := cfg.Opts(); err == nil || !strings.Contains(err.Error(), "kgo.Dialer") {
		t.Errorf("with a dialer: %v", err)
	}

	cfg.Options = []kgo.Opt{kgo.DialTimeout(time.Millisecond)}
	opts, err := cfg.Opts()
	testkit.Must(t, err)
	client, err := kgo.NewClient(opts...)
	testkit.Must(t, err)
	defer client.Close()
	ctx, cancel := context.WithTimeout(t.Context(), 9*time.Second) // less than the default dial timeout
	defer cancel()

	// The timeout can end the TCP dial or the TLS handshake, and their errors differ.
	err = client.Ping(ctx)
	if netErr, ok := errors.AsType[net.Error](err); !ok || !netErr.Timeout() || ctx.Err() != nil {
		t.Errorf("the dial timeout did not apply: %v", err)
	}
}
