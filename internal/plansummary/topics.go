package plansummary

import (
	"cmp"
	"slices"
	"strings"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/util/each"
)

// topic is a topic with its resources, changed or not.
type topic struct {
	name string
	// head is the topic's resource. If the plan lacks that, head is the first resource that names the topic.
	head    *resource
	members []*resource
}

// topicIndex finds topics by their names, and by the names of the queues that they use before or after the apply.
type topicIndex struct {
	all             []*topic
	byName, byQueue map[string][]*topic
}

// groupByTopic returns the topics, and the resources that belong to none or to several.
func groupByTopic(resources []*resource) (topics []*topic, others []*resource) {
	index := topicIndex{byName: map[string][]*topic{}, byQueue: map[string][]*topic{}}
	byAddress := map[string][]*topic{} // a deposed object follows the current one, and has the same address
	for _, r := range resources {
		if r.role == topology.RoleWork && byAddress[r.address] == nil {
			byAddress[r.address] = []*topic{index.add(r.get("name").name(), r)}
		}
	}

	for _, r := range resources {
		owners := byAddress[r.address]
		if owners == nil {
			owners = index.ownersOf(r)
		}

		for _, t := range owners {
			t.members = append(t.members, r)
		}
		if len(owners) != 1 {
			r.sharedBy = each.Map(owners, func(t *topic) string { return t.name })
			others = append(others, r)
		}
	}
	return index.all, others
}

func (index *topicIndex) add(name string, head *resource) *topic {
	t := &topic{name: name, head: head}
	index.all = append(index.all, t)
	index.byName[name] = append(index.byName[name], t)

	for _, queue := range head.namesIn("name", "dead_letter_queue", "parked_queue", "hold_queues") {
		index.byQueue[queue] = append(index.byQueue[queue], t)
	}
	return t
}

// ownersOf returns the topics that use a resource's queues, or else the topic that the resource names.
func (index *topicIndex) ownersOf(r *resource) []*topic {
	var users []*topic
	for _, queue := range r.queueNames() {
		for _, t := range index.byQueue[queue] {
			if r.isBeside(t.head) && !slices.Contains(users, t) {
				users = append(users, t)
			}
		}
	}

	name := r.get("topic").name()
	if len(users) > 0 || name == "" {
		return r.preferOwnProvider(users)
	}

	namesakes := slices.DeleteFunc(slices.Clone(index.byName[name]), func(t *topic) bool {
		isOtherGroup := r.get("consumer_group").name() != t.head.get("consumer_group").name()
		return isOtherGroup || !r.isBeside(t.head) || name == unknownText && r.instance() != t.head.instance()
	})
	if len(namesakes) == 0 {
		return []*topic{index.add(name, r)}
	}
	return r.preferOwnProvider(namesakes)
}

// queueNames returns the queues through which a resource belongs to a topic.
func (r *resource) queueNames() []string {
	switch {
	case r.role != "":
		return r.namesIn("name", "queues")
	case r.get("destination_type").name() == "queue":
		return r.namesIn("destination")
	}
	return nil
}

// namesIn returns the known names in all versions of some attributes. Each is a name, or a list of queues.
func (r *resource) namesIn(attributes ...string) []string {
	names := map[string]bool{}
	for _, attribute := range attributes {
		for _, v := range r.get(attribute).all() {
			names[v.text] = true
			for _, queue := range v.items {
				names[queue.get("name").text] = true
			}
		}
	}

	delete(names, "")
	return sortedKeys(names)
}

// location returns a resource's vhost, or the region and the account in its ARN.
func (r *resource) location() string {
	arn := r.get("arn").name()
	if region, account := placeOf(arn); region+account != "" {
		return region + "/" + account
	}
	return cmp.Or(r.get("vhost").name(), arn)
}

func placeOf(arn string) (region, account string) {
	if fields := strings.Split(arn, ":"); len(fields) > 4 {
		return fields[3], fields[4]
	}
	return "", ""
}

// isBeside reports whether a name means the same queue to two resources. If a location is unknown, the addresses tell.
func (r *resource) isBeside(other *resource) bool {
	switch {
	case r.broker != other.broker:
		return false
	case r.location() == unknownText, other.location() == unknownText:
		return r.instance() == other.instance()
	}
	return r.location() == other.location()
}

// instance returns the address without the resource's type, and without a count, which modules use as a switch.
func (r *resource) instance() string {
	return strings.TrimSuffix(strings.Replace(r.address, r.typeName+".", "", 1), "[0]")
}

// preferOwnProvider tells apart equal names on the brokers of two aliases.
func (r *resource) preferOwnProvider(topics []*topic) []*topic {
	own := slices.DeleteFunc(slices.Clone(topics), func(t *topic) bool { return t.head.provider != r.provider })
	if len(own) > 0 {
		return own
	}
	return topics
}

func (t *topic) summarize() Topic {
	own := slices.DeleteFunc(slices.Clone(t.members), func(r *resource) bool { return len(r.sharedBy) > 0 })
	s := Topic{
		Name: t.name, Broker: t.head.broker, Location: t.head.location(),
		ConsumerGroup: t.head.get("consumer_group").name(), Resources: summarizeAll(own),
	}

	if len(s.Resources) > 0 {
		s.Redeploy = t.head.redeploy()
		s.ownNames = t.ownNames()
	}
	return s
}

func (t *topic) ownNames() (names []string) {
	for _, r := range t.members {
		names = append(names, r.namesIn("name", "queues", "dead_letter_queue", "parked_queue", "hold_queues")...)
		for _, v := range r.all() {
			names = append(names, each.Map(v.get("exchanges").items, value.name)...)
		}
	}
	return slices.DeleteFunc(names, func(name string) bool { return !strings.Contains(name, t.name) })
}
