package command_test

import (
	"encoding/xml"
	"html"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

// TestGraphsSayTheSame: the three languages say the same words, the Mermaid form is what Mermaid can read, and in the SVG
// form every word can be read: in its node, and not over another.
func TestGraphsSayTheSame(t *testing.T) {
	for name, change := range map[string]func(*rmqtopology.Spec){
		"hybrid": func(*rmqtopology.Spec) {},
		"bound": func(s *rmqtopology.Spec) {
			s.Bindings = []rmqtopology.Binding{{Source: "shop.events", RoutingKey: "order.*"}, {Source: "a \"b\" [c] | <d> & #1;", RoutingKey: "e\\f"}}
			s.HoldDelays = []time.Duration{time.Second, time.Minute, time.Hour, 24 * time.Hour}
		},
		"long names": func(s *rmqtopology.Spec) {
			s.Topic = strings.Repeat("long", 30)
			s.Bindings = []rmqtopology.Binding{{Source: strings.Repeat("注文", 30), RoutingKey: strings.Repeat("a.", 90)}}
		},
		"markup": func(s *rmqtopology.Spec) {
			s.Bindings = []rmqtopology.Binding{{Source: "</text><script>x</script>", RoutingKey: "]]><b>&amp;  %d"}}
		},
		"shards": func(s *rmqtopology.Spec) {
			s.HoldDelays, s.Retry.Strategy, s.Retry.Delays = nil, topology.InPlace, []time.Duration{time.Second}
			s.Convention, s.ParkedQueue, s.Sequenced, s.SequenceShards = topology.Shove, "", true, 16
		},
		"in place": func(s *rmqtopology.Spec) {
			s.HoldDelays, s.Retry = nil, topology.RetryPolicy{Strategy: topology.InPlace, MaxRetries: 3, Delays: []time.Duration{time.Second}}
		},
	} {
		t.Run(name, func(t *testing.T) {
			b := offline(t)
			b.write("orders.json", must(b.spec(change).Manifest())(t).Encode())
			words := wordsOfDOT(b.run("graph", "--format", "dot", "orders.json").exits(0).out)
			if got := wordsOfMermaid(t, b.run("graph", "orders.json").exits(0).out); !slices.Equal(got, words) {
				t.Errorf("Mermaid says\n%q, and DOT\n%q", got, words)
			}
			boxes, got := boxesOf(t, b.run("graph", "--format", "svg", "orders.json").exits(0).out)
			// In a picture, parallel edges share their label.
			if !slices.Equal(slices.Compact(got), slices.Compact(words)) {
				t.Errorf("SVG says\n%q, and DOT\n%q", got, words)
			}
			checkBoxes(t, boxes)
		})
	}
}

// wordsOfDOT are the lines of all labels, sorted.
func wordsOfDOT(dot string) []string {
	var out []string
	for _, label := range regexp.MustCompile(`label="((?:[^"\\]|\\.)*)"`).FindAllStringSubmatch(dot, -1) {
		line := ""
		for at := 0; at < len(label[1]); at++ {
			switch c := label[1][at]; {
			case c != '\\':
				line += label[1][at : at+1]
			case label[1][at+1] == 'n', label[1][at+1] == 'l':
				out, line = append(out, line), ""
				at++
			default:
				at++
				line += label[1][at : at+1]
			}
		}
		if line != "" {
			out = append(out, line)
		}
	}
	for i := range out {
		out[i] = html.UnescapeString(out[i])
	}
	slices.Sort(out)
	return out
}

// What the lines of a flowchart may be. In a text everything that may mean something to Mermaid is a number.
const mermaidText = `"((?:[A-Za-z0-9 .,_=-]|#\d+;|<br/>|[^\x00-\x7f])+)"`

var (
	mermaidNode  = regexp.MustCompile(`^  (n\d+)(?:\[` + mermaidText + `\]|\(\[` + mermaidText + `\]\)|\{\{` + mermaidText + `\}\})$`)
	mermaidEdge  = regexp.MustCompile(`^  (n\d+) -->(?:\|` + mermaidText + `\|)? (n\d+)$`)
	mermaidStyle = regexp.MustCompile(`^  classDef ([a-z]+) fill:#[0-9a-f]{6},stroke:#[0-9a-f]{6},color:#[0-9a-f]{6}(?:,stroke-dasharray:[0-9 ]+)?$`)
	mermaidClass = regexp.MustCompile(`^  class (n\d+(?:,n\d+)*) ([a-z]+)$`)
	mermaidCode  = regexp.MustCompile(`#(\d+);`)
)

// wordsOfMermaid reads a flowchart strictly, and returns the lines of all its labels, sorted.
func wordsOfMermaid(t *testing.T, text string) []string {
	t.Helper()
	lines := strings.Split(strings.TrimSuffix(text, "\n"), "\n")
	if lines[0] != "flowchart LR" {
		t.Errorf("it begins with %q", lines[0])
	}
	nodes, styles, drawn := map[string]bool{}, map[string]bool{}, map[string]bool{}
	var out []string
	say := func(label string) {
		for line := range strings.SplitSeq(label, "<br/>") {
			out = append(out, mermaidCode.ReplaceAllStringFunc(line, func(code string) string {
				n, err := strconv.Atoi(code[1 : len(code)-1])
				if err != nil {
					t.Error(err)
				}
				return string(rune(n))
			}))
		}
	}
	for _, line := range lines[1:] {
		if m := mermaidNode.FindStringSubmatch(line); m != nil {
			if nodes[m[1]] {
				t.Errorf("it is there twice: %q", line)
			}
			nodes[m[1]] = true
			say(m[2] + m[3] + m[4])
		} else if m := mermaidEdge.FindStringSubmatch(line); m != nil {
			if !nodes[m[1]] || !nodes[m[3]] {
				t.Errorf("it leads from or to what is not there: %q", line)
			}
			if m[2] != "" {
				say(m[2])
			}
		} else if m := mermaidStyle.FindStringSubmatch(line); m != nil {
			styles[m[1]] = true
		} else if m := mermaidClass.FindStringSubmatch(line); m != nil && styles[m[2]] {
			for node := range strings.SplitSeq(m[1], ",") {
				drawn[node] = nodes[node]
			}
		} else {
			t.Errorf("Mermaid cannot read %q", line)
		}
	}
	for node := range nodes {
		if !drawn[node] {
			t.Errorf("node %s has no style", node)
		}
	}
	slices.Sort(out)
	return out
}

// box is where a part of a picture is, which is a text or a shape of a node or an edge.
type box struct {
	Of                  string
	Node                bool
	Text                string
	X, Y, Width, Height float64
}

// boxSlack is how far boxes may be into each other: what is drawn is rounded.
const boxSlack = 1

func (b box) overlaps(o box) bool {
	return b.X+boxSlack < o.X+o.Width && o.X+boxSlack < b.X+b.Width && b.Y+boxSlack < o.Y+o.Height && o.Y+boxSlack < b.Y+b.Height
}

func (b box) holds(o box) bool {
	return b.X <= o.X+boxSlack && o.X+o.Width <= b.X+b.Width+boxSlack && b.Y <= o.Y+boxSlack && o.Y+o.Height <= b.Y+b.Height+boxSlack
}

// checkBoxes holds every text of a node in it, and lets no text be over another, or over another node.
func checkBoxes(t *testing.T, boxes []box) {
	t.Helper()
	texts := 0
	for i, a := range boxes {
		if a.Text != "" {
			texts++
		}
		if a.Text != "" && a.Node && !slices.ContainsFunc(boxes, func(b box) bool { return b.Of == a.Of && b.Text == "" && b.holds(a) }) {
			t.Errorf("the text is not in its node: %+v", a)
		}
		for _, b := range boxes[i+1:] {
			shape := a.Text == "" || b.Text == ""
			switch {
			case shape && (a.Of == b.Of || a.Text == "" && !a.Node || b.Text == "" && !b.Node): // a text in its node, or an edge, which crosses much
			case a.overlaps(b):
				t.Errorf("one is over the other:\n%+v\n%+v", a, b)
			}
		}
	}
	if texts == 0 {
		t.Error("there are no texts")
	}
}

// svgGroup is a node or an edge of a picture.
type svgGroup struct {
	Class string `xml:"class,attr"`
	Rects []struct {
		X      float64 `xml:"x,attr"`
		Y      float64 `xml:"y,attr"`
		Width  float64 `xml:"width,attr"`
		Height float64 `xml:"height,attr"`
	} `xml:"rect"`
	Texts []struct {
		X      float64 `xml:"x,attr"`
		Y      float64 `xml:"y,attr"`
		Anchor string  `xml:"text-anchor,attr"`
		Class  string  `xml:"class,attr"`
		Text   string  `xml:",chardata"`
	} `xml:"text"`
}

// A monospace font's measures, in parts of its size.
const fontWidth, fontAscent = 0.6, 0.8

// boxesOf measures a picture's nodes and texts, and checks that they lie within it. labels has each line of a node, and
// each whole label of an edge, sorted.
func boxesOf(t *testing.T, svg string) (boxes []box, labels []string) {
	t.Helper()
	var picture struct {
		Width  float64    `xml:"width,attr"`
		Height float64    `xml:"height,attr"`
		Size   float64    `xml:"font-size,attr"`
		Groups []svgGroup `xml:"g"`
	}
	if err := xml.Unmarshal([]byte(svg), &picture); err != nil {
		t.Fatal(err)
	}
	if picture.Width > 800 {
		t.Errorf("the picture is %v pixels wide, so a page would shrink its text", picture.Width)
	}
	for i, g := range picture.Groups {
		id, isNode := strconv.Itoa(i), g.Class == "node"
		for _, r := range g.Rects {
			boxes = append(boxes, box{id, isNode, "", r.X, r.Y, r.Width, r.Height})
		}
		var lines []string
		for _, text := range g.Texts {
			x, width := text.X, float64(len([]rune(text.Text)))*fontWidth*picture.Size
			if text.Anchor == "middle" {
				x -= width / 2
			}
			if text.Class == "wrapped" {
				lines[len(lines)-1] += text.Text
			} else {
				lines = append(lines, text.Text)
			}
			boxes = append(boxes, box{id, isNode, text.Text, x, text.Y - fontAscent*picture.Size, width, picture.Size})
		}
		labels = append(labels, lines...)
	}
	for _, b := range boxes {
		if !(box{Width: picture.Width, Height: picture.Height}).holds(b) {
			t.Errorf("outside of the picture: %+v", b)
		}
	}
	slices.Sort(labels)
	return boxes, labels
}

func TestGraphDrawsASharedQueueOnce(t *testing.T) {
	b := offline(t)
	for topic, vhost := range map[string]string{"orders": "shop", "mails": "shop", "jobs": "other"} {
		spec := b.spec(func(s *rmqtopology.Spec) {
			s.Topic = topic
			s.VHost = vhost
			s.DeadLetterQueue = "failures"
		})
		b.write(topic+".json", must(spec.Manifest())(t).Encode())
	}

	for _, format := range []string{"mermaid", "dot", "svg"} {
		for other, want := range map[string]int{"mails.json": 1, "jobs.json": 2} {
			diagram := b.run("graph", "--format", format, "orders.json", other).exits(0).out
			if got := strings.Count(diagram, "dead-letter queue"); got != want {
				t.Errorf("%s with %s: %d dead-letter queues, want %d", format, other, got, want)
			}
		}
	}
}

// TestGraphOfEveryBroker draws the topics of a release together.
func TestGraphOfEveryBroker(t *testing.T) {
	b := offline(t)
	releases := must(filepath.Abs("../suites/compat/testdata"))(t)
	// The release shares its manifests of Kafka, NATS and Redis with these earlier ones.
	var files []string
	for _, dir := range []string{"19185e46/*", "0bee47da/kafka", "b90bff2/nats", "b90bff2/redis", "dc70f74c/[kn]*"} {
		files = append(files, must(filepath.Glob(filepath.Join(releases, dir, "manifests", "*.json")))(t)...)
	}
	boxes, _ := boxesOf(t, b.run(append([]string{"graph", "--format", "svg"}, files...)...).exits(0).out)
	checkBoxes(t, boxes)
}

func TestPictureGrowsWithItsTopics(t *testing.T) {
	b := offline(t)
	var files []string
	for _, topic := range numbered("topic", 80) {
		b.manifest(b.spec(func(s *rmqtopology.Spec) {
			s.Topic = topic
			s.Bindings = []rmqtopology.Binding{{Source: "shop", RoutingKey: topic}}
		}))
		files = append(files, topic+".json")
	}
	draw := func(n int) string {
		return b.run(append([]string{"graph", "--format", "svg"}, files[:n]...)...).exits(0).out
	}

	few := draw(10)
	if all := draw(80); len(all) > 9*len(few) {
		t.Errorf("10 topics take %d bytes, and 80 take %d", len(few), len(all))
	}

	// Edges share their lines, but each must still have its arrowhead at a node.
	boxes, _ := boxesOf(t, few)
	ends := regexp.MustCompile(`(\d+),\d+ V(\d+)"`).FindAllStringSubmatch(few, -1)
	if edges := strings.Count(few, `class="edge"`); len(ends) != edges {
		t.Errorf("%d edges have %d ends", edges, len(ends))
	}
	for _, end := range ends {
		tip := box{X: must(strconv.ParseFloat(end[1], 64))(t), Y: must(strconv.ParseFloat(end[2], 64))(t)}
		if !slices.ContainsFunc(boxes, func(b box) bool { return b.Node && b.holds(tip) }) {
			t.Errorf("an edge ends at %v, %v, where no node is", tip.X, tip.Y)
		}
	}
}
