package redistransport

import (
	_ "embed" // the scripts
	"fmt"

	"github.com/redis/go-redis/v9"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology/redistopology"
)

const (
	// maxBatch is how many entries one command or script works on. Redis serves no other client meanwhile.
	maxBatch = 512
	// maxFields is how many names and values a script can pass to XADD. Lua's stack has 8,000 slots.
	maxFields = 7900
)

var (
	//go:embed lua/common.lua
	commonLua string
	//go:embed lua/settle.lua
	settleLua string
	//go:embed lua/release.lua
	releaseLua string
	//go:embed lua/claim.lua
	claimLua string
	//go:embed lua/trim.lua
	trimLua string
	//go:embed lua/read.lua
	readLua string
	//go:embed lua/move.lua
	moveLua string
	//go:embed lua/add.lua
	addLua string

	settleScript, releaseScript = withCommon(settleLua), withCommon(releaseLua)
	claimScript, trimScript     = withCommon(claimLua), withCommon(trimLua)
	readScript                  = withCommon(readLua)
	addScript                   = redis.NewScript(addLua)
)

// allowedLua says whether the user may run the command in ARGV. For TIME, its substitute in common.lua will do.
const allowedLua = `local command = ARGV
if ARGV[1] == 'TIME' and redis.pcall('TIME').err then command = {'XINFO', 'STREAM', KEYS[1]} end
return (not redis.acl_check_cmd or redis.acl_check_cmd(unpack(command))) and 1 or 0`

func withCommon(source string) *redis.Script {
	return redis.NewScript(fmt.Sprintf("local horizon, active, waiting, ours = %d, %d, %q, %q\n%s%s",
		redistopology.MaxDelay.Milliseconds(), redistopology.ActiveWithin.Milliseconds(),
		redistopology.WaitingPrefix, redistopology.ConsumerPrefix, commonLua, source))
}

// elementAt returns an element of a reply, or the zero value if the reply has another shape.
func elementAt[T string | int64 | []any](reply []any, i int) (element T) {
	if i < len(reply) {
		element, _ = reply[i].(T)
	}
	return element
}

func stringsOf(reply []any) []string {
	out := make([]string, len(reply))
	for i := range reply {
		out[i] = elementAt[string](reply, i)
	}
	return out
}

func appendTexts(args []any, texts []string) []any {
	for _, text := range texts {
		args = append(args, text)
	}
	return args
}
