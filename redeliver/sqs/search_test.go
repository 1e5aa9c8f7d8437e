package sqs_test

import (
	"context"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/consumersearch"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/sqstest"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/sqstopology"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
	"github.com/redeliver/terraform-provider-redeliver/redeliver/sqs"
)

func TestSearch(t *testing.T) {
	t.Parallel()
	service := sqstest.Faux(t)
	consumersearch.RunOnRealBroker(t, sqstopology.Name,
		func(t *testing.T, s consumersearch.Scenario) consumersearch.Topic {
			t.Helper()
			w := onFaux(t, func(spec *sqstopology.Spec) {
				spec.Retry, spec.VisibilityTimeout = s.Retry(), s.Topic.VisibilityTimeout
				spec.DeadLetterVia = sqstopology.DeadLetterVia(s.Topic.DeadLetterVia)
			})
			direct := service.Config()
			publisher, err := sqs.OpenPublisher(t.Context(), sqs.Config{AWS: &direct, Manifest: w.manifest})
			if err != nil {
				t.Fatal(err)
			}
			t.Cleanup(func() { _ = publisher.Close() })
			return consumersearch.Topic{
				Address: strings.TrimPrefix(service.Endpoint(), "http://"), Publisher: publisher,
				Open: func(ctx context.Context, address string, cfg redeliver.Config,
					h redeliver.Handler,
				) (consumersearch.Consumer, error) {
					settings := service.Config()
					settings.BaseEndpoint = aws.String("http://" + address)
					return sqs.Open(ctx, sqs.Config{AWS: &settings, Manifest: w.manifest, Consumer: cfg, Handler: h})
				},
				HandleDead: func(ctx context.Context, cfg redeliver.Config, h redeliver.DeadHandler) (consumersearch.Consumer,
					error,
				) {
					return sqs.HandleDead(ctx, sqs.Config{AWS: &direct, Manifest: w.manifest, Consumer: cfg}, h)
				},
			}
		})
}
