package topology

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"
)

// Decode reads a manifest. A manifest of a newer version, a field that
// is unknown, missing or there twice, and anything else that no topic resource
// would have written are refused with the name of the field. White space, the
// order of fields and how characters are escaped do not matter, so that a
// manifest may pass through other JSON tools.
func (b Brokers) Decode(text []byte) (Manifest, error) {
	tree, err := manifestTree(text)
	if err != nil {
		return Manifest{}, fmt.Errorf("manifest: %w", err)
	}
	var m Manifest
	if err := json.Unmarshal(text, &m); err != nil {
		var mistyped *json.UnmarshalTypeError
		if errors.As(err, &mistyped) {
			return Manifest{}, fmt.Errorf("manifest: field %q is a %s, which it cannot be; was it edited by hand?", mistyped.Field, mistyped.Value)
		}
		return Manifest{}, fmt.Errorf("manifest: %w", err)
	}
	broker, wrong := b.Find(m.Broker)
	if wrong != nil && m.Broker != "" { // what else must be there depends on it
		return Manifest{}, fmt.Errorf("manifest of topic %q: %w", m.Topic, wrong)
	}
	// What was read is written again: a field that the reader passed over or filled in by itself shows as a difference.
	written, err := DecodeStrict(m.Encode())
	if err == nil {
		err = diffTrees("", tree, written)
	}
	if err != nil {
		return Manifest{}, fmt.Errorf("manifest: %w", err)
	}
	if wrong == nil {
		wrong = m.validate(broker)
	}
	if wrong != nil {
		return Manifest{}, fmt.Errorf("manifest of topic %q: %w", m.Topic, wrong)
	}
	return m, nil
}

// manifestTree reads the text as a JSON object of a version that can be read.
func manifestTree(text []byte) (map[string]any, error) {
	if len(bytes.TrimSpace(text)) == 0 {
		return nil, errors.New("it is empty; write the topic resource's manifest attribute to it")
	}
	if bytes.HasPrefix(bytes.TrimSpace(text), []byte("<<")) {
		return nil, errors.New("it is Terraform's way of showing a text, not the text; write it with: terraform output -raw NAME")
	}
	if !utf8.Valid(text) {
		return nil, errors.New("it is not UTF-8; write the topic resource's manifest attribute to it as it is")
	}
	value, err := DecodeStrict(text)
	if err != nil {
		return nil, fmt.Errorf("it is not a manifest in JSON: %w", err)
	}
	if _, encoded := value.(string); encoded {
		return nil, errors.New("it is a JSON string and not an object: the manifest attribute is JSON already and was encoded once more; write it as it is")
	}
	tree, ok := value.(map[string]any)
	if !ok {
		return nil, fmt.Errorf("it is %s and not an object; write the topic resource's manifest attribute to it", KindOf(value))
	}
	number, ok := tree["version"].(json.Number)
	if !ok {
		return nil, errors.New("it has no version; is it the manifest attribute of a topic resource?")
	}
	version, err := strconv.ParseInt(number.String(), 10, 64)
	switch {
	case err != nil || version < 1:
		return nil, fmt.Errorf("its version is %s and versions are whole numbers from 1; is it the manifest attribute of a topic resource?", number)
	case version > ManifestVersion:
		return nil, fmt.Errorf("it has version %d and this library reads up to %d; upgrade the library, or pin the provider to a release that writes version %d",
			version, ManifestVersion, ManifestVersion)
	}
	return tree, nil
}

// diffTrees names the first field in which the text that was read is not what
// a topic resource would have written. path is the field's, with a dot at its end.
func diffTrees(path string, read, written any) error {
	switch want := written.(type) {
	case map[string]any:
		got, ok := read.(map[string]any)
		if !ok {
			return fmt.Errorf("field %q is %s and must be an object", strings.TrimSuffix(path, "."), KindOf(read))
		}
		for _, key := range slices.Sorted(maps.Keys(got)) {
			if _, known := want[key]; !known {
				return fmt.Errorf("field %q is unknown in version %d; was it edited by hand, or written by a newer provider?", path+key, ManifestVersion)
			}
		}
		for _, key := range slices.Sorted(maps.Keys(want)) {
			value, present := got[key]
			if !present {
				return fmt.Errorf("field %q is missing; was it edited by hand?", path+key)
			}
			if err := diffTrees(path+key+".", value, want[key]); err != nil {
				return err
			}
		}
		return nil
	case []any:
		got, ok := read.([]any)
		if !ok || len(got) != len(want) {
			return fmt.Errorf("field %q is %s and must be a list", strings.TrimSuffix(path, "."), KindOf(read))
		}
		for i := range want {
			if err := diffTrees(fmt.Sprintf("%s[%d].", strings.TrimSuffix(path, "."), i), got[i], want[i]); err != nil {
				return err
			}
		}
		return nil
	default:
		if got, want := CanonicalValue(read), CanonicalValue(written); got != want {
			return fmt.Errorf("field %q is %s and a topic resource would have written %s; was it edited by hand?", strings.TrimSuffix(path, "."), got, want)
		}
		return nil
	}
}

// KindOf says what a JSON value is.
func KindOf(value any) string {
	switch value.(type) {
	case nil:
		return "null"
	case bool:
		return "a boolean"
	case json.Number:
		return "a number"
	case string:
		return "a string"
	case []any:
		return "a list"
	default:
		return "an object"
	}
}

// validate refuses a manifest that a consumer could not act on.
func (m Manifest) validate(broker Broker) error {
	if _, err := ParseConvention(string(m.Convention)); err != nil {
		return err
	}
	if m.Convention == "" || m.Topic == "" {
		return fmt.Errorf("topic %q and convention %q: one of them is empty", m.Topic, m.Convention)
	}
	if m.Fingerprint != m.Digest() {
		return errors.New("its fingerprint does not match its content: it was edited after the provider wrote it; take the topic resource's manifest attribute as it is")
	}
	return errors.Join(broker.Validate(m), m.Retry.validate(m), m.validateModes())
}

func (r ManifestRetry) validate(m Manifest) error {
	delays := make([]time.Duration, len(r.Delays))
	for i, d := range r.Delays {
		delays[i] = time.Duration(d)
	}
	if err := m.Convention.ValidateDelays(delays); err != nil {
		return fmt.Errorf("retry.delays: %w", err)
	}
	switch {
	case !slices.Contains(Strategies(), r.Strategy):
		return fmt.Errorf("retry.strategy %q is not known: use one of %s", r.Strategy, QuotedList(Strategies()))
	case r.MaxRetries < 0:
		return fmt.Errorf("retry.max_retries %d is negative", r.MaxRetries)
	case r.MaxRetries > 0 && len(r.Delays) == 0 && r.Strategy != BrokerDelayed:
		return fmt.Errorf("retry: %d retries with no delays is no policy", r.MaxRetries)
	case (r.Strategy == BrokerDelayed) != (r.DelayMin > 0) || r.DelayMax < r.DelayMin || r.DelayMin == 0 && r.DelayMax > 0:
		return fmt.Errorf("retry.delay_min %s and delay_max %s are no waits of the %s strategy", r.DelayMin, r.DelayMax, r.Strategy)
	case (r.Strategy == Hybrid) != (r.HoldFrom > 0):
		return fmt.Errorf("retry.hold_from %s is no border of the %s strategy", r.HoldFrom, r.Strategy)
	case !(r.Jitter >= 0 && r.Jitter < 1):
		return fmt.Errorf("retry.jitter %v is not from 0 to below 1", r.Jitter)
	case r.ConsumerTimeout <= 0:
		return fmt.Errorf("retry.consumer_timeout %s is not positive", r.ConsumerTimeout)
	case (r.Strategy == Republish || r.Strategy == Hybrid) && r.MaxRetries > 0 && len(m.HoldQueues) == 0:
		return fmt.Errorf("retry.strategy %q waits in hold queues and there are none", r.Strategy)
	case r.Strategy == DeadLetterLoop && (m.Convention != Custom || len(m.HoldQueues) != 1 || m.DeadLetter != nil && m.Final != FinalPublish):
		return fmt.Errorf("retry.strategy %q needs the %s convention, one hold queue, and dead letters that are published", r.Strategy, Custom)
	}
	return nil
}

func (m Manifest) validateModes() error {
	switch {
	case m.Park != ParkReject && m.Park != ParkPublish:
		return fmt.Errorf("park %q is not known: use %q or %q", m.Park, ParkReject, ParkPublish)
	case m.Final != FinalBroker && m.Final != FinalPublish:
		return fmt.Errorf("final %q is not known: use %q or %q", m.Final, FinalBroker, FinalPublish)
	case m.Park == ParkPublish && m.Parked == nil:
		return fmt.Errorf("park = %q without a parked queue", m.Park)
	case m.Final == FinalPublish && m.DeadLetter == nil:
		return fmt.Errorf("final = %q without a dead-letter queue", m.Final)
	}
	return nil
}
