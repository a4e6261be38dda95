package livequality

import (
	"fmt"
	"maps"
	"math"
	"slices"

	"choir.example/internal/eval/scorecard"
	"choir.example/internal/present/format"

	choirv1 "choir.example/proto/choir/v1"
)

// NodeReport is one node's report on a model. Condition must have been passed through Sanitize.
type NodeReport struct {
	Node      string
	Condition *choirv1.ModelCondition
	// Since is the first day that measured the served model after a rollback, and otherwise 0.
	// Earlier days count only for the curve and for degradations.
	Since uint32
}

// Assessment summarises a model's live metric across all nodes.
type Assessment struct {
	Curve []*choirv1.LivePoint // the metric's value on each day, oldest first
	// Live is the value of the metric over the latest three days that have data. It is nil if no
	// node has reported a value recently.
	Live         *choirv1.Figure
	Rows         uint64 // number of rows used to compute the `Live` field
	Nodes        uint32
	Degradations []Degradation
	// Baselines holds a basket recommender's baselines on the same rows as Live.
	Baselines []*choirv1.Figure
	// Scorecard covers those rows of Live for which nodes report a baseline. It may be nil.
	Scorecard *choirv1.Scorecard
	Failure   *Failure // nil unless the model is clearly worse than its baseline somewhere
}

// Degradation is a drop in model quality that raises an alert.
type Degradation struct {
	Nodes []string // affected nodes, sorted; never empty
	// Fleet is true if the drop was detected in the combined results of all reporting nodes, and
	// false if it was detected only on individual nodes.
	Fleet bool
	Text  string // Text describes the drop, such as "AUC has fallen from 0.810 to 0.550".
}

const (
	curveDays = 90
	// RecentDays is the number of days for which a node's latest reported metric is considered
	// current. It is long enough for nodes that import new rows only once a week.
	RecentDays = 9
	// LiveDays is the number of newest days that the live metric covers.
	LiveDays = 3
)

// Assess combines the nodes' daily values of a live metric, and detects drops in model quality. If
// rareClasses is true, the scorecard compares cross entropies; see scorecard.HasRareClasses.
func Assess(
	metric *choirv1.Figure, rareClasses bool, today uint32, nodes []NodeReport,
) (a Assessment) {
	var all, recent []series
	for _, n := range nodes {
		if s := newSeries(n, metric.GetKey(), today); len(s.points) > 0 {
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
	served := slices.DeleteFunc(slices.Clone(recent),
		func(s series) bool { return s.last().day < s.since })
	var newest uint32
	for _, s := range served {
		newest = max(newest, s.last().day)
	}
	var live liveRows
	for _, s := range served {
		points := s.live(newest)
		for _, p := range points {
			live.add(s, p, newest)
		}
		if len(points) > 0 {
			a.Nodes++
		}
	}
	value := live.score.Value(metric.Key)
	a.Degradations = detectDegradations(metric, recent, value)
	if value == nil {
		return a
	}
	a.Live = &choirv1.Figure{Key: metric.Key, Title: metric.Title, Lower: metric.Lower,
		Millionths: int64(math.Round(min(*value, 1e12) * 1e6))}
	if log := recent[0].log; log != nil {
		a.Baselines = live.score.baselines(log)
	}
	a.Rows, a.Scorecard = uint64(live.score.Rows), live.cards.message(metric.Key, rareClasses)
	a.Failure = findFailure(metric.Key, rareClasses, served, &live)
	return a
}

// series holds the daily values of a metric that one node has reported, oldest first.
type series struct {
	node   string
	report *choirv1.ModelCondition
	points []point
	since  uint32         // see NodeReport
	log    *scorecard.Log // see LogOf
	// baselines[i] is the node's usual level of the metric: the median of its daily values,
	// excluding the latest spans[i] values. It is on a scale where higher is worse.
	baselines [len(spans)]float64
}

type point struct {
	Score
	day     uint32
	badness float64 // the metric on a scale where higher is worse
}

func (s series) last() point { return s.points[len(s.points)-1] }

// live returns the served model's points in the LiveDays that end with the day `newest`.
func (s series) live(newest uint32) []point {
	first := len(s.points)
	for first > 0 && s.points[first-1].day+LiveDays > newest && s.points[first-1].day >= s.since {
		first--
	}
	return s.points[first:]
}

// newSeries builds a series from a node's report. The series is empty if the report is about a
// different metric. Values dated later than tomorrow are skipped, because the node's clock must be
// wrong.
func newSeries(n NodeReport, key string, today uint32) series {
	m := n.Condition
	if m.GetMetric() != key {
		return series{}
	}
	s := series{node: n.Node, report: m, points: make([]point, 0, len(m.GetDays())),
		since: n.Since, log: LogOf(m)}
	for i, day := range m.GetDays() {
		value := float64(m.Values[i])
		score := NewScore(key, value, int64(m.Rows[i]), float64(m.Weights[i]))
		if s.log != nil {
			score = score.WithBaselines(float64(m.Popularity[i]), float64(m.BuyAgain[i]))
		}
		if day <= today+1 {
			s.points = append(s.points, point{score, day, badness(key, value)})
		}
	}
	s.baselines = s.baselineMedians()
	return s
}

func curve(key string, all []series, today uint32) (points []*choirv1.LivePoint) {
	type sum struct {
		Score
		nodes uint32
	}
	// byDay is indexed backwards in time: 0 is tomorrow, 1 is today, 2 is yesterday, and so on.
	var byDay [curveDays + 2]sum
	for _, s := range all {
		for _, f := range s.points {
			if ago := today + 1 - f.day; ago < uint32(len(byDay)) {
				byDay[ago] = sum{byDay[ago].Plus(f.byRows()), byDay[ago].nodes + 1}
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

// detectDegradations first tests whether the metric has worsened across all nodes together. If it
// has not, each node is tested individually. `live` may be nil.
func detectDegradations(metric *choirv1.Figure, recent []series, live *float64) []Degradation {
	text := func(before, now float64) string {
		verb := "fallen"
		if metric.Lower {
			verb = "risen"
		}
		from, to := format.MetricPair(valueOf(metric.Key, before), now)
		return fmt.Sprintf("%s has %s from %s to %s", metric.Title, verb, from, to)
	}
	degraded := map[string]change{}
	for i := range spans {
		t := newSpanTest(metric.Key, recent, i)
		if c, found := t.testFleet(); found {
			now := valueOf(metric.Key, c.baseline+c.last)
			// The alert is displayed next to the current live metric. If that metric is worse than
			// the value that testFleet found, quote it in the alert, so that users see the same
			// number in both places.
			if live != nil && badness(metric.Key, *live) > c.baseline+c.last {
				now = *live
			}
			return []Degradation{{Nodes: t.affected(c), Fleet: true, Text: text(c.baseline, now)}}
		}
		t.testNodes(degraded)
	}
	if len(degraded) == 0 {
		return nil
	}
	names := slices.Sorted(maps.Keys(degraded))
	var mean change
	for _, name := range names {
		mean.baseline += degraded[name].baseline / float64(len(names))
		mean.last += degraded[name].last / float64(len(names))
	}
	now := valueOf(metric.Key, mean.baseline+mean.last)
	return []Degradation{{Nodes: names, Text: text(mean.baseline, now)}}
}
