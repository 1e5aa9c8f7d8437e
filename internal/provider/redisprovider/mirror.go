package redisprovider

import (
	"fmt"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/redis/redisapi"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// mirror is the attribute stream_settings. It leaves out the group's position and the time to live, which always change.
type mirror map[string]string

// The keys and values of a mirror.
const (
	keyType, keyGroup, keyExpiry = "type", "group", "expiry"
	present, absent              = "present", "absent"
)

func wantedMirror(q topology.RedisQueue) mirror {
	m := mirror{keyType: redisapi.TypeStream, keyGroup: present}
	if !q.Existing {
		m[keyExpiry] = absent
	}
	return m
}

func liveMirror(q topology.RedisQueue, key redisapi.Key) mirror {
	m := wantedMirror(q)
	m[keyType] = key.Type
	if _, found := key.Group(q.Group); !found {
		m[keyGroup] = absent
	}
	if !q.Existing && key.Expiry > 0 {
		m[keyExpiry] = present
	}
	return m
}

// drift gives the consequence of each difference that an apply repairs. The check refuses the others.
func (m mirror) drift(q topology.RedisQueue) (lines []string) {
	if m[keyType] == redisapi.TypeNone && !q.Existing {
		return []string{fmt.Sprintf("  stream %q is missing: Its messages were deleted, evicted or lost in a restart, "+
			"or the URL names another server or database.", q.Stream)}
	}
	if m[keyType] != redisapi.TypeStream {
		return nil
	}
	if m[keyGroup] == absent {
		lines = append(lines, fmt.Sprintf("  group %q is missing: No message is delivered, and retry counts start again.", q.Group))
	}
	if m[keyExpiry] == present {
		lines = append(lines, fmt.Sprintf("  stream %q has an expiry: Redis will delete it with all its messages and groups.", q.Stream))
	}
	return lines
}
