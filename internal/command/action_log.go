package command

import (
	"os"
	"os/user"
	"strconv"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/redeliver/terraform-provider-redeliver/internal/ops/actionlog"
)

func addActionLogFlag(cmd *cobra.Command) {
	cmd.Flags().String("action-log", "", "append who changed which messages to this `FILE`, as JSON Lines")
}

// openActionLog opens the file that --action-log names. Without that flag it returns a nil log, which records nothing.
func openActionLog(cmd *cobra.Command) (log *actionlog.Log, err error) {
	if f := cmd.Flag("action-log"); f.Value.String() != "" {
		log, err = actionlog.Open(f.Value.String())
	} else if f.Changed {
		err = usagef("--action-log is empty, so nothing would be recorded: name a file, or remove the flag")
	}
	return log, err
}

// loggedFlags are the flags that the action log records besides the filters. The list leaves out the connection's
// flags and the patch, which can contain secrets.
var loggedFlags = []string{
	"id-file", "exported", "limit", "rate", "other-topics", "accept-loss", "keep-count", "replay", "from-line",
	"all-topics", "all-groups",
}

// requestOf describes a command line for the action log.
func requestOf(cmd *cobra.Command) actionlog.Request {
	req := actionlog.Request{Via: "command", User: "uid " + strconv.Itoa(os.Getuid()), Options: map[string][]string{}}
	if u, err := user.Current(); err == nil {
		req.User = u.Username
	}
	if caller := os.Getenv("SUDO_USER"); caller != "" {
		req.User = caller + " as " + req.User
	}
	for _, name := range loggedFlags {
		if f := cmd.Flag(name); f != nil && f.Changed {
			req.Options[name] = []string{f.Value.String()}
			if list, isRepeatable := f.Value.(pflag.SliceValue); isRepeatable {
				req.Options[name] = list.GetSlice()
			}
		}
	}
	return req
}
