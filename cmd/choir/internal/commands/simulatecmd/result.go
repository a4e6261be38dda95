package simulatecmd

import (
	"fmt"
	"io"
	"maps"
	"math"
	"path/filepath"
	"slices"
	"strings"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/workflow/sweep"
	"choir.example/internal/eval"
	"choir.example/internal/present/format"
	"choir.example/internal/present/metricfmt"
	"choir.example/simulate"
	"choir.example/simulate/report"
)

// printRun prints the result of a run as text. The dir argument is the run's output directory and
// may be empty.
func printRun(w io.Writer, run report.Run, dir string) error {
	r := run.Result
	fmt.Fprintf(w, "%s: %s in %.1f s (%.4f s per round); seed %d, fidelity %s\n\n", r.Name,
		format.Count(r.Rounds, "round"), r.Seconds, r.SecondsPerRound, r.Seed, r.Fidelity)
	all := report.New([]report.Run{run})
	table := roundsTable(r)
	if all.OnlyLoss() {
		table = lossTable(r)
	} else if !all.Classifies() {
		table = cli.NewTable("METRIC", "VALUE")
		for _, name := range slices.Sorted(maps.Keys(r.Figures)) {
			table.Add(name, format.Metric(r.Figures[name]))
		}
		for _, name := range all.Others() {
			if strings.HasPrefix(name, "personal.") {
				table.Add(name, format.Metric(all.Setups[0].Other(name).Mean))
			}
		}
	}
	if err := table.Print(w, "nothing was measured"); err != nil {
		return err
	}
	printBestRound(w, r)
	if note := all.PersonalNote(); note != "" {
		fmt.Fprintln(w, note)
	}
	if err := printNodes(w, all); err != nil {
		return err
	}
	if published := all.Published(); len(published) > 0 {
		fmt.Fprintln(w)
		tab := cli.NewTable("METRIC", "REFERENCE", "CHOIR", "SOURCE")
		for _, p := range published {
			tab.Add(p.What, p.Theirs, p.Ours, p.Source)
		}
		if err := tab.Print(w, ""); err != nil {
			return err
		}
	}
	printNotes(w, r)
	fmt.Fprintf(w, "\nmodel %s\n", r.ModelDigest)
	if file := filepath.Join(dir, sweep.ModelFile); dir != "" && cli.Exists(file) {
		fmt.Fprintf(w, "written to %s\n", file)
	}
	if r.Report == "" {
		return nil
	}
	_, err := fmt.Fprintf(w, "report: %s\n", r.Report)
	return err
}

// personalAccuracy is the name of the accuracy of the nodes' own models.
const personalAccuracy = "personal.accuracy"

// roundsTable returns a table with the metrics of up to ten evaluated rounds, and of the released
// model.
func roundsTable(r *simulate.Result) *cli.Table {
	head, personal := []string{"ROUND"}, map[int]string{}
	for _, d := range r.Details {
		if v, ok := d.Metrics[personalAccuracy]; ok {
			personal[d.Round] = format.Metric(v)
		}
	}
	hasPersonal := len(personal) > 0
	if hasPersonal {
		head = append(head, "PERSONAL ACCURACY")
	}
	if len(r.Series) > 0 {
		titles, _ := report.OfRound(r.Series[0].Measured)
		for _, title := range titles {
			head = append(head, strings.ToUpper(title))
		}
	}
	tab := cli.NewTable(head...)
	add := func(title any, round int, m simulate.Measured) {
		row := []any{title}
		if hasPersonal {
			row = append(row, personal[round])
		}
		_, values := report.OfRound(m)
		for _, v := range values {
			row = append(row, metricOrDash(v))
		}
		tab.Add(row...)
	}
	for _, m := range sampleRounds(measuredRounds(r)) {
		add(m.Round, m.Round, m.Measured)
	}
	if r.ReleasedRound > 0 {
		if v, ok := r.PerNode.PersonalMetrics()[personalAccuracy]; ok {
			personal[r.ReleasedRound] = format.Metric(v)
		}
		add(fmt.Sprintf("result (%d)", r.ReleasedRound), r.ReleasedRound, r.Final)
	}
	return tab
}

// metricOrDash formats a metric, which is NaN if it was not measured.
func metricOrDash(v float64) string {
	if math.IsNaN(v) {
		return "-"
	}
	return format.Metric(v)
}

// measuredRounds returns the evaluated rounds that have metrics.
func measuredRounds(r *simulate.Result) []simulate.Measurement {
	return slices.DeleteFunc(slices.Clone(r.Series),
		func(m simulate.Measurement) bool { return m.Unmeasured })
}

// lossTable is like roundsTable for a run without accuracy. It has the evaluator's metrics instead.
func lossTable(r *simulate.Result) *cli.Table {
	names := evaluatorMetrics(r.Details...)
	head := []string{"ROUND", "LOSS"}
	for _, name := range names {
		head = append(head, strings.ToUpper(name))
	}
	metrics := map[int]map[string]float64{}
	for _, d := range r.Details {
		metrics[d.Round] = d.Metrics
	}
	tab := cli.NewTable(head...)
	add := func(title any, round int, loss float64) {
		row := []any{title, metricOrDash(loss)}
		for _, name := range names {
			cell := ""
			if v, ok := metrics[round][name]; ok {
				cell = format.Metric(v)
			}
			row = append(row, cell)
		}
		tab.Add(row...)
	}
	for _, m := range sampleRounds(measuredRounds(r)) {
		add(m.Round, m.Round, m.LossOrNaN())
	}
	if r.ReleasedRound > 0 {
		add(fmt.Sprintf("result (%d)", r.ReleasedRound), r.ReleasedRound, r.Final.LossOrNaN())
	}
	return tab
}

// printBestRound prints the best round beside the last, if several rounds were evaluated.
func printBestRound(w io.Writer, r *simulate.Result) {
	if best := r.Best(); best != nil && len(r.Series) > 1 {
		fmt.Fprintf(w, "\nbest round, chosen on the test set: %d, with %s %s (last round: %s)\n",
			best.Round, best.Metric, format.Metric(best.Value), format.Metric(best.Last))
	}
}

// printNotes prints the optional parts of a simulation's result, such as an external trainer's
// metrics.
func printNotes(w io.Writer, r *simulate.Result) {
	if r.ReleasedRound > 0 && r.ReleasedRound != r.Rounds {
		fmt.Fprintf(w, "\nthe result is the model from round %d, which scored best on the nodes' "+
			"validation rows\n",
			r.ReleasedRound)
	}
	if r.BaselineLoss != nil {
		fmt.Fprintf(w, "\nbaseline: the untuned model (round 0) has a loss of %s\n",
			format.Metric(*r.BaselineLoss))
	}
	if len(r.Metrics) > 0 {
		var each []string
		for _, name := range slices.Sorted(maps.Keys(r.Metrics)) {
			each = append(each, fmt.Sprintf("%s %s", name, format.Metric(r.Metrics[name])))
		}
		fmt.Fprintln(w, "\ntrainer metrics: "+strings.Join(each, ", "))
	}
	if len(r.Skipped) > 0 {
		fmt.Fprintf(w, "\nskipped %s, first round %d: %s\n", format.Count(len(r.Skipped), "round"),
			r.Skipped[0].Round, r.Skipped[0].Reason)
	}
	for _, note := range r.Notes {
		fmt.Fprintln(w, "\n"+note)
	}
	if served, ok := r.Figures["served_"+r.Decides]; ok {
		fmt.Fprintf(w, "\nnodes serve personal models: %s %s, compared with %s for the federated model\n",
			r.Decides, format.Metric(served), format.Metric(r.Figures[r.Decides]))
	}
	if accuracy, ok := r.Figures["surest_80"]; ok {
		fmt.Fprintf(w, "\naccuracy on the most confident 80 %% of predictions: %s\n",
			format.Metric(accuracy))
	}
	if p := r.Privacy; p != nil {
		printCalibration(w, r.Figures)
		fmt.Fprintf(w, "\nepsilon %.3f (Rényi), %.3f (privacy loss distribution) at delta %v; noise "+
			"multiplier %v\n",
			p.Epsilon, p.EpsilonPLD, p.Delta, p.NoiseMultiplier)
		if p.Alone > 0 {
			fmt.Fprintf(w, "these values assume that the other nodes are honest; otherwise epsilon "+
				"is %.3f\n", p.Alone)
		}
	}
	if r.Rounds == 0 { // advice on training does not apply
		return
	}
	if r.Figures["r2"] < 0 {
		fmt.Fprintln(w, "\n"+metricfmt.WorseThanMean)
	}
	if _, recommends := r.Figures["hr@10"]; r.Chance && recommends {
		fmt.Fprintln(w, "\nthe model is no better than recommending the most popular items: try more "+
			"rows, more rounds, or another kind of recommender")
	} else if r.Chance && r.BaselineLoss != nil {
		fmt.Fprintln(w, "\nthe model is no better than the untuned model: try another "+
			"local.learning_rate, or more rounds")
	} else if r.Chance && r.Privacy != nil {
		fmt.Fprintln(w, "\nthe model is no better than guessing: try it without differential privacy; "+
			"if the model then learns, the noise is too high for this number of rows")
	} else if r.Chance {
		fmt.Fprintln(w, "\nthe model is no better than guessing: try another local.learning_rate, an "+
			"optimiser such as adam, or more rounds")
	}
	if r.Saturated > 0 {
		fmt.Fprintf(w, "\ncompression.range is too small: %s of the updates had to be clipped; set a "+
			"larger range\n",
			format.Count(r.Saturated, "coordinate"))
	}
}

// printCalibration prints the calibration metrics of a differentially private model, if they were
// measured.
func printCalibration(w io.Writer, metrics map[string]float64) {
	var each []string
	if ratio, ok := metrics[eval.MeanRatioKey]; ok {
		each = append(each, fmt.Sprintf("%s %s", eval.MeanRatioTitle, format.Metric(ratio)))
	}
	if ece, ok := metrics["calibration_error"]; ok {
		each = append(each, fmt.Sprintf("calibration error %s", format.Metric(ece)))
	}
	if each != nil {
		fmt.Fprintln(w, "\n"+strings.Join(each, ", "))
	}
	if ratio, ok := metrics[eval.MeanRatioKey]; ok && metricfmt.Miscalibrated(ratio) != "" {
		fmt.Fprintln(w, metricfmt.Miscalibrated(ratio))
	}
}

// sampleRounds returns up to ten evenly spaced rounds of the series, including the last one.
// Round 0 comes in addition.
func sampleRounds(series []simulate.Measurement) (out []simulate.Measurement) {
	const maxRows = 10
	n := len(series)
	if n <= maxRows {
		return series
	}
	if series[0].Round == 0 {
		return append(series[:1:1], sampleRounds(series[1:])...)
	}
	for i := range maxRows {
		out = append(out, series[(i+1)*n/maxRows-1])
	}
	return out
}
