package natsapi

import (
	"testing"
	"time"

	"github.com/nats-io/nats.go/jetstream"
)

func TestLeaderNeedsAMajorityOfItsReplicas(t *testing.T) {
	t.Parallel()
	heard, silent := &jetstream.PeerInfo{Active: time.Second}, &jetstream.PeerInfo{Active: time.Minute}
	for name, test := range map[string]struct {
		replicas []*jetstream.PeerInfo
		isCut    bool
	}{
		"no replicas":   {nil, false},
		"new replicas":  {[]*jetstream.PeerInfo{{}, {}}, false},
		"two of three":  {[]*jetstream.PeerInfo{heard, silent}, false},
		"one of three":  {[]*jetstream.PeerInfo{silent, silent}, true},
		"one of two":    {[]*jetstream.PeerInfo{silent}, true},
		"three of five": {[]*jetstream.PeerInfo{heard, heard, silent, silent}, false},
		"two of five":   {[]*jetstream.PeerInfo{heard, silent, silent, silent}, true},
	} {
		err := Stream{Cluster: &jetstream.ClusterInfo{Replicas: test.replicas}}.checkQuorum()
		if IsUnavailable(err) != test.isCut {
			t.Errorf("%s: %v", name, err)
		}
	}
}
