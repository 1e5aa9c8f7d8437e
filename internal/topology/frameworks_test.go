package topology

import (
	"encoding/json"
	"testing"
	"time"
)

func bundled(name string, headers map[string]any) map[string]any {
	text, _ := json.Marshal(headers)
	return map[string]any{name: string(text)}
}

func TestFrameworkFailure(t *testing.T) {
	t.Parallel()
	at := time.Date(2026, 1, 2, 3, 4, 5, 678901000, time.UTC)
	nServiceBus := map[string]any{
		"NServiceBus.FailedQ": "sales", "NServiceBus.TimeOfFailure": "2026-01-02 03:04:05:678901 Z",
		"NServiceBus.ExceptionInfo.ExceptionType": "System.Exception", "NServiceBus.ExceptionInfo.Message": "no stock",
	}
	symfony := map[string]any{
		HeaderSymfonyFailed: `[{"originalReceiverName":"async"}]`,
		symfonyStamp + "ErrorDetailsStamp": `[{"exceptionMessage":"old"},` +
			`{"exceptionClass":"App\\NoStock","exceptionCode":0,"exceptionMessage":"none left"}]`,
		symfonyStamp + "RedeliveryStamp": `[{"retryCount":1,"redeliveredAt":"2026-01-01T00:00:00+00:00"},` +
			`{"retryCount":0,"redeliveredAt":"2026-01-02T05:04:05.678901+02:00"}]`,
	}
	inSales := Failure{Origin: Origin{Queue: "sales"}, Error: "System.Exception: no stock", At: at}
	for name, tt := range map[string]struct {
		headers map[string]any
		want    Failure
	}{
		"NServiceBus":        {nServiceBus, inSales},
		"NServiceBus on SQS": {bundled("NServiceBus.AmazonSQS.Headers", nServiceBus), inSales},
		"Symfony":            {symfony, Failure{Error: `App\NoStock: none left`, At: at}},
		"Symfony on SQS": {
			bundled("X-Symfony-Messenger", symfony), Failure{Error: `App\NoStock: none left`, At: at},
		},
		"Lambda": {
			map[string]any{"ErrorCode": int64(200), "ErrorMessage": "timeout"}, Failure{Error: "timeout"},
		},
		"EventBridge": {
			map[string]any{"ERROR_CODE": "NO_PERMISSIONS", "ERROR_MESSAGE": "denied"},
			Failure{Cause: "NO_PERMISSIONS", Error: "denied"},
		},
		"Rebus": {
			map[string]any{"rbs2-source-queue": []byte("sales"), "rbs2-error-details": "no stock\r\n   at A.B()"},
			Failure{Origin: Origin{Queue: "sales"}, Error: "no stock"},
		},
		"Spring through the default exchange": {
			map[string]any{"x-original-exchange": "", "x-original-routingKey": "sales"},
			Failure{Origin: Origin{Queue: "sales", Route: Route{RoutingKey: "sales"}, KeyKnown: true}},
		},
		"the later of two": {
			map[string]any{
				"MT-Fault-InputAddress": "rabbitmq://host/mailer", "MT-Fault-Timestamp": "2026-01-02T03:04:05.1234567Z",
				"NServiceBus.FailedQ": "sales", "NServiceBus.TimeOfFailure": "2026-01-02 03:04:05:678901 Z",
			},
			Failure{Origin: Origin{Queue: "sales"}, At: at},
		},
		"Spring Kafka": {
			map[string]any{
				"kafka_dlt-original-topic": []any{"old", "sales"}, "kafka_dlt-original-consumer-group": "billing",
				"kafka_dlt-exception-fqcn": "Wrapper", "kafka_dlt-exception-cause-fqcn": "NoStock",
				"kafka_dlt-exception-message": "none left",
			},
			Failure{Origin: Origin{Queue: "sales", Stream: "sales", Group: "billing"}, Error: "NoStock: none left"},
		},
		"Kafka Connect": {
			map[string]any{
				"__connect.errors.topic": "sales", "__connect.errors.stage": "VALUE_CONVERTER",
				"__connect.errors.exception.stacktrace": "bad JSON\n\tat A.b",
			},
			Failure{Origin: Origin{Queue: "sales", Stream: "sales"}, Cause: "VALUE_CONVERTER", Error: "bad JSON"},
		},
		"an application's own headers": {map[string]any{"ErrorCode": "7", "": "x"}, Failure{}},
	} {
		got, found := FrameworkFailure(tt.headers)
		if got.At = got.At.UTC(); got != tt.want || found != (tt.want != Failure{}) {
			t.Errorf("%s:\n got %+v\nwant %+v", name, got, tt.want)
		}
	}
}

// FuzzFrameworkFailure puts one text into every header of each framework.
func FuzzFrameworkFailure(f *testing.F) {
	for _, seed := range []string{
		"2026-01-02 03:04:05:678901 Z", ":::", `[{"exceptionMessage":7},null]`, "rabbitmq://h/v/q?bind=true", "null",
		`{"NServiceBus.FailedQ":{}}`,
	} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, text string) {
		for _, fw := range frameworks {
			headers := map[string]any{fw.markerHeaders[0]: text, fw.bundleHeader: text}
			for _, h := range []field{
				fw.queue, fw.exchange, fw.routingKey, fw.errorType, fw.message, fw.trace, fw.failedAt, fw.stream, fw.group,
			} {
				headers[h.header] = text
			}
			RootCause(RetryError(headers) + text)
			if got, found := FrameworkFailure(headers); found == (got == Failure{}) {
				t.Errorf("found is %v for %+v", found, got)
			}
		}
	})
}
