package retrying

import "time"

// Pause is one reason why a consumer starts no handler call.
type Pause struct {
	By Pauser `json:"by"`
	// Since is zero if unknown.
	Since time.Time `json:"since,omitzero"`
	// Until is zero unless the pause ends by itself.
	Until time.Time `json:"until,omitzero"`
}

// Pauser says who has paused a consumer. Each can end only its own pause.
type Pauser string

// The pausers.
const (
	ByOperator    Pauser = "operator"
	ByManifest    Pauser = "manifest"
	ByApplication Pauser = "application"
)
