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
)

// restoreManifestHint is the advice in errors about a manifest that the provider would not have written.
const restoreManifestHint = "if the manifest was edited by hand, export it from Terraform again"

// Decode reads a manifest in any form that [ManifestJSON] accepts. It refuses a newer version, and names any field that
// is unknown, missing, repeated or invalid. White space, field order and escaping do not matter, so a manifest may pass
// through other JSON tools.
func (b Brokers) Decode(raw []byte) (Manifest, error) {
	text, err := ManifestJSON(raw)
	if errors.As(err, new(TooLargeError)) {
		err = fmt.Errorf("%w: %s", err, HowToSaveManifest)
	}
	if err != nil {
		return Manifest{}, fmt.Errorf("manifest: %w", err)
	}
	tree, err := manifestTree(text)
	if err != nil {
		return Manifest{}, fmt.Errorf("manifest: %w", err)
	}
	var m Manifest
	if err := json.Unmarshal(text, &m); err != nil {
		if typeErr, ok := errors.AsType[*json.UnmarshalTypeError](err); ok {
			return Manifest{}, fmt.Errorf("manifest: field %q cannot be a JSON %s; %s",
				typeErr.Field, typeErr.Value, restoreManifestHint)
		}
		return Manifest{}, fmt.Errorf("manifest: %w", err)
	}
	broker, validationErr := b.Find(m.Broker)
	if validationErr != nil && m.Broker != "" { // the required fields depend on the broker
		return Manifest{}, fmt.Errorf("manifest of topic %q: %w", m.Topic, validationErr)
	}
	// Encoding the result again reveals every field that encoding/json skipped or left at its zero value.
	reencoded, err := DecodeStrict(m.Encode())
	if err == nil {
		err = diffTrees("", tree, reencoded)
	}
	if err != nil {
		return Manifest{}, fmt.Errorf("manifest: %w", err)
	}
	if validationErr == nil {
		validationErr = m.validate(broker)
	}
	if validationErr != nil {
		return Manifest{}, fmt.Errorf("manifest of topic %q: %w", m.Topic, validationErr)
	}
	return m, nil
}

// manifestTree reads the text as a JSON object of a supported version.
func manifestTree(text []byte) (map[string]any, error) {
	if len(bytes.TrimSpace(text)) == 0 {
		return nil, errors.New("the input is empty; " + HowToSaveManifest)
	}
	if err := CheckSyntax(text); err != nil {
		return nil, fmt.Errorf("%w; %s", err, HowToSaveManifest)
	}
	value, err := DecodeStrict(text)
	if err != nil {
		return nil, fmt.Errorf("%w; %s", err, HowToSaveManifest)
	}
	tree, ok := value.(map[string]any)
	if !ok {
		return nil, fmt.Errorf("the input is %s and not an object; %s", KindOf(value), HowToSaveManifest)
	}
	if tree["terraform_version"] != nil || tree["format_version"] != nil {
		return nil, errors.New("the input is a Terraform state or plan, not one manifest; " + HowToSaveManifest)
	}
	number, ok := tree["version"].(json.Number)
	if !ok {
		return nil, errors.New("the input has no version number; " + HowToSaveManifest)
	}
	version, err := strconv.ParseInt(number.String(), 10, 64)
	switch {
	case err != nil || version < 1:
		return nil, fmt.Errorf("the version is %s, but versions are whole numbers from 1; %s", number, HowToSaveManifest)
	case version > ManifestVersion:
		return nil, fmt.Errorf("version %d is too new: this library reads up to %d; upgrade the library, or pin the provider to a release that writes version %d",
			version, ManifestVersion, ManifestVersion)
	}
	return tree, nil
}

// diffTrees names the first field that differs between the input and its encoding. The parameter path is the prefix for
// field names: empty, or ending with a dot.
func diffTrees(path string, input, reencoded any) error {
	switch want := reencoded.(type) {
	case map[string]any:
		got, ok := input.(map[string]any)
		if !ok {
			return fmt.Errorf("field %q is %s and must be an object; %s",
				strings.TrimSuffix(path, "."), KindOf(input), restoreManifestHint)
		}
		for _, key := range slices.Sorted(maps.Keys(got)) {
			if _, known := want[key]; !known {
				return fmt.Errorf("field %q is unknown in version %d; remove it, or upgrade the library if a newer provider wrote it", path+key, ManifestVersion)
			}
		}
		for _, key := range slices.Sorted(maps.Keys(want)) {
			value, present := got[key]
			if !present {
				return fmt.Errorf("field %q is missing; %s", path+key, restoreManifestHint)
			}
			if err := diffTrees(path+key+".", value, want[key]); err != nil {
				return err
			}
		}
		return nil
	case []any:
		got, ok := input.([]any)
		if !ok || len(got) != len(want) {
			return fmt.Errorf("field %q is %s and must be a list; %s",
				strings.TrimSuffix(path, "."), KindOf(input), restoreManifestHint)
		}
		for i := range want {
			if err := diffTrees(fmt.Sprintf("%s[%d].", strings.TrimSuffix(path, "."), i), got[i], want[i]); err != nil {
				return err
			}
		}
		return nil
	default:
		if got, want := CanonicalValue(input), CanonicalValue(reencoded); got != want {
			return fmt.Errorf("field %q is %s, but the provider would have written %s; %s",
				strings.TrimSuffix(path, "."), got, want, restoreManifestHint)
		}
		return nil
	}
}

// KindOf names the type of a JSON value.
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
	if _, err := ParseConvention(string(m.Convention)); err != nil && !slices.Contains(broker.OwnConventions, m.Convention) {
		return err
	}
	if m.Convention == "" || m.Topic == "" {
		return fmt.Errorf("topic %q and convention %q must not be empty; %s", m.Topic, m.Convention, restoreManifestHint)
	}
	if m.Fingerprint != m.Digest() {
		return errors.New("the fingerprint does not match the content; " + restoreManifestHint)
	}
	return errors.Join(broker.Validate(m), m.Retry.validate(m), m.validateModes())
}

func (r ManifestRetry) validate(m Manifest) error {
	delays := make([]time.Duration, len(r.Delays))
	for i, d := range r.Delays {
		delays[i] = time.Duration(d)
	}
	validate := m.Convention.ValidateDelays
	if len(m.HoldQueues) > 0 && r.Strategy != InPlace {
		validate = m.Convention.ValidateTiers
	}
	if err := validate(delays); err != nil {
		return fmt.Errorf("retry.delays: %w", err)
	}
	switch {
	case !slices.Contains(Strategies(), r.Strategy):
		return fmt.Errorf("retry.strategy %q is unknown: use one of %s", r.Strategy, QuotedList(Strategies()))
	case r.MaxRetries < 0:
		return fmt.Errorf("retry.max_retries %d is negative: use 0 or more", r.MaxRetries)
	case r.MaxRetries > 0 && len(r.Delays) == 0 && r.Strategy != BrokerDelayed:
		return fmt.Errorf("retry has %d retries with no delays: add retry.delays", r.MaxRetries)
	case (r.Strategy == BrokerDelayed) != (r.DelayMin > 0) || r.DelayMax < r.DelayMin || r.DelayMin == 0 && r.DelayMax > 0:
		return fmt.Errorf("retry.delay_min %s and delay_max %s are invalid for the %s strategy: set both only for %s, with 0s < delay_min <= delay_max",
			r.DelayMin, r.DelayMax, r.Strategy, BrokerDelayed)
	case (r.Strategy == Hybrid) != (r.HoldFrom > 0):
		return fmt.Errorf("retry.hold_from %s is invalid for the %s strategy: set it above 0s for %s, and omit it otherwise", r.HoldFrom, r.Strategy, Hybrid)
	case !(r.Jitter >= 0 && r.Jitter < 1):
		return fmt.Errorf("retry.jitter %v is out of range: use at least 0 and less than 1", r.Jitter)
	case r.ConsumerTimeout <= 0:
		return fmt.Errorf("retry.consumer_timeout %s is too short: use more than 0s", r.ConsumerTimeout)
	case (r.Strategy == Republish || r.Strategy == Hybrid) && r.MaxRetries > 0 && len(m.HoldQueues) == 0:
		return fmt.Errorf("retry.strategy %q needs hold queues, but there are none: set the topic's hold_queues", r.Strategy)
	case r.Strategy == DeadLetterLoop && (m.Convention != Custom || len(m.HoldQueues) != 1 || m.DeadLetter != nil && m.Final != FinalPublish):
		return fmt.Errorf("retry.strategy %q needs the %s convention, one hold queue, and dead letters that are published", r.Strategy, Custom)
	}
	return nil
}

func (m Manifest) validateModes() error {
	switch {
	case m.Park != ParkReject && m.Park != ParkPublish:
		return fmt.Errorf("park %q is unknown: use %q or %q", m.Park, ParkReject, ParkPublish)
	case m.Final != FinalBroker && m.Final != FinalPublish:
		return fmt.Errorf("final %q is unknown: use %q or %q", m.Final, FinalBroker, FinalPublish)
	case m.Park == ParkPublish && m.Parked == nil:
		return fmt.Errorf("park = %q needs a parked queue: set the topic's parked_queue", m.Park)
	case m.Final == FinalPublish && m.DeadLetter == nil:
		return fmt.Errorf("final = %q needs a dead-letter queue: set the topic's dead_letter_queue", m.Final)
	}
	return nil
}

// MaxManifestSize is the size limit of a manifest in bytes.
const MaxManifestSize = 8 << 20

// HowToSaveManifest is the advice in errors about input that is not a manifest.
const HowToSaveManifest = `use the topic resource's manifest attribute, as "terraform output -raw NAME" prints it`

// ManifestJSON returns a manifest's JSON as UTF-8. It accepts the encodings of [DecodeText], and removes the heredoc or
// quotes that "terraform output NAME" and "terraform output -json NAME" put around a string. It checks no JSON.
func ManifestJSON(raw []byte) ([]byte, error) {
	if len(raw) > MaxManifestSize {
		return nil, TooLargeError(MaxManifestSize)
	}
	text, err := DecodeText(raw)
	if err != nil {
		return nil, err
	}
	trimmed := bytes.TrimSpace(text)
	if body, heredoc := bytes.CutPrefix(trimmed, []byte("<<EOT")); heredoc {
		body, closed := bytes.CutSuffix(body, []byte("\nEOT"))
		if !closed {
			return nil, errors.New("the input starts with <<EOT but does not end with EOT: " + HowToSaveManifest)
		}
		return bytes.TrimSuffix(bytes.TrimLeft(body, "\r\n"), []byte("\r")), nil
	}
	if !bytes.HasPrefix(trimmed, []byte(`"`)) {
		return text, nil
	}
	var unquoted string
	if json.Unmarshal(trimmed, &unquoted) != nil {
		if unquoted, err = strconv.Unquote(string(trimmed)); err != nil { // without -json, Terraform quotes as Go does
			return text, nil //nolint:nilerr // the JSON decoder reports the position
		}
	}
	return []byte(unquoted), CheckText([]byte(unquoted))
}
