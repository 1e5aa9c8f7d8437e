package transfer

import "context"

// Turns are several runs that take their messages from one queue, one run after the other.
type Turns[M any] struct {
	// TurnOf returns the number of the run that will take a message, or false. It is called once for each message, in
	// the order of a scan.
	TurnOf func(M) (turn int, isSelected bool)
	// DryRun changes nothing. AcceptLoss is as in a [Target].
	DryRun, AcceptLoss bool
}

// TurnPreparer is a [Queue] that can remember only so many skipped messages.
type TurnPreparer[M any] interface {
	// PrepareTurns makes sure that the turns can skip what they do not select. It removes no message.
	PrepareTurns(context.Context, Turns[M]) (warnings []string, err error)
}
