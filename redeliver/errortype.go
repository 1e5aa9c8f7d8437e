package redeliver

import (
	"errors"
	"fmt"
)

// ErrorType classifies an error for headers and metrics. It returns the Go type at the end of the error's chain, such
// as "*net.OpError", or the first more specific type of this package, such as "*redeliver.TimeoutError". The result has
// low cardinality and never contains the error's text. It is empty for nil.
func ErrorType(err error) string {
	if err == nil {
		return ""
	}
	for {
		switch err.(type) { //nolint:errorlint // the loop walks the chain
		case *DecodeError, *SizeError, *PanicError, *TimeoutError:
			return fmt.Sprintf("%T", err)
		}
		inner := unwrap(err)
		if inner == nil {
			return fmt.Sprintf("%T", err)
		}
		err = inner
	}
}

// unwrap returns the next error in the chain. If err wraps several errors, it returns the first.
func unwrap(err error) error {
	if multiErr, ok := err.(interface{ Unwrap() []error }); ok {
		if list := multiErr.Unwrap(); len(list) > 0 {
			return list[0]
		}
		return nil
	}
	return errors.Unwrap(err)
}
