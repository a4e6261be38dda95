package livequality

import (
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"

	"choir.example/internal/eval"

	choirv1 "choir.example/proto/choir/v1"
)

// Series is what one node has told of a model. Told must be clean.
type Series struct {
	Node string
	Told *choirv1.ModelCondition
}

// Assessment is how a model does on the fleet.
type Assessment struct {
	Curve []*choirv1.LivePoint // by day, ascending
	Live  *choirv1.Figure      // of the newest three days with figures; nil without recent ones
	Rows  uint64               // behind Live
	Nodes uint32
	Falls []Fall
}

// Fall is a fall in quality that needs a person.
type Fall struct {
	Nodes []string // the affected ones, sorted; never empty
	Fleet bool     // it shows in the figures of all reporting nodes together
	Text  string   // such as "AUC has fallen from .81 to .55"
}

const (
	curveDays = 90
	// RecentDays is how long a node's last figure stands for it. It spans a weekly import.
	RecentDays = 9
	liveDays   = 3
)

// Assess sums up the nodes' figures of a metric. If promised is set, the metric has the release's
// own value.
func Assess(metric *choirv1.Figure, promised bool, today uint32, nodes []Series) (a Assessment) {
	var all, recent []series
	for _, n := range nodes {
		if s := read(n, metric.GetKey(), today); len(s.figures) > 0 {
			all = append(all, s)
			if s.last().day+RecentDays > today {
				recent = append(recent, s)
			}
		}
	}
	a.Curve = curve(metric.GetKey(), all, today)
	if len(recent) == 0 {
		return a
	}
	var live Score
	newest := a.Curve[len(a.Curve)-1].Day
	for _, s := range recent {
		before := live.Rows
		for _, f := range s.newest(liveDays) {
			if f.day+liveDays > newest {
				live = live.Plus(f.Score)
			}
		}
		if live.Rows > before {
			a.Nodes++
		}
	}
	a.Live = &choirv1.Figure{Key: metric.Key, Title: metric.Title, Lower: metric.Lower,
		Millionths: int64(math.Round(min(*live.Value(metric.Key), 1e12) * 1e6))}
	a.Rows, a.Falls = uint64(live.Rows), falls(metric, recent, *live.Value(metric.Key))
	if promised && (len(a.Falls) == 0 || !a.Falls[0].Fleet) {
		if fall, found := belowPromise(metric, recent, *live.Value(metric.Key)); found {
			a.Falls = []Fall{fall}
		}
	}
	return a
}

// series has a node's figures, oldest first.
type series struct {
	node    string
	figures []figure
	usual   [len(spans)]float64 // see medians
}

type figure struct {
	Score
	day uint32
	bad float64 // see badness
}

func (s series) last() figure { return s.figures[len(s.figures)-1] }

func (s series) newest(n int) []figure { return s.figures[max(len(s.figures)-n, 0):] }

// read leaves out the figures of another metric, and those of a clock that is ahead.
func read(n Series, key string, today uint32) series {
	m := n.Told
	if m.GetMetric() != key {
		return series{}
	}
	s := series{node: n.Node, figures: make([]figure, 0, len(m.GetDays()))}
	for i, day := range m.GetDays() {
		value := float64(m.Values[i])
		if day <= today+1 {
			s.figures = append(s.figures, figure{
				NewScore(key, value, int64(m.Rows[i]), float64(m.Weights[i])), day, badness(key, value)})
		}
	}
	s.usual = s.medians()
	return s
}

func curve(key string, all []series, today uint32) (points []*choirv1.LivePoint) {
	type sum struct {
		Score
		nodes uint32
	}
	var byDay [curveDays + 2]sum // from tomorrow backwards
	for _, s := range all {
		for _, f := range s.figures {
			if ago := today + 1 - f.day; ago < uint32(len(byDay)) {
				byDay[ago] = sum{byDay[ago].Plus(f.Score), byDay[ago].nodes + 1}
			}
		}
	}
	for ago, s := range slices.Backward(byDay[:]) {
		if s.nodes > 0 {
			points = append(points, &choirv1.LivePoint{Day: today + 1 - uint32(ago),
				Value: *s.Value(key), Rows: uint64(s.Rows), Nodes: s.nodes})
		}
	}
	return points
}

// belowPromise finds a fall if most nodes' newest figures are far from the release's own. That
// also finds a model that was never good. The margin is wide, since an AUC over all nodes gains
// from their different base rates, and one within each node does not.
func belowPromise(metric *choirv1.Figure, recent []series, live float64) (_ Fall, found bool) {
	key, promise := metric.Key, float64(metric.Millionths)/1e6
	limit := .7 * promise
	switch {
	case isError(key):
		limit = 1.5 * promise
	case key == "auc":
		limit = .5 + (promise-.5)/3
	}
	least := 1 // figures; one stray row can spoil an error, but no share
	if isError(key) {
		least = 3
	}
	var values, last []float64
	var weight float64
	var nodes []string
	for _, s := range recent {
		for _, f := range s.newest(3) {
			values, weight = append(values, f.bad), weight+f.Weight
		}
		last = append(last, s.last().bad)
		if s.last().bad > badness(key, limit) {
			nodes = append(nodes, s.node)
		}
	}
	middle, promised := eval.Quantile(values, .5), badness(key, promise)
	chance := fleetErrors * spread(key, promised) / math.Sqrt(weight)
	far := min(middle, eval.Quantile(last, .5)) > badness(key, limit)
	if len(values) < least || promise <= 0 || !far ||
		middle-promised < max(leastFall(key, promised), chance) {
		return Fall{}, false
	}
	if badness(key, live) <= badness(key, limit) { // a few large nodes do well
		live = valueOf(key, eval.Quantile(last, .5))
	}
	slices.Sort(nodes)
	text := fmt.Sprintf("%s is %s on new rows, and the release promised %s", metric.Title,
		Format(live), Format(promise))
	return Fall{Nodes: nodes, Fleet: true, Text: text}, true
}

// Format returns a metric with three digits, such as .812 or 14.1.
func Format(value float64) string {
	digits := 3
	if value >= 1 {
		digits = max(2-int(math.Log10(value)), 0)
	} else if value > 0 && value < .01 {
		digits = min(2-int(math.Floor(math.Log10(value))), 12)
	}
	return strings.TrimPrefix(strconv.FormatFloat(value, 'f', digits, 64), "0")
}

// falls tests the whole fleet, and if that has not fallen, each node.
func falls(metric *choirv1.Figure, recent []series, live float64) []Fall {
	text := func(before, now float64) string {
		verb := "fallen"
		if metric.Lower {
			verb = "risen"
		}
		return fmt.Sprintf("%s has %s from %s to %s", metric.Title, verb,
			Format(valueOf(metric.Key, before)), Format(now))
	}
	fallen := map[string]change{}
	for i := range spans {
		t := newTest(metric.Key, recent, i)
		if c, fell := t.ofFleet(); fell {
			now := valueOf(metric.Key, c.before+c.last)
			if badness(metric.Key, live) > c.before+c.last { // people see that one beside it
				now = live
			}
			return []Fall{{Nodes: t.affected(c), Fleet: true, Text: text(c.before, now)}}
		}
		t.ofNodes(fallen)
	}
	if len(fallen) == 0 {
		return nil
	}
	names := slices.Sorted(maps.Keys(fallen))
	var mean change
	for _, name := range names {
		mean.before += fallen[name].before / float64(len(names))
		mean.last += fallen[name].last / float64(len(names))
	}
	return []Fall{{Nodes: names, Text: text(mean.before, valueOf(metric.Key, mean.before+mean.last))}}
}
