package drift

// Kind says who owns a change, and therefore how it is shown.
type Kind string

// The kinds.
const (
	// KindManaged is a change to something that the configuration owns. The plan shows a diff, and verify fails.
	KindManaged Kind = "managed"
	// KindHazard is a change that the configuration does not own, and that deletes, duplicates or stops messages.
	KindHazard Kind = "hazard"
	// KindTolerated is an ordinary change that the configuration does not own. Only verify mentions it, in a note.
	KindTolerated Kind = "tolerated"
	// KindUnchecked is a change that nothing shows.
	KindUnchecked Kind = "not checked"
)

// Rule describes one kind of change for the guide. Its texts are Markdown.
type Rule struct {
	// Change names the setting or the event, such as "`x-message-ttl`" or "A queue is deleted".
	Change string
	Kind   Kind
	// Effect says what happens to messages, in full sentences.
	Effect string
	// Name is the rule of the hazards that the change causes. It is "" for the other kinds.
	Name string
}
