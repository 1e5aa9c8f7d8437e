package ops

import (
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/verify"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/util/each"
)

// PeekView is the result of a peek as JSON.
type PeekView struct {
	VHost    string        `json:"vhost"`
	Topic    string        `json:"topic"`
	Queue    string        `json:"queue"`
	Found    int           `json:"found"`
	Scanned  int           `json:"looked_at"`
	Lost     int           `json:"lost,omitempty"`
	Unacked  *int64        `json:"handed_out,omitempty"`
	Messages []MessageView `json:"messages"`
	Notes    []string      `json:"notes"`
	Unknown
	EvalErrorsView
}

// NewPeekView returns the JSON form of a peek's result, without its messages.
func NewPeekView(m topology.Manifest, queue string, p PeekResult, evalErrors EvalErrorsView) PeekView {
	return PeekView{
		VHost: m.VHost, Topic: m.Topic, Queue: queue, Found: p.Found, Scanned: p.Scanned, Lost: p.Lost, Unacked: p.Unacked,
		Messages: []MessageView{}, Notes: append([]string{}, p.Notes...), EvalErrorsView: evalErrors, Unknown: p.Unknown,
	}
}

// MoveView is the result of a move or replay as JSON.
type MoveView struct {
	VHost       string `json:"vhost"`
	Topic       string `json:"topic"`
	Queue       string `json:"queue"`
	DryRun      bool   `json:"dry_run,omitempty"`
	Found       int    `json:"found"`
	Moved       int    `json:"moved"`
	Skipped     int    `json:"skipped"`
	Failed      int    `json:"failed"`
	Unconfirmed int    `json:"doubtful"`
	Missed      int    `json:"missed,omitempty"`
	Lost        int    `json:"lost,omitempty"`
	Left        *int   `json:"left,omitempty"`
	// Unacked is how many messages other consumers held when the move began.
	Unacked  *int64        `json:"handed_out,omitempty"`
	Failures []failureView `json:"failures"`
	Notes    []string      `json:"notes"`
	Error    string        `json:"error,omitempty"`
	Patch    *PatchView    `json:"patch,omitempty"`
	Unknown
	EvalErrorsView
}

// NewMoveView returns the JSON form of a move's result. err is the error that ended the move early, if any.
func NewMoveView(
	m topology.Manifest, queue string, o MoveOptions, r MoveResult, evalErrors EvalErrorsView, err error,
) MoveView {
	v := MoveView{
		VHost: m.VHost, Topic: m.Topic, Queue: queue, DryRun: o.DryRun,
		Found: r.Found, Moved: r.Moved, Skipped: r.Skipped, Failed: r.Failed, Unconfirmed: r.Doubtful, Unacked: r.Unacked,
		Failures: []failureView{}, Unknown: r.Unknown,
		Missed: r.Report.Missed, Lost: r.Lost, Notes: append([]string{}, r.AllNotes()...), EvalErrorsView: evalErrors,
	}
	if r.Left >= 0 {
		v.Left = &r.Left
	}
	for _, f := range r.Failures {
		v.Failures = append(v.Failures, failureView{f.Err.Error(), f.MessageID, f.Count, f.Unknown})
	}
	if err != nil {
		v.Error = err.Error()
	}
	return v
}

// failureView is a reason why messages failed or are unconfirmed.
type failureView struct {
	Error       string `json:"error"`
	MessageID   string `json:"message_id"`
	Count       int    `json:"count"`
	Unconfirmed bool   `json:"doubtful,omitempty"`
}

// PurgeView is the result of a purge as JSON.
type PurgeView struct {
	VHost   string   `json:"vhost"`
	Topic   string   `json:"topic"`
	Queue   string   `json:"queue"`
	Purged  int      `json:"purged"`
	Unacked *int64   `json:"handed_out,omitempty"`
	Missed  int      `json:"missed,omitempty"`
	Lost    int      `json:"lost,omitempty"`
	Notes   []string `json:"notes,omitempty"`
	Unknown
	EvalErrorsView
}

// QueueRow is a queue with its topic, as JSON.
type QueueRow struct {
	VHost string `json:"vhost,omitempty"`
	Topic string `json:"topic"`
	Queue

	// CountsDelayed is a copy of [Status.CountsDelayed].
	CountsDelayed bool `json:"-"`
}

// VerifyView is the JSON form of a comparison between the broker and a manifest. InOrder says that all objects exist
// and match the manifest. Unseen describes the information that the broker does not show to this user.
type VerifyView struct {
	VHost   string       `json:"vhost,omitempty"`
	Topic   string       `json:"topic"`
	InOrder bool         `json:"in_order"`
	Objects []objectView `json:"objects"`
	Unseen  []string     `json:"unseen"`
	Notes   []string     `json:"notes"`
	// Warnings are absent if there are none.
	Warnings []string `json:"warnings,omitempty"`
	// ExtraBindings are the bindings that the manifest lacks. They are absent if there are none.
	ExtraBindings []bindingView `json:"extra_bindings,omitempty"`
	// Hazards fail a strict verification, and Tolerated has the notes on ordinary settings. Both are absent if empty.
	Hazards   []hazardView `json:"hazards,omitempty"`
	Tolerated []string     `json:"tolerated,omitempty"`
}

type hazardView struct {
	ID     string `json:"id"`
	Rule   string `json:"rule"`
	Title  string `json:"title"`
	Effect string `json:"effect"`
	Fix    string `json:"fix,omitempty"`
}

type bindingView struct {
	Source          string             `json:"source"`
	Destination     string             `json:"destination"`
	DestinationType string             `json:"destination_type"`
	RoutingKey      string             `json:"routing_key"`
	Arguments       topology.Arguments `json:"arguments,omitempty"`
}

type objectView struct {
	Kind         verify.Kind        `json:"kind"`
	Name         string             `json:"name"`
	Role         topology.Role      `json:"role,omitempty"`
	Status       verify.Status      `json:"status"`
	Effect       string             `json:"effect,omitempty"`
	Differences  []differenceView   `json:"differences"`
	OverriddenBy []policyEffectView `json:"overridden_by"`
	Consumers    *int               `json:"consumers,omitempty"`
	Messages     *int64             `json:"messages,omitempty"`
}

type differenceView struct {
	Key         string           `json:"key"`
	Want        string           `json:"want"`
	Live        string           `json:"live"`
	Meaning     topology.Meaning `json:"meaning"`
	Explanation string           `json:"explanation"`
}

type policyEffectView struct {
	Policy      string `json:"policy"`
	Operator    bool   `json:"operator"` // it is an operator policy
	Key         string `json:"key"`
	Want        string `json:"want"`
	Applies     string `json:"applies"`
	Explanation string `json:"explanation"`
}

// NewVerifyView returns the JSON form of a report.
func NewVerifyView(r verify.Report) VerifyView {
	view := VerifyView{
		VHost: r.VHost, Topic: r.Topic, InOrder: r.AllPresent(), Objects: make([]objectView, len(r.Objects)),
		Unseen: append([]string{}, r.Unseen...), Notes: append([]string{}, r.Notes...),
	}
	view.Warnings = r.Warnings()
	view.Tolerated = each.Map(r.Tolerated, topology.Finding.String)
	for _, h := range r.Hazards {
		view.Hazards = append(view.Hazards, hazardView{h.ID(), string(h.Rule), h.Title, h.Problem(), h.Fix})
	}
	for _, b := range r.ExtraBindings {
		view.ExtraBindings = append(view.ExtraBindings, bindingView(b))
	}
	for i, o := range r.Objects {
		v := objectView{
			Kind: o.Kind, Name: o.Name, Role: o.Role, Status: o.Status, Differences: []differenceView{},
			OverriddenBy: []policyEffectView{}, Consumers: o.Consumers, Effect: o.Absence.Effect,
		}
		if o.Messages != nil {
			v.Messages = &o.Messages.Total
		}
		for _, d := range o.Differences {
			v.Differences = append(v.Differences, differenceView{d.Key, d.Want, d.Live, d.Meaning, d.Explanation})
		}
		for _, e := range o.OverriddenBy {
			v.OverriddenBy = append(v.OverriddenBy, policyEffectView{
				e.Policy.Name, e.Policy.Operator, e.Key, e.Argument, e.Effective, e.Note(o.Name).String(),
			})
		}
		view.Objects[i] = v
	}
	return view
}
