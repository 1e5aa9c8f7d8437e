package redisops

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/ops"
	"github.com/redeliver/terraform-provider-redeliver/internal/ops/importconfig"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/redistopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/redistopology/redisdiscover"
)

// WriteConfig reads a database and writes its Terraform configuration. If a topic's detected convention was not
// selected, the topic gets the first selected convention.
func WriteConfig(ctx context.Context, broker *Broker, o importconfig.Options) (*importconfig.File, error) {
	conventions, err := o.SelectConventions(redistopology.Conventions(),
		"Redis: use one of "+topology.QuotedList(redistopology.Conventions()))
	if err != nil {
		return nil, err
	}
	db, err := broker.Read(ctx)
	if err != nil {
		return nil, err
	}
	w := importconfig.NewStreamWriter(redistopology.Name, db.Location, db.Unreadable)
	var specs []redistopology.Spec
	// The map owners gives the topic that each dead-letter or parked queue belongs to.
	owners := map[string]redistopology.Identity{}
	for _, t := range db.Topics() {
		if !slices.Contains(conventions, t.Convention) {
			t.Convention = conventions[0]
		}
		s, err := t.Spec(time.Now(), db.Cluster)
		if m, _ := s.Manifest(); err == nil && db.Cluster {
			err = redistopology.CheckCluster(m)
		}
		if err != nil {
			w.Omit(redistopology.GroupObject(t.Stream.Name, t.Group), err.Error())
			continue
		}
		specs, owners[s.DeadLetterQueue], owners[s.ParkedQueue] = append(specs, s), s.Identity, s.Identity
	}
	for _, s := range db.Database {
		if redisdiscover.RoleOf(s.Name) != topology.RoleWork {
			writeFailureQueue(w, s, cmp.Or(owners[s.Name],
				redistopology.Identity{Names: topology.Names{Convention: conventions[0]}}))
		} else if len(s.Groups) == 0 {
			w.Omit(s.Name, "it has no consumer group")
		}
	}
	for _, s := range specs {
		_, exists := db.Stream(s.DeadLetterQueue)
		if !exists && !slices.ContainsFunc(db.Unreadable,
			func(u ops.UnreadableStream) bool { return u.Stream == s.DeadLetterQueue }) {
			writeNewDeadLetterQueue(w, s)
		}
		writeTopic(w, s)
	}

	for _, s := range db.Database {
		if redisdiscover.RoleOf(s.Name) == topology.RoleWork {
			w.OmitIfUnmanaged(s.Name)
		}
	}
	w.Unread = "keys that are not streams, and ACL users"
	return w.Finish(), nil
}

func writeFailureQueue(w *importconfig.StreamWriter, s redistopology.Stream, owner redistopology.Identity) {
	q, err := redisdiscover.FailureQueue(s, owner)
	for _, g := range s.Groups {
		switch object := redistopology.GroupObject(s.Name, g.Name); {
		case err != nil:
			w.Omit(object, "its stream is skipped")
		case g.Name != q.Queue().Group:
			w.Omit(object, "it reads a dead-letter or parked queue, and is not that queue's own group")
		}
	}
	if err != nil {
		w.Omit(s.Name, err.Error())
		return
	}
	id := importconfig.ImportID(importconfig.EscapeID(s.Name), q.Convention, "", "topic", q.Topic, "existing_stream",
		q.ExistingStream)
	body := w.FailureQueue(q.Role, s.Name, q.Names, id)
	importconfig.SetText(body, "existing_stream", q.ExistingStream)
	importconfig.SetText(body, "name", q.Name)
}

func writeNewDeadLetterQueue(w *importconfig.StreamWriter, s redistopology.Spec) {
	body := w.FailureQueue(topology.RoleDeadLetter, s.DeadLetterQueue, s.Names, "")
	if s.ExistingStream != s.Topic {
		importconfig.SetText(body, "existing_stream", s.ExistingStream)
	}
	if s.DeadLetterQueue != s.FailureKey(topology.RoleDeadLetter) {
		importconfig.SetText(body, "name", s.DeadLetterQueue)
	}
	w.Note(s.Topic, "it has no dead-letter queue, so the apply creates stream %q", s.DeadLetterQueue)
}

func writeTopic(w *importconfig.StreamWriter, s redistopology.Spec) {
	q, existing := s.Queue(), ""
	if q.Existing {
		existing = "true"
	}
	w.UseStream(q.Stream, !q.Existing)
	id := importconfig.ImportID(importconfig.EscapeID(q.Stream), s.Convention, "", "topic", s.Topic, "group", q.Group,
		"body_field", s.BodyField, "existing", existing)
	body := w.Topic(redistopology.GroupObject(q.Stream, q.Group), s.Names, id)
	importconfig.SetText(body, "existing_stream", s.ExistingStream)
	importconfig.SetText(body, "group", s.Group)
	importconfig.SetText(body, "body_field", s.BodyField)
	w.EndTopic(body, s.Topic, s.DeadLetterQueue, s.ParkedQueue, s.Retry)
	if s.DeadLetterQueue != s.FailureKey(topology.RoleDeadLetter) && s.DeadLetterQueue != "" ||
		s.ParkedQueue != s.FailureKey(topology.RoleParked) && s.ParkedQueue != "" {
		w.Note(s.Topic, "a queue for its failed messages has another convention's name, so the first plan adds that name to the state")
	}
	if s.BodyField != "" {
		w.Note(s.Topic, "body_field %q is a guess from the newest entry: check it", s.BodyField)
	}
	if !q.Existing {
		w.Note(s.Topic, "its consumers delete acked entries from the stream: set keep_acked to keep them for a while")
	} else if q.Stream == s.Topic {
		w.Note(s.Topic, "its consumers will never trim the stream: remove existing_stream if no other client needs acked entries")
	}
}
