package fake

import (
	"maps"
	"slices"
	"strconv"
)

// defaultAttributes are the attributes of a queue that was created without any.
func defaultAttributes(fifo bool) map[string]string {
	all := map[string]string{
		"DelaySeconds": "0", "MaximumMessageSize": strconv.Itoa(maxBytes), "MessageRetentionPeriod": "345600",
		"ReceiveMessageWaitTimeSeconds": "0", "SqsManagedSseEnabled": "true", "VisibilityTimeout": "30",
	}
	if fifo {
		all["FifoQueue"], all["ContentBasedDeduplication"] = "true", "false"
		all["DeduplicationScope"], all["FifoThroughputLimit"] = "queue", "perQueue"
	}
	return all
}

// applyAttributes changes all of the attributes, or none. An empty value removes an attribute.
func (q *queue) applyAttributes(attributes map[string]string) *Error {
	for _, name := range slices.Sorted(maps.Keys(attributes)) {
		if err := q.checkAttribute(name, attributes[name]); err != nil {
			return err
		}
	}
	hasKey, usesManagedSSE := attributes["KmsMasterKeyId"] != "", attributes["SqsManagedSseEnabled"] == "true"
	if hasKey && usesManagedSSE {
		return errorWithCode("InvalidAttributeName", "You can use one type of server-side encryption (SSE) at one time. "+
			"You can either enable KMS SSE or SQS SSE.")
	}
	maps.Copy(q.attributes, attributes)
	maps.DeleteFunc(q.attributes, func(_, value string) bool { return value == "" })
	if hasKey {
		q.attributes["SqsManagedSseEnabled"] = "false"
	}
	if usesManagedSSE || q.attributes["KmsMasterKeyId"] == "" {
		delete(q.attributes, "KmsMasterKeyId")
		delete(q.attributes, "KmsDataKeyReusePeriodSeconds")
	}
	return nil
}

func (q *queue) checkAttribute(name, value string) *Error {
	optional := []string{"Policy", "RedrivePolicy", "RedriveAllowPolicy", "KmsMasterKeyId", "KmsDataKeyReusePeriodSeconds"}
	switch {
	case !q.isFIFO() && (name == "DeduplicationScope" || name == "FifoThroughputLimit"):
		return errorWithCode("InvalidAttributeName", "You can specify the "+name+" only when FifoQueue is set to true.")
	case defaultAttributes(q.isFIFO())[name] == "" && !slices.Contains(optional, name):
		return errorWithCode("InvalidAttributeName", "Unknown Attribute "+name+".")
	case name == "FifoQueue" && value != "true":
		return errorWithCode("InvalidAttributeValue",
			"Invalid value for the parameter FifoQueue. Reason: Modifying queue type is not supported.")
	}
	return nil
}
