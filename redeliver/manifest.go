package redeliver

import (
	"errors"
	"fmt"
	"os"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/brokers"
)

// Manifest is the "manifest" attribute of a topic resource. It names the queue to consume, the retry policy, and the
// queues for failed messages. [LoadManifest], [ManifestFromEnv] and [ParseManifest] read and validate it.
//
// A manifest contains no secrets. The zero value is invalid.
type Manifest struct {
	parsed
	text   []byte
	digest string
	// feed is nil unless the manifest comes from [FollowManifest].
	feed *feed
}

// parsed keeps the embedded field out of the API.
type parsed = topology.Parsed

// ParseManifest reads a manifest of up to 8 MiB, in UTF-8, or in UTF-16 with a byte order mark. It accepts the
// output of "terraform output NAME" with -raw, with -json or with neither.
//
// It refuses a version that is newer than this library, unknown fields, and names or arguments that no longer match the
// manifest's fingerprint (a checksum). The fingerprint does not cover the retry policy, so edits to the policy are not
// detected.
func ParseManifest(text []byte) (Manifest, error) {
	doc, err := brokers.All.Decode(text)
	if err != nil {
		return Manifest{}, err
	}
	text, err = topology.ManifestJSON(text)
	return Manifest{parsed: topology.NewParsed(doc), text: text, digest: doc.PolicyDigest()}, err
}

// LoadManifest reads a manifest from a file. It accepts the same input as [ParseManifest].
func LoadManifest(path string) (Manifest, error) {
	file, err := os.Open(path)
	if err != nil {
		return Manifest{}, fmt.Errorf("reading the manifest: %w; save the topic resource's manifest attribute to this file", err)
	}
	defer file.Close()
	text, err := topology.ReadAtMost(file, topology.MaxManifestSize)
	if err != nil {
		return Manifest{}, fmt.Errorf("reading the manifest in %s: %w; %s", path, err, topology.HowToSaveManifest)
	}
	m, err := ParseManifest(text)
	if err != nil {
		return Manifest{}, fmt.Errorf("reading the manifest in %s: %w", path, err)
	}
	return m, nil
}

// ManifestFromEnv reads the manifest that is the value of an environment
// variable.
func ManifestFromEnv(name string) (Manifest, error) {
	text, ok := os.LookupEnv(name)
	if !ok {
		return Manifest{}, fmt.Errorf("reading the manifest: the environment variable %s is not set; set it to the topic resource's manifest attribute", name)
	}
	m, err := ParseManifest([]byte(text))
	if err != nil {
		return Manifest{}, fmt.Errorf("reading the manifest in the environment variable %s: %w", name, err)
	}
	return m, nil
}

// Topic is the topic's name.
func (m Manifest) Topic() string { return topology.ManifestOf(m).Topic }

// VHost is the virtual host that holds the topology.
func (m Manifest) VHost() string { return topology.ManifestOf(m).VHost }

// WorkQueue is the name of the queue that is consumed.
func (m Manifest) WorkQueue() string { return topology.ManifestOf(m).WorkQueue.Name }

// Policy is a digest of the whole manifest, including its retry policy. [Health] and the metrics have the digest of the
// manifest in use. The provider's function policy_digest and "redeliver manifest digest" compute it too.
func (m Manifest) Policy() string { return m.digest }

// Bytes is the manifest's JSON as it was read, in UTF-8, without a byte order mark or Terraform's quoting.
func (m Manifest) Bytes() []byte { return append([]byte(nil), m.text...) }

// ErrNoManifest is returned if a zero [Manifest] was used.
var ErrNoManifest = errors.New("there is no manifest: read one with redeliver.LoadManifest, ManifestFromEnv or ParseManifest")
