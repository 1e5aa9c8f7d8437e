package redisprovider

import (
	"fmt"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/redis/redisapi"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// streamSettings is the attribute stream_settings. It leaves out the group's position and the time to live, which
// always change.
type streamSettings map[string]string

// The keys and values of streamSettings.
const (
	keyType, keyGroup, keyExpiry = "type", "group", "expiry"
	present, absent              = "present", "absent"
)

func desiredSettings(q topology.RedisQueue) streamSettings {
	settings := streamSettings{keyType: redisapi.TypeStream, keyGroup: present}
	if !q.Existing {
		settings[keyExpiry] = absent
	}
	return settings
}

func liveSettings(q topology.RedisQueue, key redisapi.Key) streamSettings {
	settings := desiredSettings(q)
	settings[keyType] = key.Type
	if _, found := key.Group(q.Group); !found {
		settings[keyGroup] = absent
	}
	if !q.Existing && key.Expiry > 0 {
		settings[keyExpiry] = present
	}
	return settings
}

// describeDrift explains the effect of each difference that an apply repairs. [runtime.check] refuses other
// differences.
func (settings streamSettings) describeDrift(q topology.RedisQueue) (lines []string) {
	if settings[keyType] == redisapi.TypeNone && !q.Existing {
		return []string{fmt.Sprintf("  stream %q is missing: Its messages were deleted, evicted or lost in a restart, "+
			"or the URL names another server or database.", q.Stream)}
	}
	if settings[keyType] != redisapi.TypeStream {
		return nil
	}
	if settings[keyGroup] == absent {
		lines = append(lines, fmt.Sprintf("  group %q is missing: No message is delivered, and retry counts start again.", q.Group))
	}
	if settings[keyExpiry] == present {
		lines = append(lines, fmt.Sprintf("  stream %q has an expiry: Redis will delete it with all its messages and groups.", q.Stream))
	}
	return lines
}
