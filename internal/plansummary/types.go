package plansummary

import (
	"cmp"
	"slices"
	"strings"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/kafkatopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/natstopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/redistopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/sqstopology"
)

// layout says how to read one type of resource.
type layout struct {
	// computed lists the attributes that are not edits, because only the provider sets them.
	computed []string
	parts    []part
	// editEffects has the effects of the attributes whose edits change no object.
	editEffects map[string]effect
	// setLive gives a topic's manifest the settings that one version of its resource has on the broker. It may be nil.
	setLive func(m *topology.Manifest, resource value)
}

// layouts has the types by broker, and by the rest of their names.
var layouts = map[string]map[string]layout{
	rmqtopology.Name:   rabbitMQLayouts,
	sqstopology.Name:   queueLayouts(sqsLayout),
	natstopology.Name:  queueLayouts(natsLayout),
	redistopology.Name: queueLayouts(redisLayout),
	kafkatopology.Name: queueLayouts(kafkaLayout),
}

var (
	roles = map[string]topology.Role{
		"topic":             topology.RoleWork,
		"hold_ladder":       topology.RoleHold,
		"dead_letter_queue": topology.RoleDeadLetter,
		"parked_queue":      topology.RoleParked,
	}

	computedEverywhere = []string{"id", "manifest", "permissions", "migrating", "queues", "retired"}

	// unmirrored lists the attributes whose drift shows in no object's settings.
	unmirrored = []string{"tags", "tags_all", "replication_factor"}
)

func queueLayouts(l layout) map[string]layout {
	byKind := map[string]layout{}
	for kind := range roles {
		byKind[kind] = l
	}
	return byKind
}

type resourceType struct {
	layout
	typeName, broker string
	// role is "" unless the resource is a topic, or has queues of a topic.
	role topology.Role
}

// typeNamed also accepts the types of a newer provider, of which a summary shows the attributes.
func typeNamed(name string) resourceType {
	broker, kind, _ := strings.Cut(strings.TrimPrefix(name, typePrefix), "_")
	return resourceType{layout: layouts[broker][kind], typeName: name, broker: broker, role: roles[kind]}
}

type (
	settings = map[string]string
	// objects has the settings of each object that exists, by its name.
	objects map[string]settings
)

// part describes a resource's objects of one kind.
type part struct {
	kind string
	// from lists the attributes that read needs.
	from []string
	read func(resource value) objects
	// diff explains the settings in which "to" differs from "from".
	diff func(r *resource, name string, from, to settings) []topology.Difference
	// edit replaces diff for the change from a live object to a planned one. It may be nil.
	edit func(r *resource, live, planned string) []topology.Difference
	// successor names the planned object that gets the messages of a removed one. It may be nil, or return "".
	successor func(r *resource, removed string) string

	// isMain marks the objects that the resource stands for.
	isMain bool
	// isMirror says that the objects change only with an edit of the resource's other attributes, or by drift.
	isMirror bool
	// withdrawn names a setting that a refresh adds only so that the plan removes it. That is no drift.
	withdrawn string
	// omitsChanged says that the attribute lacks a changed object, as it lacks a deleted one.
	omitsChanged bool
	// isImplied reports whether the objects come and go with the main ones, which then is not worth a line.
	isImplied func(*resource) bool
	// needsRecreate reports whether an update has to recreate an object with these differences.
	needsRecreate func(*resource, []topology.Difference) bool

	// chosen names a setting that a create may leave to the apply. The object's name is known all the same.
	chosen string

	// deleted and added are the effects of drift. Without an effect, that event is not drift.
	deleted effect
	added   string
	// created, removed and recreated are the effects of a create or an update, and destroyed is that of a delete or a
	// replacement.
	created, removed, recreated, destroyed effect
}

func (p part) isUnknownIn(resource value) bool {
	return slices.ContainsFunc(p.from, func(name string) bool { return resource.get(name).hasUnknown() })
}

func (p part) objectsIn(resource value) objects {
	if resource.isNull() || p.isUnknownIn(resource) {
		return nil
	}
	return p.read(resource)
}

func alwaysImplied(*resource) bool { return true }

// single returns one object, or none if its map of settings is empty.
func single(name string, mirror value) objects {
	if len(mirror.fields) == 0 {
		return nil
	}
	return objects{name: mirror.settings()}
}

// byName reads a map of settings for each object.
func byName(mirror value) objects {
	found := objects{}
	for name, object := range mirror.fields {
		found[name] = object.settings()
	}
	return found
}

// retired describes the queues that a resource keeps after a rename.
var retired = part{
	kind: "retired queue",
	read: func(v value) objects {
		found := objects{}
		for _, item := range v.get("retired").items {
			found[cmp.Or(item.text, item.get("stream").text)] = settings{}
		}
		return found
	},
	from:      []string{"retired"},
	isImplied: func(r *resource) bool { return !r.acceptsLoss() },
	removed:   deletedBacklog,
	destroyed: deletedBacklog,
}
