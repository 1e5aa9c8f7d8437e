package rmqplan

import (
	"errors"
	"testing"
)

func TestExchangeChanges(t *testing.T) {
	t.Parallel()
	obstacle, rename := errors.New("obstacle"), Step{Kind: Rename, From: "e", To: "f"}
	rules{
		`Error: Exchange "e" cannot be changed while|USER|= true. ADVICE`: {
			CheckExchangeRecreate("/", "e", "USER", " ADVICE"), CheckExchangeRecreate("/", "e", "", ""),
		},
		`Error: Exchange "e" cannot be renamed|Obstacle.`: {
			CheckExchangeRename("e", obstacle, false),
			CheckExchangeRename("e", obstacle, true), CheckExchangeRename("e", nil, false),
		},
		`Warning: Exchange "e" moves to "f"|deletes "e" once`:   {{ExchangeMoves("/", rename, "")}},
		`Warning: Exchange "e" moves to "f"|keeps working|USER`: {{ExchangeMoves("/", rename, "USER")}},
		`Error: RabbitMQ refuses the exchange|as odd: unknown type.`: {
			CheckExchangeTrial("/", "e", "odd", "unknown type"), CheckExchangeTrial("/", "e", "odd", ""),
		},
	}.check(t)
}
