package tryout

import (
	"cmp"
	"fmt"
	"strings"

	"choir.example/internal/data/schemas"
	"choir.example/internal/eval/scorecard"
	"choir.example/internal/present/format"
)

// Summary describes in one line how the rows were split and assigned to nodes.
func (r *Result) Summary() string {
	if r.Release != nil {
		return r.releaseSummary()
	}
	dealt := "assigned at random"
	if r.nodePerFile {
		dealt = "assigned by file"
	} else if r.NodesBy != "" {
		dealt = "assigned by " + r.NodesBy
	} else if r.Slices != nil && r.Slices[0].Name != scorecard.Receipts {
		dealt = "assigned at random by customer"
	}
	if r.Slices != nil {
		return fmt.Sprintf("%s: %d rows for training and validation, and %d for testing, %s to %s",
			r.Label, r.Rows.Train, r.Rows.Test, dealt, format.Count(r.Nodes, "node"))
	}
	return fmt.Sprintf("%s: %d rows for training, %d for validation and %d for testing, %s to %s",
		r.Label, r.Rows.Train, r.Rows.Validation, r.Rows.Test, dealt, format.Count(r.Nodes, "node"))
}

// SplitNotes returns sentences that explain how the test rows were chosen.
func (r *Result) SplitNotes() (all []string) {
	switch t := r.Split; {
	case r.Release != nil:
		all = r.releaseNotes()
	case t.From != "":
		all = append(all, fmt.Sprintf("The test rows are the newest rows, with %s from %s onwards.",
			t.Column, t.From))
	case t.Newest:
		all = append(all, fmt.Sprintf("The test rows are each node's newest rows by %s. No single "+
			"cutoff time suits most nodes, so each node has its own. The federated model may therefore "+
			"train on rows that are newer than some test rows.", t.Column))
	case t.Column != "":
		all = append(all, fmt.Sprintf("The test rows were chosen at random, because column %s has too "+
			"few distinct times to hold out the newest rows.", t.Column))
	}
	s := r.BestModel.data.Schema
	if by := r.Split.ValidationBy; by != "" {
		unit := map[string]string{"1d": "day", "7d": "week", "30d": "month"}[by]
		all = append(all, fmt.Sprintf("The validation rows are those of every fifth %s (splitBy: %s).",
			cmp.Or(unit, "period"), by))
	}
	if k := schemas.GroupIndex(s); k >= 0 {
		all = append(all, fmt.Sprintf("Rows with the same %s share their split.", s.Columns[k].Name))
	}
	if r.Rows.Immature > 0 {
		all = append(all, fmt.Sprintf("Rows whose label is not final yet (%d) are left out: they are "+
			"less than %s older than their file's newest row, or have no time.", r.Rows.Immature,
			s.LabelDelay))
	}
	if r.Split.RowsWithoutTime > 0 {
		all = append(all, fmt.Sprintf("Rows without a time (%d) are treated as older than the test rows.",
			r.Split.RowsWithoutTime))
	}
	if r.Split.GapRows > 0 {
		all = append(all, fmt.Sprintf("Rows whose label is unknown when the first test row is predicted "+
			"(%d) count only as history.", r.Split.GapRows))
	}
	if r.Split.NoGap {
		all = append(all, "The period is too short to end the training rows a horizon or label delay "+
			"before the test rows, so the results may be optimistic.")
	}
	if r.History != nil && !r.nodePerFile && r.NodesBy == "" {
		all = append(all, "History features read the whole file, because choir up serves it as one node.")
	}
	if s := r.Series; s != nil {
		all = append(all, fmt.Sprintf("The rows form time series%s. Each test row is forecast %s ahead. "+
			"The moving average has a window of %s.", r.seriesColumns(), s.Horizon,
			format.Count(s.Window, "row")))
	}
	if names := r.Split.SkippedNodes; len(names) > 0 {
		const maxShown = 5
		listed := strings.Join(names[:min(len(names), maxShown)], ", ")
		if len(names) > maxShown {
			listed += fmt.Sprintf(" and %d more", len(names)-maxShown)
		}
		all = append(all, "These nodes were not evaluated, because they have no test rows or no "+
			"training rows: "+listed+".")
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

// Title names the primary metric and states whether higher or lower is better.
func (r *Result) Title() string {
	if r.task.Figures()[0].Lower {
		return r.metricTitle() + " on the test rows (lower is better)"
	}
	if r.Slices != nil && r.Slices[0].Name != scorecard.Receipts {
		return r.metricTitle() + " of the next basket (higher is better)"
	}
	if r.Metric == "auc" && r.Release == nil {
		return "AUC on each node's test rows, averaged over nodes (higher is better)"
	}
	return r.metricTitle() + " on the test rows (higher is better)"
}

func (r *Result) metricTitle() string { return r.task.Figures()[0].Title }

// SharedNote returns a note with the metrics that the federated models reach without
// personalisation. It returns "" if no node would serve a personal model.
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
	if r.Slices != nil {
		return fmt.Sprintf("Without each node's own popularity (personalise: false), the federated model "+
			"scores %v on %s.", r.BestModel.Shared, r.Slices[0].Title)
	}
	return "federated results use each node's personal model; without personalisation: " +
		strings.Join(each, ", ")
}

// ImprovedNote explains why ImprovedNodes counts fewer nodes than there are, or returns "".
func (r *Result) ImprovedNote() string {
	for _, m := range r.Models {
		if _, evaluated := m.countImproved(); evaluated < r.Nodes {
			return fmt.Sprintf("nodes improved: counts only those of the %d nodes whose test rows can "+
				"tell the models apart", r.Nodes)
		}
	}
	return ""
}

// Warnings returns the notes from training, for example that training ended too soon. It adds a
// warning for each model that could not be trained.
func (r *Result) Warnings() (all []string) {
	for _, m := range r.Models {
		for _, note := range m.Notes {
			all = append(all, m.Name+": "+note)
		}
	}
	for _, why := range r.Failed {
		all = append(all, "could not train "+why)
	}
	return all
}
