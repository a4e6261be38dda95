package tryout

import (
	"fmt"
	"strings"

	"choir.example/internal/present/format"
)

// Summary says in a sentence how the rows were used.
func (r *Result) Summary() string {
	dealt := "dealt at random"
	if r.nodePerFile {
		dealt = "dealt by file"
	} else if r.NodesBy != "" {
		dealt = "dealt by " + r.NodesBy
	}
	return fmt.Sprintf("%s: %d rows for training, %d for validation and %d for testing, %s to %s",
		r.Label, r.Rows.Train, r.Rows.Validation, r.Rows.Test, dealt, format.Count(r.Nodes, "node"))
}

// SplitNotes says which rows are for testing, in a sentence each.
func (r *Result) SplitNotes() (all []string) {
	switch t := r.Split; {
	case t.From != "":
		all = append(all, fmt.Sprintf("The test rows are the newest: %s from %s on.", t.Column, t.From))
	case t.Newest:
		all = append(all, fmt.Sprintf("The test rows are each node's newest by %s. No one time "+
			"divides the rows of most nodes, so the federation may learn from later rows.", t.Column))
	case t.Column != "":
		all = append(all, fmt.Sprintf("The test rows are a random choice: column %s has too few "+
			"times to set the newest rows aside.", t.Column))
	}
	if r.Split.RowsWithoutTime > 0 {
		all = append(all, fmt.Sprintf("Rows without a time count as older: %d.",
			r.Split.RowsWithoutTime))
	}
	if s := r.Series; s != nil {
		all = append(all, fmt.Sprintf("The rows are series%s. A series' recent mean is that of its "+
			"last %d rows before the test rows.", r.seriesColumns(), s.Window))
	}
	if names := r.Split.SkippedNodes; len(names) > 0 {
		const maxShown = 5
		listed := strings.Join(names[:min(len(names), maxShown)], ", ")
		if len(names) > maxShown {
			listed += fmt.Sprintf(" and %d more", len(names)-maxShown)
		}
		all = append(all, "Not judged, for lack of test rows or of rows to train on: "+listed+".")
	}
	return all
}

func (r *Result) seriesColumns() string {
	columns := r.Series.Columns
	if r.nodePerFile {
		columns = append([]string{"file"}, columns...)
	} else if r.NodesBy != "" {
		columns = append([]string{r.NodesBy}, columns...)
	}
	if len(columns) == 0 {
		return ""
	}
	return " by " + strings.Join(columns, " and ")
}

// Title names the metric, and says which way is better.
func (r *Result) Title() string {
	if r.task.Figures()[0].Lower {
		return r.metricTitle() + " on the test rows, lower is better"
	}
	if r.Metric == "auc" {
		return "AUC on the test rows within each node, higher is better"
	}
	return r.metricTitle() + " on the test rows, higher is better"
}

func (r *Result) metricTitle() string { return r.task.Figures()[0].Title }

// SharedNote gives the metrics of the shared models, if nodes would serve personal ones.
func (r *Result) SharedNote() string {
	var each []string
	for _, m := range r.Models {
		if m.personalised {
			each = append(each, fmt.Sprintf("%s %v", m.Name, m.Shared))
		}
	}
	if each == nil {
		return ""
	}
	return "federated, each node answers with its personal model; the shared models: " +
		strings.Join(each, ", ")
}

// Warnings returns what went wrong or ended too soon.
func (r *Result) Warnings() (all []string) {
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
