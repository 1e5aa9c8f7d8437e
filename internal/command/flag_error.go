package command

import (
	"errors"
	"math/big"
	"strings"

	"github.com/spf13/pflag"
)

// flagError returns the usage error for a flag that cannot be parsed. It replaces pflag's text with the expected
// format.
func flagError(err error) error {
	if unknown, ok := errors.AsType[*pflag.NotExistError](err); ok && unknown.GetSpecifiedName() == "json" {
		return usagef("%w; use -o json", err)
	}
	valueErr, isValue := errors.AsType[*pflag.InvalidValueError](err)
	if !isValue {
		return usagef("%w", err)
	}
	flag, fix := valueErr.GetFlag(), "use a whole number without a unit"
	switch kind := flag.Value.Type(); {
	case kind == "bool":
		fix = "use true or false"
	case strings.HasPrefix(kind, "float"):
		fix = "use a number without a unit"
	case !strings.HasPrefix(strings.TrimPrefix(kind, "u"), "int"):
		return usagef("%w", err)
	case strings.HasSuffix(kind, "Slice"):
		fix = "list each number, separated by commas"
	default:
		if n, isWhole := new(big.Int).SetString(valueErr.GetValue(), 0); isWhole && n.Sign() > 0 {
			fix = "use a smaller number"
		}
	}
	_, usage := pflag.UnquoteUsage(flag)
	return usagef("invalid argument %q for --%s: %s (%s)", valueErr.GetValue(), flag.Name, fix, usage)
}
