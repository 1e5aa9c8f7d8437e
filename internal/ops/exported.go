package ops

import (
	"crypto/sha256"
	"encoding/json"
	"io"
	"maps"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/transfer/jsonl"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// ExportFingerprints counts the messages of an export by fingerprint.
type ExportFingerprints map[[sha256.Size]byte]int

// ReadExported reads a complete export.
func ReadExported(from io.Reader) (ExportFingerprints, error) {
	e := ExportFingerprints{}
	err := jsonl.Read(from, func(_ int, r *jsonl.Record) error {
		e[fingerprint(*r)]++
		return nil
	})
	return e, err
}

// Take reports whether the export has an unmatched copy of the message, and marks that copy as matched.
func (e ExportFingerprints) Take(msg *Message) bool { return take(e, fingerprint(msg.Record())) }

// Note describes the exported messages that [ExportFingerprints.Take] has not matched, if there are any.
func (e ExportFingerprints) Note() []string {
	unmatchedCount := total(e)
	if unmatchedCount == 0 {
		return nil
	}
	return []string{MessageCount(unmatchedCount) + " of the file matched nothing: already removed, filtered out, " +
		"edited, or from another queue."}
}

// fingerprint hashes a record, except for the delivery counts and receive time that a scan changes.
func fingerprint(r jsonl.Record) (sum [sha256.Size]byte) {
	r.Headers, r.Properties = maps.Clone(r.Headers), maps.Clone(r.Properties)
	delete(r.Headers, topology.HeaderDeliveryCount)
	delete(r.Headers, topology.HeaderAcquiredCount)
	delete(r.Properties, "ApproximateReceiveCount")
	delete(r.Properties, "ApproximateFirstReceiveTimestamp")
	// An export may omit empty properties.
	maps.DeleteFunc(r.Properties, func(name, value string) bool {
		return value == "" || name == "priority" && value == "0"
	})
	hash := sha256.New()
	_ = json.NewEncoder(hash).Encode(r) //nolint:errchkjson // a record has only JSON values
	hash.Write(r.Body)
	return [sha256.Size]byte(hash.Sum(sum[:0]))
}
