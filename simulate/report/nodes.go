package report

import (
	"fmt"
	"io"
	"math"
	"slices"
	"strings"

	"choir.example/internal/encoding/csvwriter"
	"choir.example/internal/present/format"
	"choir.example/internal/present/plot"
	"choir.example/simulate"
)

// nodesPrefix starts the name of a summary over nodes, such as nodes.accuracy.worst_tenth.
const nodesPrefix = "nodes."

// distribution is one metric of one model over the nodes of a run.
type distribution struct {
	results *simulate.NodeResults // summarised by the metric
	model   string
	// undirected marks an evaluator's own metric. Nobody has said whether its low or its high
	// values are good, so results ranks the nodes from lowest to highest.
	undirected bool
}

// distributions returns the run's metrics that at least two nodes have.
func (r *Run) distributions() (all []distribution) {
	n := r.Result.PerNode
	if n == nil {
		return nil
	}
	metrics := []*simulate.NodeResults{n}
	for _, name := range limited(slices.Clone(n.EvaluatorMetrics)) {
		if name != n.Metric {
			metrics = append(metrics, n.Ascending(name))
		}
	}
	for _, results := range metrics {
		for _, model := range n.Models() {
			if len(results.Ranked(model)) >= 2 {
				all = append(all, distribution{results, model, results != n})
			}
		}
	}
	return all
}

// name returns a name such as accuracy or personal_rmse.
func (d distribution) name() string {
	if d.model == simulate.FederatedModel {
		return d.results.Metric
	}
	return d.model + "_" + d.results.Metric
}

func (d distribution) title() string { return strings.ReplaceAll(d.name(), "_", " ") }

// statistics returns the distribution's summaries by name.
func (d distribution) statistics() map[string]float64 {
	s := d.results.Summaries[d.model]
	if d.undirected {
		return map[string]float64{"mean": s.Mean, "variance": s.Variance,
			"lowest_tenth": s.WorstTenth, "highest_tenth": s.BestTenth}
	}
	return map[string]float64{"mean": s.Mean, "variance": s.Variance, "worst": s.Worst,
		"worst_tenth": s.WorstTenth, "best_tenth": s.BestTenth}
}

// nodeSummaries returns the run's summaries over nodes, by name. A single node has none.
func (r *Run) nodeSummaries() map[string]float64 {
	all := map[string]float64{}
	for _, d := range r.distributions() {
		for statistic, v := range d.statistics() {
			all[nodesPrefix+d.name()+"."+statistic] = v
		}
	}
	return all
}

// NodeSummaryNames returns the names of the runs' summaries over nodes, for Setup.Other.
func (r *Report) NodeSummaryNames() []string {
	return slices.DeleteFunc(r.metricNames(),
		func(name string) bool { return !strings.HasPrefix(name, nodesPrefix) })
}

// isFairnessMetric reports whether a summary over nodes belongs in the table for a paper by
// default. Those of an evaluator's own metrics do not, because there may be many.
func (r *Report) isFairnessMetric(name string) bool {
	if metric, ok := strings.CutSuffix(name, ".variance"); ok {
		return slices.Contains(r.metricNames(), metric+".worst_tenth")
	}
	return strings.HasSuffix(name, ".worst_tenth")
}

// nodeSummaryTitle turns nodes.accuracy.worst_tenth into "accuracy, worst tenth of nodes".
func nodeSummaryTitle(name string) string {
	dot := strings.LastIndexByte(name, '.')
	metric := strings.TrimPrefix(name[:dot], nodesPrefix)
	statistic := name[dot+1:]
	switch statistic {
	case "mean", "variance":
		statistic += " over nodes"
	case "worst":
		statistic += " node"
	default:
		statistic += " of nodes"
	}
	return strings.ReplaceAll(metric+", "+statistic, "_", " ")
}

// NodeTable describes how metrics vary over the nodes.
type NodeTable struct {
	Statistics []string // titles of the columns, such as "worst tenth"
	Rows       []NodeSummary
}

// NodeSummary describes how one model's metric varies over the nodes of a setup.
type NodeSummary struct {
	Setup  string   // the setup's label
	Metric string   // such as "personal rmse", or "accuracy (n=2)" if only two of the seeds have it
	Values []Spread // each of the table's statistics, over the seeds
}

// NodeTables returns a table for the metrics that have a better and a worse end, and one for the
// evaluators' own metrics. It omits a table without rows.
func (r *Report) NodeTables() []NodeTable {
	return slices.DeleteFunc([]NodeTable{
		r.nodeTable(false, "mean", "variance", "worst", "worst_tenth", "best_tenth"),
		r.nodeTable(true, "mean", "variance", "lowest_tenth", "highest_tenth"),
	}, func(t NodeTable) bool { return t.Rows == nil })
}

func (r *Report) nodeTable(undirected bool, statistics ...string) (t NodeTable) {
	for _, statistic := range statistics {
		t.Statistics = append(t.Statistics, strings.ReplaceAll(statistic, "_", " "))
	}
	for _, s := range r.Setups {
		names, byName := s.distributions()
		for _, name := range names {
			seeds := byName[name]
			if seeds[0].undirected != undirected {
				continue
			}
			row := NodeSummary{Setup: s.Label, Metric: seeds[0].title() + s.fewerSeeds(len(seeds))}
			for _, statistic := range statistics {
				row.Values = append(row.Values, s.Other(nodesPrefix+name+"."+statistic))
			}
			t.Rows = append(t.Rows, row)
		}
	}
	return t
}

// distributions returns the names of the setup's distributions, and each one's seeds.
func (s *Setup) distributions() (names []string, byName map[string][]distribution) {
	byName = map[string][]distribution{}
	for _, run := range s.Runs {
		for _, d := range run.distributions() {
			names = appendMissing(names, d.name())
			byName[d.name()] = append(byName[d.name()], d)
		}
	}
	return names, byName
}

// fewerSeeds returns a mark such as " (n=2)" for a value that n of the finished runs have. It
// returns "" if all or none have it.
func (s *Setup) fewerSeeds(n int) string {
	ended := 0
	for _, run := range s.Runs {
		if run.Result.Ended() {
			ended++
		}
	}
	if n == 0 || n >= ended {
		return ""
	}
	return fmt.Sprintf(" (n=%d)", n)
}

func appendMissing(list []string, text string) []string {
	if slices.Contains(list, text) {
		return list
	}
	return append(list, text)
}

// NodesNote says on which examples the nodes were evaluated, and whether some seeds lack results.
func (r *Report) NodesNote() string {
	texts := map[simulate.NodeExamples]string{
		simulate.HoldoutExamples:   "its held-out examples",
		simulate.ClientExamples:    "its clients' test examples",
		simulate.DividedExamples:   "a part of the test set that resembles its training labels",
		simulate.EvaluatorExamples: "the examples of the trainer's evaluator",
	}
	var used []string
	partial := ""
	for _, s := range r.Setups {
		_, byName := s.distributions()
		for _, seeds := range byName {
			if s.fewerSeeds(len(seeds)) != "" {
				partial = " Where only some seeds have a metric by node, n is their number."
			}
		}
		for _, run := range s.Runs {
			if n := run.Result.PerNode; n != nil {
				used = appendMissing(used, texts[n.Examples])
			}
		}
	}
	note := "Each node is evaluated on " + strings.Join(used, ", or on ")
	if len(used) > 1 {
		note += ", depending on the setup"
	}
	return note + "." + partial
}

// NodeFigures returns charts of the distribution over nodes, one for each panel, model and metric.
func (r *Report) NodeFigures() (all []Figure) {
	for _, p := range r.panels() {
		var names []string
		ofSetups := make([]map[string][]distribution, len(p.setups))
		for i, s := range p.setups {
			var own []string
			own, ofSetups[i] = s.distributions()
			for _, name := range own {
				names = appendMissing(names, name)
			}
		}
		for _, name := range names {
			what := strings.ReplaceAll(name, "_", " ") + " by node"
			c := plot.Chart{Title: p.title + ": " + what, XLabel: "% of nodes, from worst to best"}
			for i, s := range p.setups {
				seeds := ofSetups[i][name]
				line := quantiles(seeds)
				if seeds != nil {
					line.Name = p.names[i] + s.fewerSeeds(len(seeds))
					if seeds[0].undirected {
						c.XLabel = "% of nodes, from lowest to highest"
					}
				}
				c.Lines = append(c.Lines, line)
			}
			file := fileName(p.title) + "-" + fileName(what)
			if slices.ContainsFunc(all, func(f Figure) bool { return f.File == file }) {
				file += fmt.Sprint("-", len(all)) // the names differ only in what a file name omits
			}
			all = append(all, Figure{File: file, SVG: c.SVG()})
		}
	}
	return all
}

// maxQuantiles limits the points of a distribution, so that a large fleet has a small chart.
const maxQuantiles = 200

// quantiles returns a metric's values in the order of the nodes' ranks, with the mean and range of
// each quantile over the seeds.
func quantiles(distributions []distribution) (l plot.Line) {
	var seeds [][]float64
	points := 0
	for _, d := range distributions {
		values := d.results.Values(d.model)
		seeds = append(seeds, values)
		points = min(max(points, len(values)), maxQuantiles)
	}
	for i := range points {
		share := float64(i) / float64(points-1)
		var at []float64
		mean := 0.0
		for _, values := range seeds {
			v := values[int(math.Round(share*float64(len(values)-1)))]
			at = append(at, v)
			mean += v / float64(len(seeds))
		}
		l.X = append(l.X, 100*share)
		l.Y = append(l.Y, mean)
		if len(seeds) > 1 {
			l.Low = append(l.Low, slices.Min(at))
			l.High = append(l.High, slices.Max(at))
		}
	}
	return l
}

// namedTenth lists the nodes at one end of a run's distribution.
type namedTenth struct {
	Seed   uint64
	Metric string
	End    string // worst, lowest or highest
	Nodes  string
}

// maxNamedNodes limits the nodes that the page names for one tenth.
const maxNamedNodes = 100

// namedTenths returns the worst nodes of each distribution, or both ends if it has no direction.
func (s *Setup) namedTenths() (all []namedTenth) {
	for _, run := range s.Runs {
		for _, d := range run.distributions() {
			add := func(end string, rows []simulate.NodeResult) {
				all = append(all, namedTenth{run.Result.Seed, d.title(), end, d.describe(rows)})
			}
			first := d.results.WorstTenth(d.model)
			if !d.undirected {
				add("worst", first)
				continue
			}
			descending := d.results.Ranked(d.model)
			slices.Reverse(descending)
			add("lowest", first)
			add("highest", descending[:len(first)])
		}
	}
	return all
}

// describe names the nodes of some rows, with their values.
func (d distribution) describe(rows []simulate.NodeResult) string {
	var names []string
	for _, row := range rows[:min(len(rows), maxNamedNodes)] {
		name := row.Node
		if row.Client != "" {
			name += " “" + row.Client + "”"
		}
		names = append(names, fmt.Sprintf("%s: %s on %s", name,
			format.Metric(row.Metrics[d.results.Metric]),
			format.Count(row.TestExamples, "example")))
	}
	if more := len(rows) - len(names); more > 0 {
		names = append(names, fmt.Sprintf("see nodes.csv for %d more", more))
	}
	return strings.Join(names, "; ")
}

// WriteNodes writes one CSV line for each run, model and node. The setup, the seed and the settings
// that vary precede the columns of simulate.NodeCSVRows.
func (r *Report) WriteNodes(w io.Writer) error {
	keys := varyingKeys(r.Setups)
	rows := [][]string{append([]string{"setup", "seed"}, keys...)}
	var nodes []simulate.NodeResult
	for _, s := range r.Setups {
		for _, run := range s.Runs {
			if n := run.Result.PerNode; n != nil {
				row := append([]string{s.Label, fmt.Sprint(run.Result.Seed)}, r.values(s, keys)...)
				rows = append(rows, slices.Repeat([][]string{row}, len(n.Rows))...)
				nodes = append(nodes, n.Rows...)
			}
		}
	}
	for i, cells := range simulate.NodeCSVRows(nodes) {
		rows[i] = slices.Concat(rows[i], cells)
	}
	if err := csvwriter.New(w).WriteAll(rows); err != nil {
		return fmt.Errorf("write nodes: %w", err)
	}
	return nil
}
