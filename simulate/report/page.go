package report

import (
	_ "embed"
	"fmt"
	"html/template"
	"io"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"

	"choir.example/internal/encoding/csvwriter"
	"choir.example/internal/present/format"
	"choir.example/internal/present/plot"
	"choir.example/simulate"
)

//go:embed page.html
var pageText string

// page is the template of the report, a self-contained HTML page without scripts.
var page = template.Must(template.New("page").Funcs(template.FuncMap{
	"metric":  func(s Spread) string { return nonBreaking(formatSpread(s, format.Metric)) },
	"used":    (*Report).rankedAccuracy,
	"titled":  metricTitle,
	"tenths":  (*Setup).namedTenths,
	"bytes":   func(s Spread) string { return formatBytes(s.Mean) },
	"seconds": func(s *Setup) string { return fmt.Sprintf("%.1f", s.seconds()) },
}).Parse(pageText))

// nonBreaking prevents a line break at the dash of a range.
func nonBreaking(spread string) string { return strings.ReplaceAll(spread, "–", "\u2060–\u2060") }

// formatBytes formats a number of bytes.
func formatBytes(n float64) string {
	if math.IsNaN(n) {
		return "–"
	}
	return strings.Replace(format.Bytes(int64(math.Round(n))), " ", "\u00a0", 1)
}

func (s *Setup) seconds() (sum float64) {
	for _, r := range s.Runs {
		sum += r.Result.Seconds
	}
	return sum
}

// Rounds formats the number of rounds that the setup's runs completed.
func (s *Setup) Rounds() string {
	return formatSpread(s.spreadOf(func(r *Run) (float64, bool) {
		return float64(r.Result.Rounds), true
	}),
		func(v float64) string { return fmt.Sprintf("%.0f", v) })
}

// Seeds returns the seeds of the setup's runs.
func (s *Setup) Seeds() string {
	var seeds []string
	for _, r := range s.Runs {
		seeds = append(seeds, strconv.FormatUint(r.Result.Seed, 10))
	}
	return strings.Join(seeds, ", ")
}

// Epsilon formats the epsilon of the setup's first run. It returns "no mechanism" if that run did
// not use differential privacy.
func (s *Setup) Epsilon() string {
	if len(s.Runs) == 0 || s.Runs[0].Result.Privacy == nil {
		return "no mechanism"
	}
	return strconv.FormatFloat(s.Runs[0].Result.Privacy.Epsilon, 'f', 2, 64)
}

// Nodes returns the number of nodes, or 0 if it is unknown.
func (s *Setup) Nodes() int {
	if p := s.Runs[0].Picture; p != nil {
		return len(p.Examples)
	}
	return 0
}

// Best returns the setup with the highest accuracy, if all setups belong to one experiment. It
// returns nil if there are several experiments, or if no run has a final accuracy. A setup with
// personal models competes with their accuracy, so none is best if the holdouts differ.
func (r *Report) Best() (best *Setup) {
	if len(r.groups()) != 1 || !r.Classifies() || !r.sameHoldout() {
		return nil
	}
	for _, s := range r.Setups {
		a := r.rankedAccuracy(s).Mean
		if !math.IsNaN(a) && (best == nil || a > r.rankedAccuracy(best).Mean) {
			best = s
		}
	}
	return best
}

// Guess returns a sentence that states the baseline accuracy, which is achieved by always
// predicting the most common label. It returns "" if the label distribution is unknown. For a text
// label, the sentence states the initial model's loss.
func (s *Setup) Guess() (words string) {
	if loss := s.Runs[0].Result.BaselineLoss; loss != nil {
		return "The untuned model (round 0) has a loss of " + format.Metric(*loss)
	}
	if p := s.Runs[0].Picture; p != nil && !s.Runs[0].onlyLoss() {
		if name, share := p.Commonest(); share > 0 {
			return fmt.Sprintf("Always predicting \u201c%s\u201d gives an accuracy of about %s",
				name, format.Metric(share))
		}
	}
	return ""
}

// Settings returns the setup's non-default settings as key-value pairs, sorted by key.
func (s *Setup) Settings() (out [][2]string) {
	for _, k := range slices.Sorted(maps.Keys(s.values)) {
		out = append(out, [2]string{k, s.values[k]})
	}
	return out
}

// Ended returns a line for each run that ended early because it diverged, with the reason.
func (r *Report) Ended() (out []string) {
	for _, s := range r.Setups {
		for _, run := range s.Runs {
			if run.Result.Diverged != "" {
				out = append(out, fmt.Sprintf("%s, seed %d: %s", s.Label, run.Result.Seed, run.Result.Diverged))
			}
		}
	}
	return out
}

// Sources returns lines that cite the source of each experiment's settings and the claims that it
// tests.
func (r *Report) Sources() (out []string) {
	for _, group := range r.groups() {
		if from := group[0].Runs[0].Experiment.Source; from != "" {
			out = append(out, group[0].Name()+": "+from)
		}
		for _, e := range group[0].Expected() {
			if e.Metric == "claim" {
				out = append(out, group[0].Name()+" tests this claim: "+e.Text)
			}
		}
	}
	return out
}

// WritePage writes the report as one HTML file.
func (r *Report) WritePage(w io.Writer) error {
	var figures []template.HTML
	for _, f := range r.Figures() {
		figures = append(figures, template.HTML(f.SVG)) // safe: package plot escapes all text
	}
	var nodeFigures []template.HTML
	for _, f := range r.NodeFigures() {
		nodeFigures = append(nodeFigures, template.HTML(f.SVG))
	}
	type picture struct {
		SVG template.HTML
		Of  string
	}
	var partitions []picture
	for _, f := range r.Partitions() {
		partitions = append(partitions, picture{template.HTML(f.SVG), f.Of})
	}
	runs := 0
	for _, s := range r.Setups {
		runs += len(s.Runs)
	}
	others := slices.DeleteFunc(r.Others(), func(name string) bool { return name == personalAccuracy })
	err := page.Execute(w, map[string]any{"R": r, "Figures": figures, "Runs": runs,
		"Others": limited(others), "SameHoldout": r.sameHoldout(), "Personal": r.PersonalNote(),
		"LacksCurves": r.anyRun((*Run).lacksCurves), "NodeFigures": nodeFigures,
		"Style": template.CSS(plot.PageStyle + plot.Style), "Partitions": partitions})
	if err != nil {
		return fmt.Errorf("write report: %w", err)
	}
	return nil
}

// WriteCSV writes one line for each run.
func (r *Report) WriteCSV(w io.Writer) error {
	keys := varyingKeys(r.Setups)
	rows := [][]string{append([]string{"setup", "seed", "fidelity", "rounds", "seconds", "accuracy",
		"loss", "sent_bytes", "received_bytes", "model_digest", "diverged", "auc"}, keys...)}
	metrics := slices.DeleteFunc(r.metricNames(),
		func(name string) bool { return slices.Contains(rows[0], name) })
	rows[0] = slices.Concat(rows[0], []string{"saturated", "skipped_rounds", "warnings"}, metrics)
	for _, s := range r.Setups {
		for _, run := range s.Runs {
			rows = append(rows, run.row(s, r.values(s, keys), metrics))
		}
	}
	if err := csvwriter.New(w).WriteAll(rows); err != nil {
		return fmt.Errorf("write table: %w", err)
	}
	return nil
}

// WriteRounds writes one CSV line for each run and round. The setup, the seed and the settings that
// vary precede the columns of simulate.WriteCSV.
func (r *Report) WriteRounds(w io.Writer) error {
	keys, classifies := varyingKeys(r.Setups), r.Classifies()
	rows := [][]string{append([]string{"setup", "seed"}, keys...)}
	var points []simulate.Point
	for _, s := range r.Setups {
		for _, run := range s.Runs {
			row := append([]string{s.Label, fmt.Sprint(run.Result.Seed)}, r.values(s, keys)...)
			for _, p := range run.Rounds() {
				if !classifies || !run.classifies() {
					p.Accuracy = math.NaN()
				}
				rows, points = append(rows, row), append(points, p)
			}
		}
	}
	for i, cells := range simulate.CSVRows(points) {
		rows[i] = slices.Concat(rows[i], cells)
	}
	if err := csvwriter.New(w).WriteAll(rows); err != nil {
		return fmt.Errorf("write rounds: %w", err)
	}
	return nil
}

func (r *Report) values(s *Setup, keys []string) (cells []string) {
	for _, key := range keys {
		cells = append(cells, r.value(s, key))
	}
	return cells
}

func (r *Run) row(s *Setup, settings, metrics []string) []string {
	var sent, received int64
	for _, p := range r.Points {
		sent, received = sent+p.Sent, received+p.Received
	}
	number := func(v float64) string { return strconv.FormatFloat(v, 'g', -1, 64) }
	f := r.Result
	accuracy, loss, auc := "", "", "" // These cells stay empty for a run that did not finish.
	if f.Ended() && !f.Final.Unmeasured {
		accuracy, loss = number(f.Final.Accuracy), number(f.Final.Loss)
		// The primary metric is the loss if an external trainer reports no accuracy. Leave the
		// accuracy cell empty in that case.
		if r.onlyLoss() {
			accuracy = ""
		}
		if f.Final.NoLoss {
			loss = ""
		}
		if f.Final.AUC != nil {
			auc = number(*f.Final.AUC)
		}
	}
	row := []string{
		s.Label, strconv.FormatUint(f.Seed, 10), string(f.Fidelity), strconv.Itoa(f.Rounds),
		number(f.Seconds), accuracy, loss,
		strconv.FormatInt(sent, 10), strconv.FormatInt(received, 10), f.ModelDigest, f.Diverged, auc,
	}
	row = append(row, settings...)
	row = append(row, strconv.FormatInt(f.Saturated, 10), strconv.Itoa(len(f.Skipped)),
		strings.Join(r.warnings(map[string][]int{}), " | "))
	final := r.finalMetrics(1)
	for _, name := range metrics {
		cell := ""
		if v, ok := final[name]; ok {
			cell = number(v)
		}
		row = append(row, cell)
	}
	return row
}
