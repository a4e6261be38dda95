package tryout

import (
	_ "embed"
	"fmt"
	"io"
	"math"
	"strings"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/internal/format"
	"choir.example/internal/plot"
	"choir.example/model/task"
	"choir.example/simulate"
)

// Setting says in a sentence how the rows were used.
func (r *Result) Setting() string {
	dealt := "dealt at random"
	if r.files {
		dealt = "dealt by file"
	} else if r.NodesBy != "" {
		dealt = "dealt by " + r.NodesBy
	}
	return fmt.Sprintf("%s: %d rows for training, %d for validation and %d for testing, %s to %s",
		r.Label, r.Rows.Train, r.Rows.Validation, r.Rows.Test, dealt, format.Count(r.Nodes, "node"))
}

// Title names the metric, and says which way is better.
func (r *Result) Title() string {
	f := r.task.Figures()[0]
	if f.Lower {
		return f.Title + " on the test rows, lower is better"
	}
	return f.Title + " on the test rows, higher is better"
}

// TrivialWords describes the trivial answer.
func (r *Result) TrivialWords() string { return trivialWords(r.Metric) }

// Verdict says whether joining pays. It compares the best federated model with the best that nodes
// reach alone, by any of the models.
func (r *Result) Verdict() string {
	best, rival, metric := r.best, r.best, r.task.Figures()[0].Title
	for _, m := range r.Models {
		if task.Better(r.task, m.Alone.values, rival.Alone.values) {
			rival = m
		}
	}
	figures := fmt.Sprintf("%s %v together (%s), %v alone (%s)", metric, best.Federated, best.Name,
		rival.Alone, rival.Name)
	switch {
	case math.IsNaN(best.Federated.first()):
		return "The test rows do not give the " + metric + ": they need each value of the label. " +
			"Try a file with more rows."
	case !r.beats(best.Federated, r.Trivial):
		return "No model beats the trivial answer. The columns say too little about the label, or " +
			"there are too few rows. The comments in the schema name columns that were left out."
	case !r.beats(best.Federated, rival.Alone):
		return "Joining does not pay on these rows: " + figures + "."
	case 2*best.gaining() <= len(best.Nodes):
		return "Joining pays only for " + best.Gainers() + " nodes: " + figures + "."
	}
	return "Joining pays on these rows: " + figures + "."
}

// beats reports whether the first figure of a is better than that of b.
func (r *Result) beats(a, b Figures) bool {
	return a.first() != b.first() && task.Better(r.task, a.values, b.values)
}

// Print writes the result as a table with its verdict.
func (r *Result) Print(w io.Writer) error {
	fmt.Fprintf(w, "%s\n\n%s:\n", r.Setting(), r.Title())
	table := cli.NewTable("MODEL", "FEDERATED", "EVERY NODE ALONE", "ALL ROWS POOLED",
		"NODES THAT GAIN", "ROUNDS")
	for _, m := range r.Models {
		table.Add(m.Name, m.Federated, m.Alone, m.Pooled, m.Gainers(), m.Rounds)
	}
	if err := table.Print(w, ""); err != nil {
		return err
	}
	fmt.Fprintf(w, "trivial answer (%s): %v\n", r.TrivialWords(), r.Trivial)
	if note := r.SharedNote(); note != "" {
		fmt.Fprintln(w, note)
	}
	fmt.Fprintln(w)
	for _, note := range r.Remarks() {
		fmt.Fprintln(w, note)
	}
	_, err := fmt.Fprintln(w, r.Verdict())
	return err
}

// SharedNote gives the figures of the shared models, if nodes would serve personal ones.
func (r *Result) SharedNote() string {
	var each []string
	for _, m := range r.Models {
		if m.adapted {
			each = append(each, fmt.Sprintf("%s %v", m.Name, m.Shared))
		}
	}
	if each == nil {
		return ""
	}
	return "federated, each node answers with its personal model; the shared models: " +
		strings.Join(each, ", ")
}

// Remarks returns what went wrong or ended too soon.
func (r *Result) Remarks() (all []string) {
	for _, m := range r.Models {
		for _, note := range m.Notes {
			all = append(all, m.Name+": "+note)
		}
	}
	for _, why := range r.Failed {
		all = append(all, "not tried: "+why)
	}
	return all
}

//go:embed page.html
var pageText string

var page = plot.MustPage(pageText)

// WritePage writes the result as one HTML file that loads nothing.
func (r *Result) WritePage(w io.Writer) error {
	var charts []plot.Chart
	for _, m := range r.Models {
		if len(m.federatedCurve) == 0 {
			continue // it has one round
		}
		c := plot.Chart{Title: m.Name + ": " + r.task.Figures()[0].Title + " on the validation rows",
			XLabel: "round", Marks: []plot.Mark{{X: float64(m.Released), Text: "released"}},
			Lines: []plot.Line{curve("federated", m.federatedCurve),
				curve("all rows pooled", m.pooledCurve)}}
		charts = append(charts, c)
	}
	return page.Write(w, map[string]any{"R": r, "Best": r.best, "Charts": charts})
}

func curve(name string, rounds []simulate.Validation) plot.Line {
	l := plot.Line{Name: name}
	for _, v := range rounds {
		if v.Value != nil {
			l.X, l.Y = append(l.X, float64(v.Round)), append(l.Y, *v.Value)
		}
	}
	return l
}
