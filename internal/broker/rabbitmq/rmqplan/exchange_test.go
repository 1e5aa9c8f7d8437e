package rmqplan

import (
	"errors"
	"testing"
)

func TestExchangeChanges(t *testing.T) {
	t.Parallel()
	obstacle, rename := errors.New("obstacle"), &Step{Kind: Rename, From: "e", To: "f"}
	rules{
		`Error: Exchange "e" cannot be changed while|USER|= true. ADVICE`: {
			OwnExchange{Name: "e", RecreatedUsers: "USER", Advice: " ADVICE"}.Judge(), OwnExchange{Name: "e"}.Judge(),
		},
		`Error: Exchange "e" cannot be renamed|Obstacle.`: {
			OwnExchange{Rename: rename, RenameObstacle: obstacle}.Judge(),
		},
		`Warning: Exchange "e" moves to "f"|deletes "e" once`:   {OwnExchange{Rename: rename}.Judge()},
		`Warning: Exchange "e" moves to "f"|keeps working|USER`: {OwnExchange{Rename: rename, RenameUsers: "USER"}.Judge()},
		`Error: RabbitMQ refuses the exchange|as odd: unknown type.`: {
			OwnExchange{Name: "e", Settings: "odd", Trial: Tried{Refusal: "unknown type"}}.Judge(),
		},
	}.check(t)
}
