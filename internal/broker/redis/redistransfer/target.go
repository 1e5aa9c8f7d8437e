package redistransfer

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/redis/go-redis/v9"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/redis/redisapi"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/transfer"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/redistopology"
)

// ErrUnconfirmed says that a command got no answer, so the server may have carried it out.
var ErrUnconfirmed = errors.New("the Redis server did not confirm the command")

// errEntryGone says that another client removed an entry after it was read.
var errEntryGone = errors.New("the entry no longer exists")

// Target is the stream that receives copies of the moved or imported entries.
type Target struct {
	Stream string
	// Group is the consumer group that must receive every copy. Set it if the target is a topic.
	Group string
	// ExcludedFields names the fields that a copy does not have.
	ExcludedFields []string
	// Replay increments the replay count in a field of each copy.
	Replay bool
	// MarkFor is the topic of Group. If it is set, the other groups skip the messages that failed there.
	MarkFor string
	// AcceptLoss skips the checks that the stream does not expire and that Group receives the copies.
	AcceptLoss bool
}

// Route is a target that passed its checks.
type Route struct {
	Target
	conn *redisapi.Conn
	// otherGroups names the groups, apart from Group, that also receive the copies.
	otherGroups []string
	marker      transfer.Marker
}

// OpenRoute refuses a target that would lose messages.
func OpenRoute(ctx context.Context, conn *redisapi.Conn, t Target) (*Route, error) {
	key, err := conn.InspectStream(ctx, t.Stream)
	if err != nil {
		return nil, err
	}
	r := &Route{Target: t, conn: conn}
	if err := r.checkLoss(key); err != nil && !t.AcceptLoss {
		return nil, fmt.Errorf("%w, or %s", err, transfer.AcceptTheLoss)
	}
	for _, g := range key.Groups {
		if t.Group != "" && g.Name != t.Group {
			r.otherGroups = append(r.otherGroups, g.Name)
		}
	}
	r.prepareMark(ctx)
	return r, nil
}

// Warnings name the other groups that receive the copies.
func (r *Route) Warnings() []string {
	if len(r.otherGroups) == 0 {
		return nil
	}

	text := fmt.Sprintf("other groups of stream %q also receive these messages: %s.", r.Stream,
		topology.QuotedList(r.otherGroups))
	if r.marker.IsActive() {
		text += transfer.SkipNote
	}
	return []string{text + r.marker.DoubtNote()}
}

func (r *Route) checkLoss(key redisapi.Key) error {
	switch group, found := key.Group(r.Group); {
	case key.Expiry > 0:
		return fmt.Errorf("stream %q expires with all its messages: remove its expiry with PERSIST", r.Stream)
	case r.Group != "" && !found:
		return r.missingGroupError()
	case found && key.Skips(group):
		return fmt.Errorf("group %q is at id %s, beyond the end of stream %q, and would skip the messages: move it back with XGROUP SETID",
			r.Group, group.LastDeliveredID, r.Stream)
	}
	return nil
}

func (r *Route) missingGroupError() error {
	return fmt.Errorf("stream %q has no group %q, so the messages may never be delivered: "+
		"use the new manifest if the group was renamed, or run terraform apply", r.Stream, r.Group)
}

// addScript adds a copy to KEYS[1], and then deletes the original if there is a KEYS[2]. ARGV has the group that must
// exist or "", the original's id, its queue's group, and the fields. A script is not rolled back, so it checks first.
const addScript = `
local from, id = KEYS[2], ARGV[2]
if from and #redis.call('XRANGE', from, id, id) == 0 then return 'gone' end
if redis.call('TYPE', KEYS[1]).ok ~= 'stream' then return 'no stream' end
if ARGV[1] ~= '' then
  local found
  for _, group in ipairs(redis.call('XINFO', 'GROUPS', KEYS[1])) do found = found or group[2] == ARGV[1] end
  if not found then return 'no group' end
end
if #ARGV == 3 then return 'ok' end
if from and not (redis.acl_check_cmd('XDEL', from, id) and redis.acl_check_cmd('XACK', from, ARGV[3], id)) then
  return redis.error_reply('NOPERM this user may not run XDEL and XACK on the source')
end
if not redis.call('XADD', KEYS[1], 'NOMKSTREAM', '*', unpack(ARGV, 4)) then return 'no stream' end
if from then
  redis.call('XDEL', from, id)
  redis.call('XACK', from, ARGV[3], id)
end
return 'ok'`

// maxScriptFields is the most names and values that a script can pass to a command. Lua's limit is near 8,000.
const maxScriptFields = 7000

// Add adds copies of entries in order, and returns nil for each that the stream has stored. It finishes even if ctx ends.
func (r *Route) Add(ctx context.Context, entries []*Entry) []error { return r.add(ctx, entries, "") }

// add is [Route.Add], but also deletes the originals from the stream deleteFrom, unless that name is empty.
func (r *Route) add(ctx context.Context, entries []*Entry, deleteFrom string) []error {
	ctx = context.WithoutCancel(ctx)
	keys, group := []string{r.Stream}, r.Group
	if deleteFrom != "" {
		keys = append(keys, deleteFrom)
	}
	if r.AcceptLoss {
		group = ""
	}
	errs := make([]error, len(entries))
	pipe, commands := r.conn.Pipeline(), make([]*redis.Cmd, len(entries))
	for i, e := range entries {
		fixedArgs, fields := []any{group, e.ID, redistopology.FailureGroup}, e.copyFields(r.ExcludedFields)
		if r.Replay && len(fields) > 0 {
			fields = r.addMark(e, countReplay(fields))
		}
		switch {
		case len(fields) == 0:
			errs[i] = errors.New("the message has neither a body nor a header, and an entry needs a field")
		case r.Replay && !r.AcceptLoss && slices.ContainsFunc(e.Fields, hasSymfonyStamp):
			errs[i] = topology.ErrSymfonyStamp
		case len(e.Fields) <= maxScriptFields:
			commands[i] = pipe.Eval(ctx, addScript, keys, append(fixedArgs, fields...)...)
		default:
			// The entry has too many fields for Lua. Run only the script's checks, and then add it with a plain XADD.
			errs[i] = r.commandError(r.conn.Eval(ctx, addScript, keys, fixedArgs...))
			if errs[i] == nil {
				commands[i] = pipe.Do(ctx, append([]any{"xadd", r.Stream, "nomkstream", "*"}, fields...)...)
			}
		}
	}
	_ = r.conn.ExecDurably(ctx, pipe) // each command has the error
	for i, command := range commands {
		if command != nil {
			errs[i] = r.commandError(command)
		}
	}
	return errs
}

func hasSymfonyStamp(field string) bool { return topology.HasSymfonyStamp([]byte(field)) }

// countReplay increments the replay count in the fields of a copy.
func countReplay(fields []any) []any {
	for i := 0; i < len(fields); i += 2 {
		if fields[i] == topology.HeaderReplays {
			fields[i+1] = topology.Replays(fields[i+1]) + 1
			return fields
		}
	}
	return append(fields, topology.HeaderReplays, 1)
}

func (r *Route) commandError(command *redis.Cmd) error {
	switch text, err := command.Text(); {
	case text == "gone":
		return errEntryGone
	case text == "no stream", errors.Is(err, redis.Nil):
		return redisapi.MissingStreamError(r.Stream)
	case text == "no group":
		return r.missingGroupError()
	case err != nil:
		return fmt.Errorf("adding to stream %q: %w", r.Stream, explainError(err))
	}
	return nil
}

// explainError wraps an error in [ErrUnconfirmed] if the server did not answer. It adds advice to ACL and out-of-memory
// errors.
func explainError(err error) error {
	switch _, isServerErr := errors.AsType[redis.Error](err); {
	case !isServerErr:
		return fmt.Errorf("%w: %w", ErrUnconfirmed, err)
	case redisapi.IsDenied(err):
		return redisapi.AdviseOperator(err)
	case strings.Contains(err.Error(), "OOM "):
		return fmt.Errorf("%w; raise %s", err, redistopology.MaxMemory)
	}
	return err
}
