package rmqtopology

import "strings"

// AMQP10Loss says what a copy loses if the original was published over AMQP 1.0. RabbitMQ 4 stores such a message as it
// is, and converts it for a reader of AMQP 0-9-1.
const AMQP10Loss = "Copies are made over AMQP 0-9-1, so a message of AMQP 1.0 loses its properties subject, to, " +
	"group-sequence and reply-to-group-id, and its numeric ids become text"

// IsFromAMQP10 reports whether a delivery shows that it was converted from AMQP 1.0. RabbitMQ marks a body that is not
// plain bytes by its type, and JMS clients add annotations. Other messages show nothing.
func IsFromAMQP10(messageType string, headers map[string]any) bool {
	if _, hasProperties := headers["x-amqp-1.0-properties"]; hasProperties {
		return false // RabbitMQ 3 keeps them in this header, which a copy has too
	}
	if messageType == "amqp-1.0" {
		return true
	}
	for name := range headers {
		if strings.HasPrefix(name, "x-opt-jms-") {
			return true
		}
	}
	return false
}
