package command

import "testing"

func TestPublishRecognisesOnlyExports(t *testing.T) {
	t.Parallel()
	for line, isExport := range map[string]bool{
		`{"broker":"rabbitmq","properties":{"routing_key":"orders-dlq"},"body":"{}"}`:  true,
		`{"broker":"rabbitmq","properties":{"exchange":"dlx"},"body_base64":"AA=="}`:   true,
		`{"body":"x", "broker":"sqs", "properties":{"MessageId":"1"}}`:                 true,
		`{"broker":"nats","properties":{"stream":"S"},"headers":{"a":"b"},"body":""}`:  true,
		`{"broker":"redis","properties":{"stream":"s","id":"1-0"},"body":""}`:          true,
		`{"broker":"kafka","properties":{"offset":"7"},"body":""}`:                     true,
		`{"broker":"kafka","body":"restarted"}`:                                        false,
		`{"broker":"kafka","properties":{"acks":"all"},"headers":{},"body":"changed"}`: false,
		`{"broker":"kafka","properties":{"offset":"7"},"body":"lag","level":"warn"}`:   false,
		`{"broker":"kafka","properties":{"offset":7},"body":"lag"}`:                    false,
		`{"broker":"Acme Ltd","properties":{"exchange":"NYSE"},"body":"buy"}`:          false,
		`{"broker":"","properties":{"exchange":"NYSE"},"body":"buy"}`:                  false,
		`{"incomplete":"address","street":"","city":"","country":""}`:                  false,
	} {
		if isExportedMessage([]byte(line)) != isExport {
			t.Errorf("%s: want %t", line, isExport)
		}
	}
}
