package fakekafka_test

import (
	"errors"
	"sync/atomic"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/kafka/cursor"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/kafka/kafkaadmin"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// refusal answers a request with an error code.
func refusal(request kmsg.Request, code int16) kmsg.Response {
	response := request.ResponseKind()
	switch r := response.(type) {
	case *kmsg.FindCoordinatorResponse:
		r.Coordinators = []kmsg.FindCoordinatorResponseCoordinator{{Key: "g", ErrorCode: code}}
	case *kmsg.ListGroupsResponse:
		r.ErrorCode = code
	case *kmsg.DescribeConfigsResponse:
		r.Resources = []kmsg.DescribeConfigsResponseResource{{ResourceName: "t", ErrorCode: code}}
	case *kmsg.CreateTopicsResponse:
		r.Topics = []kmsg.CreateTopicsResponseTopic{{Topic: "t", ErrorCode: code}}
	case *kmsg.DeleteTopicsResponse:
		r.Topics = []kmsg.DeleteTopicsResponseTopic{{Topic: new("t"), ErrorCode: code}}
	}
	return response
}

func TestRetriableAnswersAreRetried(t *testing.T) {
	t.Parallel()
	for answer, key := range map[*kerr.Error]kmsg.Key{
		kerr.CoordinatorNotAvailable: kmsg.FindCoordinator, kerr.CoordinatorLoadInProgress: kmsg.ListGroups,
		kerr.RequestTimedOut: kmsg.DescribeConfigs, kerr.ThrottlingQuotaExceeded: kmsg.CreateTopics,
		kerr.NotController: kmsg.DeleteTopics, kerr.PolicyViolation: kmsg.CreateTopics,
	} {
		t.Run(answer.Message, func(t *testing.T) {
			t.Parallel()
			cluster := kfake.MustCluster(kfake.NumBrokers(1))
			defer cluster.Close()
			var left atomic.Int32
			cluster.ControlKey(key.Int16(), func(request kmsg.Request) (kmsg.Response, error, bool) {
				cluster.KeepControl()
				return refusal(request, answer.Code), nil, left.Add(-1) >= 0
			})
			// Each step has a new client, which knows no coordinator and retries nothing itself.
			connect := func() *kgo.Client {
				left.Store(3)
				client, err := kgo.NewClient(kgo.SeedBrokers(cluster.ListenAddrs()...), kgo.RequestRetries(0))
				if err != nil {
					t.Fatal(err)
				}
				t.Cleanup(client.Close)
				return client
			}
			apply := func(c kafkaadmin.Change) error {
				report, err := kafkaadmin.Check(t.Context(), connect(), c)
				if err == nil {
					_, err = kafkaadmin.Write(t.Context(), connect(), c, report)
				}
				return err
			}
			q := topology.KafkaQueue{Topic: "t", Group: "g", Partitions: 1}
			queues := kafkaadmin.Queues{Topics: []topology.KafkaQueue{q}, Sources: []kafkaadmin.Source{{Topic: "t", Group: "g"}}}
			created := apply(kafkaadmin.Change{To: queues})
			_, read := cursor.Read(t.Context(), connect(), q)
			if err := errors.Join(created, read, apply(kafkaadmin.Change{From: queues})); (err == nil) != answer.Retriable {
				t.Errorf("got %v", err)
			}
		})
	}
}
