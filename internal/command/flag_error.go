package command

import (
	"errors"
	"strconv"
	"strings"

	"github.com/spf13/pflag"
)

// flagError returns the usage error for a flag that cannot be parsed. It replaces strconv's text with the expected
// format.
func flagError(err error) error {
	valueErr, isValue := errors.AsType[*pflag.InvalidValueError](err)
	numberErr, isNumber := errors.AsType[*strconv.NumError](err)
	if !isValue || !isNumber {
		return usagef("%w", err)
	}
	flag, fix := valueErr.GetFlag(), "use a whole number without a unit"
	switch kind := flag.Value.Type(); {
	case errors.Is(numberErr, strconv.ErrRange):
		fix = "use a smaller number"
	case kind == "bool":
		fix = "use true or false"
	case strings.HasPrefix(kind, "float"):
		fix = "use a number without a unit"
	case strings.HasSuffix(kind, "Slice"):
		fix = "list each number, separated by commas"
	}
	_, usage := pflag.UnquoteUsage(flag)
	return usagef("invalid argument %q for --%s: %s (%s)", valueErr.GetValue(), flag.Name, fix, usage)
}
