package command

import (
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// durationFlag is a flag that accepts the spellings of [topology.ParseGoDuration].
type durationFlag time.Duration

func (d *durationFlag) Set(text string) error {
	parsed, err := topology.ParseGoDuration(text)
	*d = durationFlag(parsed)
	return err
}

func (d *durationFlag) String() string { return time.Duration(*d).String() }

func (*durationFlag) Type() string { return "duration" }
