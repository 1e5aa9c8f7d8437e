package topology

import (
	"slices"
	"strconv"
)

// Graph is a diagram of topics. It shows the routes from the publishers' exchanges to the work queue, on to the
// dead-letter and parked queues, and the retry path through hold queues or back from the consumer. Publishers and
// consumers are labelled with the permissions they need. Names may contain any character. The same manifests always
// give the same diagram.
type Graph struct {
	nodes     []graphNode
	edges     []graphEdge
	exchanges map[string]string // vhost and name to node
	VHost     string            // of the topic being drawn

	// edgesFrom has the edges by the id of their start.
	edgesFrom map[string][]graphEdge
	// failureQueues has the index in nodes of each dead-letter and parked queue.
	failureQueues map[failureQueueKey]int
	// publishers has the id of the node of each stream's publishers.
	publishers map[streamKey]string
	// topic is the index of the topic being drawn, and place identifies its broker and its vhost, region or domain.
	topic int
	place string
	// hasManyTopics says that the clients need labels that tell them apart.
	hasManyTopics bool
}

type failureQueueKey struct{ place, class, name string }

type streamKey struct{ place, name string }

// Draw draws the topics in one diagram. An exchange, dead-letter queue or parked queue that several topics share
// appears once. So do the publishers of a stream that several groups read.
func (b Brokers) Draw(manifests ...Manifest) *Graph {
	g := &Graph{
		exchanges:     map[string]string{},
		edgesFrom:     map[string][]graphEdge{},
		failureQueues: map[failureQueueKey]int{},
		publishers:    map[streamKey]string{},
		hasManyTopics: len(manifests) > 1,
	}
	for i, m := range manifests {
		g.topic = i
		g.place = b.Location(m) + " " + m.WorkQueue.domain()

		var topicLabel []string
		if g.hasManyTopics {
			topicLabel = []string{"of " + m.Topic}
		}

		if len(m.WorkQueues()) == 0 {
			g.drawStandalone(m)
		} else if broker, err := b.Find(m.Broker); err == nil {
			broker.Draw(g, m, topicLabel)
		}
	}
	return g
}

// nodeShape is the outline of a node.
type nodeShape int

// The shapes of nodes.
const (
	ShapeQueue nodeShape = iota
	shapeExchange
	ShapeRound
)

// graphNode is a queue, an exchange or a client. Its label is the kind, the name and the details, a line each.
type graphNode struct {
	id, kind, name string
	details        []string
	shape          nodeShape
	style          graphStyle
	topic          int // the index of the topic with which it is drawn
}

// lines returns the escaped lines of the node's label.
func (n graphNode) lines(escape func(string) string) (lines []string) {
	for i, line := range append([]string{n.kind, n.name}, n.details...) {
		if i > 0 || line != "" {
			lines = append(lines, escape(line))
		}
	}
	return lines
}

// graphEdge is a message route between two nodes.
type graphEdge struct {
	from, to, label string
	topic           int // the index of the first topic that has it
}

// Node adds a node and returns its id. The parameter class selects its colours from graphStyles. A dead-letter or
// parked queue is added once, and is drawn with the last topic that uses it.
func (g *Graph) Node(name, kind string, s nodeShape, class string, details ...string) string {
	if class == "dead" || class == "parked" {
		key := failureQueueKey{g.place, class, name}
		if i, isShared := g.failureQueues[key]; isShared {
			g.nodes[i].topic = g.topic
			return g.nodes[i].id
		}
		g.failureQueues[key] = len(g.nodes)
	}

	id := "n" + strconv.Itoa(len(g.nodes))
	style := graphStyles[max(0, slices.IndexFunc(graphStyles, func(s graphStyle) bool { return s.class == class }))]
	g.nodes = append(g.nodes, graphNode{
		id: id, kind: kind, name: name, details: details, shape: s, style: style, topic: g.topic,
	})
	return id
}

// Exchange returns the id of an exchange's node, and adds the node on first use.
func (g *Graph) Exchange(name string) string {
	key := g.VHost + "\x00" + name
	id, ok := g.exchanges[key]
	if !ok {
		id = g.Node(name, "exchange", shapeExchange, "exchange")
		g.exchanges[key] = id
	}
	return id
}

// Publishers returns the id of the node of a stream's publishers, and adds the node on first use.
func (g *Graph) Publishers(stream string) string {
	key := streamKey{g.place, stream}
	if id, isDrawn := g.publishers[key]; isDrawn {
		return id
	}

	var details []string
	if g.hasManyTopics {
		details = []string{"of " + stream}
	}
	g.publishers[key] = g.Node("publishers", "", ShapeRound, "client", details...)
	return g.publishers[key]
}

// Edge adds a message route from one node to another, unless the same edge exists.
func (g *Graph) Edge(from, to, label string) {
	isSame := func(e graphEdge) bool { return e.to == to && e.label == label }
	if slices.ContainsFunc(g.edgesFrom[from], isSame) {
		return
	}

	e := graphEdge{from, to, label, g.topic}
	g.edges = append(g.edges, e)
	g.edgesFrom[from] = append(g.edgesFrom[from], e)
}

// DrawInPlace draws a consumer that leaves retries in the work queue, and publishes failed messages to the dead-letter
// and parked queues. The parameter work is the id of the work queue's node. It returns the id of the consumer's node.
func (g *Graph) DrawInPlace(m Manifest, work string, details []string) string {
	consumer := g.Node("consumer", "", ShapeRound, "client", details...)
	g.Edge(work, consumer, "")
	if m.Retry.MaxRetries > 0 && m.Discovery == nil {
		g.Edge(consumer, work, "retry after "+JoinDurations(m.Retry.Delays)+", at most "+strconv.Itoa(m.Retry.MaxRetries)+" retries")
	}
	switch {
	case m.DeadLetter != nil:
		g.Edge(consumer, g.Node(m.DeadLetter.Name, RoleDeadLetter.Text(), ShapeQueue, "dead"), "rejected or retries spent")
	case m.Discovery == nil:
		g.Edge(consumer, g.Node("discarded", "", ShapeRound, "gone"), "rejected or retries spent")
	}
	if m.Parked != nil {
		g.Edge(consumer, g.Node(m.Parked.Name, RoleParked.Text(), ShapeQueue, "parked"), "unreadable")
	}
	return consumer
}

type graphStyle struct{ class, fill, stroke, dashes string }

// graphStyles colours nodes by class. The colours are legible on light and dark pages.
var graphStyles = []graphStyle{
	{"work", "#dbeafe", "#1d4ed8", ""},
	{"hold", "#fef9c3", "#a16207", ""},
	{"dead", "#fee2e2", "#b91c1c", ""},
	{"parked", "#ede9fe", "#6d28d9", ""},
	{"gone", "#ffffff", "#b91c1c", "4"},
	{"exchange", "#dcfce7", "#15803d", ""},
	{"client", "#f3f4f6", "#4b5563", ""},
}

// graphTextColour is the text colour of labels.
const graphTextColour = "#111827"

// controlPicture returns the Unicode symbol for a control character. It returns any other rune as it is.
func controlPicture(r rune) rune {
	switch {
	case r < 0x20:
		return '\u2400' + r
	case r == 0x7f:
		return '\u2421'
	}
	return r
}
