package report

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"

	"choir.example/internal/present/format"
	"choir.example/internal/present/plot"
	"choir.example/simulate"
)

// Figure is a chart. `File` is its file name without extension. `SVG` is markup that can be
// embedded in a page. `Of` is a caption, for a chart that has no title.
type Figure struct{ File, SVG, Of string }

// panel is one chart of learning curves. It has a curve for each of its setups (combinations of
// experiment settings).
type panel struct {
	title  string
	setups []*Setup
	names  []string // legend entry for each setup
}

// panels decides which learning curves are drawn in the same chart. There is one curve for each
// Setup. Curves share a chart if they belong to the same row of a table, or to the same experiment.
// No chart has more curves than there are colours.
func (r *Report) panels() (all []panel) {
	add := func(title string, s *Setup, name string) {
		i := slices.IndexFunc(all,
			func(p panel) bool { return p.title == title && len(p.setups) < plot.NumColours })
		if i < 0 {
			i, all = len(all), append(all, panel{title: title})
		}
		all[i].setups, all[i].names = append(all[i].setups, s), append(all[i].names, name)
	}
	for _, group := range r.groups() {
		for _, s := range group {
			switch b, _ := simulate.BuiltinNamed(s.Name()); {
			case len(group) > 1:
				add(s.Name(), s, s.Label[min(len(s.Label), len(s.Name())+1):])
			case b.Table != "":
				add(b.Table+", "+b.Row, s, b.Column)
			default:
				add(s.Label, s, "")
			}
		}
	}
	return all
}

// Figures returns charts with the learning curves of all setups.
func (r *Report) Figures() (all []Figure) {
	seen := map[string]int{}
	classifies, onlyLoss := r.Classifies(), r.OnlyLoss()
	for _, p := range r.panels() {
		file := fileName(p.title)
		if seen[file]++; seen[file] > 1 {
			file += fmt.Sprintf("-%d", seen[file])
		}
		for _, name := range limited(r.plotOrder(p.metrics())) {
			if !classifies && (name == "accuracy" || name == "loss" && !onlyLoss) {
				continue
			}
			c := p.chart(metricTitle(name), "round", name)
			if strings.HasPrefix(name, "personal.") &&
				!slices.ContainsFunc(c.Lines, func(l plot.Line) bool { return len(l.X) > 1 }) {
				continue // only the last round was evaluated
			}
			// LaTeX's \includegraphics may take a dot for the start of the extension.
			all = append(all, Figure{file + "-" + fileName(strings.ReplaceAll(name, ".", "-")), c.SVG(), ""})
		}
		if unit, word, ok := p.trafficUnit(); ok && classifies {
			c := p.chart("accuracy by traffic", word+" sent and received by all nodes", "accuracy")
			for i, s := range p.setups {
				c.Lines[i].X = s.cumulativeBytes(c.Lines[i].X, unit)
			}
			all = append(all, Figure{file + "-bytes", c.SVG(), ""})
		}
	}
	return all
}

// plotOrder puts the loss and the evaluator's metrics first if the runs have no accuracy.
func (r *Report) plotOrder(names []string) []string {
	if r.OnlyLoss() {
		return r.leadingFirst(names)
	}
	return names
}

// Partitions returns charts of how the examples are partitioned among nodes. It uses the first seed
// of each Setup, and draws identical partitions only once.
func (r *Report) Partitions() (all []Figure) {
	for _, s := range r.Setups {
		p := s.Runs[0].Picture
		if p == nil {
			continue
		}
		svg := p.SVG()
		if i := slices.IndexFunc(all, func(f Figure) bool { return f.SVG == svg }); i < 0 {
			all = append(all, Figure{fileName(s.Label) + "-partition", svg, s.Label})
		} else {
			all[i].Of += "; " + s.Label
		}
	}
	return all
}

// metrics returns the names of the metrics to plot. The main ones come first.
func (p panel) metrics() []string {
	all := map[string]float64{}
	for _, s := range p.setups {
		for _, run := range s.Runs {
			for _, d := range run.Result.Details {
				maps.Copy(all, d.Metrics)
			}
			if auc := run.Result.Final.AUC; auc != nil {
				all["auc"] = *auc
			}
		}
	}
	first := []string{"accuracy", "loss"}
	if _, ok := all[personalAccuracy]; ok {
		first = slices.Insert(first, 0, personalAccuracy)
		delete(all, personalAccuracy)
	}
	return append(first, slices.Sorted(maps.Keys(all))...)
}

// chart plots a metric over the rounds, with one line for each Setup. A band around each line shows
// the metric's range over the seeds.
func (p panel) chart(what, x, metric string) plot.Chart {
	c := plot.Chart{Title: p.title + ": " + what, XLabel: x}
	for i, s := range p.setups {
		l, seeds := s.curve(metric)
		l.Name = p.names[i]
		if n := len(l.Y); n > 0 && l.Name == "" {
			l.Name, l.End = format.Metric(l.Y[n-1])+" (final)", true
		}
		if len(s.Runs) > 1 && seeds != nil {
			l.Name += fmt.Sprint(", ", slices.Min(seeds))
			if slices.Max(seeds) > slices.Min(seeds) {
				l.Name += fmt.Sprint("–", slices.Max(seeds))
			}
			l.Name += " seeds"
		}
		if len(l.Y) == 0 && s.Diverged() == "" {
			l.Name = "" // The empty line stays, so that each setup has one colour in all charts.
		}
		c.Lines = append(c.Lines, l)
	}
	return c
}

// curve returns a metric's mean and range in each round, over the runs that were evaluated in that
// round, and the number of those runs.
func (s *Setup) curve(metric string) (l plot.Line, seeds []int) {
	type sum struct {
		total, low, high float64
		n                int
	}
	byRound := map[int]sum{}
	for _, r := range s.Runs {
		rounds, values := r.series(metric)
		for i, v := range values {
			at, there := byRound[rounds[i]]
			if !there {
				at.low, at.high = v, v
			}
			byRound[rounds[i]] = sum{at.total + v, min(at.low, v), max(at.high, v), at.n + 1}
		}
	}
	for _, round := range slices.Sorted(maps.Keys(byRound)) {
		at := byRound[round]
		seeds = append(seeds, at.n)
		l.X, l.Y = append(l.X, float64(round)), append(l.Y, at.total/float64(at.n))
		if len(s.Runs) > 1 {
			l.Low, l.High = append(l.Low, at.low), append(l.High, at.high)
		}
	}
	return l, seeds
}

// trafficUnit chooses a byte unit for the traffic axis. The last result is false if any setup lacks
// traffic data.
func (p panel) trafficUnit() (unit float64, word string, known bool) {
	total := 0.0
	for _, s := range p.setups {
		if math.IsNaN(s.SentARound().Mean) {
			return 0, "", false
		}
		total = max(total, s.cumulativeBytes([]float64{float64(len(s.Runs[0].Points))}, 1)[0])
	}
	// Choose the byte unit that suits a tenth of the total traffic. For example, the axis then
	// shows 5000 MB rather than 5 GB.
	unit, word = format.ByteUnit(total / 10)
	return unit, word, true
}

// cumulativeBytes returns the total traffic of all nodes after each of the given rounds, averaged
// over the seeds and divided by unit.
func (s *Setup) cumulativeBytes(rounds []float64, unit float64) []float64 {
	out := make([]float64, len(rounds))
	for i, round := range rounds {
		n := 0.0
		for _, r := range s.Runs {
			if len(r.Points) < int(round) {
				continue
			}
			for _, p := range r.Points[:int(round)] {
				out[i] += float64(p.Sent + p.Received)
			}
			n++
		}
		out[i] /= cmp.Or(n, 1) * unit
	}
	return out
}

// fileName turns a title into a file name.
func fileName(title string) string {
	var b []rune
	for _, r := range title {
		switch {
		case r >= 'a' && r <= 'z', r >= '0' && r <= '9', r == '-', r == '.', r == '_':
		case r >= 'A' && r <= 'Z':
			r += 'a' - 'A'
		default:
			r = '-'
		}
		if n := len(b); r == '-' && (n == 0 || b[n-1] == '-') {
			continue
		}
		b = append(b, r)
	}
	if len(b) > 100 {
		b = b[:100]
	}
	return string(b)
}
