package tryout

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"choir.example/internal/data/schemas"
	"choir.example/internal/data/totals"
	"choir.example/internal/eval/scorecard"
	"choir.example/internal/present/format"
	"choir.example/internal/present/leadtime"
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
		dealt = "assigned at random by " + r.Log().Person
	}
	dealt += " to " + format.Count(r.Nodes, "node")
	if r.OneShop {
		dealt = "on one node"
	}
	if r.Slices != nil {
		return fmt.Sprintf("%s: %d rows for training and validation, and %d for testing, %s",
			r.Label, r.Rows.Train, r.Rows.Test, dealt)
	}
	return fmt.Sprintf("%s: %d rows for training, %d for validation and %d for testing, %s",
		r.Label, r.Rows.Train, r.Rows.Validation, r.Rows.Test, dealt)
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
			"few distinct dates to hold out the newest rows.", t.Column))
	}
	s := r.BestModel.data.Schema
	if by := r.Split.ValidationBy; by != "" {
		unit := map[string]string{"1d": "day", "7d": "week", "30d": "month"}[by]
		all = append(all, fmt.Sprintf("The validation rows are those of every fifth %s (splitBy: %s).",
			cmp.Or(unit, "period"), by))
	}
	if k := schemas.GroupIndex(s); k >= 0 && s.Problem() != schemas.Totals {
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
	if r.History != nil && r.Hypothetical != nil {
		all = append(all, "History features read the whole file, even on the hypothetical nodes.")
	}
	if r.Totals != nil {
		all = append(all, "The first test rows have shorter lead times, so that no forecast starts "+
			"within the training period.")
	}
	if r.Release != nil && !r.Release.Recorded && s.Problem() == schemas.Totals {
		all = append(all, "Each model is mixed with fixed weights, not with the node's own.")
	}
	if r.Totals != nil && r.OneShop && r.Hypothetical == nil {
		all = append(all, fmt.Sprintf("There is no hypothetical federation: it needs at most %d totals, "+
			"of series that cover the same period.", maxHypotheticalTotals))
	}
	if s := r.Series; s != nil {
		all = append(all, fmt.Sprintf("The rows form time series%s. Each test row is forecast %s ahead. "+
			"The moving average has a window of %s.", r.seriesColumns(), r.Ahead(),
			format.Count(s.Window, "row")))
	}
	if note := r.SkippedNote(); note != "" {
		all = append(all, note)
	}
	return all
}

// SkippedNote names the nodes that were not evaluated, or returns "".
func (r *Result) SkippedNote() string {
	if len(r.Split.SkippedNodes) == 0 {
		return ""
	}
	return "These nodes were not evaluated, because they have no test rows or no training rows: " +
		firstFew(r.Split.SkippedNodes) + "."
}

// Ahead says how far ahead the test rows of time series are forecast.
func (r *Result) Ahead() string {
	if s := r.BestModel.data.Schema; s.Problem() == schemas.Totals {
		return "up to " + leadtime.Text(r.Series.Horizon, s.History.Step)
	}
	return r.Series.Horizon
}

// firstFew lists up to five names, and counts the rest.
func firstFew(names []string) string {
	const maxShown = 5
	if len(names) <= maxShown {
		return strings.Join(names, ", ")
	}
	return fmt.Sprintf("%s and %d more", strings.Join(names[:maxShown], ", "), len(names)-maxShown)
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
	if r.HasEvents() {
		return r.metricTitle() + " of a visitor's next event (higher is better)"
	}
	if r.Slices != nil && r.Slices[0].Name != scorecard.Receipts {
		return r.metricTitle() + " of the next basket (higher is better)"
	}
	if r.Metric == "auc" && r.Release == nil && !r.OneShop {
		return "AUC on each node's test rows, averaged over nodes (higher is better)"
	}
	return r.metricTitle() + " on the test rows (higher is better)"
}

func (r *Result) metricTitle() string { return r.task.Figures()[0].Title }

// Table returns the main metrics of a result of Run. The first row is the header.
func (r *Result) Table() (rows [][]any) {
	add := func(cells ...any) {
		if r.OneShop {
			cells = slices.Delete(cells, 2, 4) // local and pooled
		}
		rows = append(rows, cells)
	}
	served := "federated"
	if r.OneShop {
		served = "served"
	}
	if r.Slices != nil {
		add("measured on", served, "local", "pooled", "popularity", r.Log().Own.Name, r.Log().Unit+"s")
		for _, s := range r.Slices {
			add(s.Title, s.Federated, s.Local, s.Pooled, s.Popularity, s.BuyAgain, s.Baskets)
		}
		return rows
	}
	add("model", served, "local", "pooled")
	for _, m := range append(slices.Clip(r.Models), r.Hashed) {
		if m != nil {
			add(r.Display(m.Name), m.Federated, m.Local, m.Pooled)
		}
	}
	add("baseline", r.Baseline, r.Baseline, r.Baseline)
	return rows
}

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
		own := "popularity"
		if r.HasEvents() {
			own = "popularity, item pairs and search words"
		}
		return fmt.Sprintf("Without each node's own %s (personalise: false), the federated model "+
			"scores %v on %s.", own, r.BestModel.Shared, r.Slices[0].Title)
	}
	return "Results use each node's personal model; without personalisation: " +
		strings.Join(each, ", ")
}

// ImprovedNote explains why NodesAhead counts fewer nodes than there are, or returns "".
func (r *Result) ImprovedNote() string {
	for _, m := range r.Models {
		if _, evaluated := m.countImproved(); evaluated < r.Nodes {
			return fmt.Sprintf("nodes ahead: counts only those of the %d nodes whose test rows can "+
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
	if r.Totals != nil && r.Series.ByLead != nil {
		tested := len(r.Series.ByLead.Forecasts[0].RMSE)
		if horizon := totals.Horizon(&r.History.History); tested < horizon {
			all = append(all, fmt.Sprintf("The test period covers only %d of the horizon's %d steps, so "+
				"longer lead times are untested. Export a longer period.", tested, horizon))
		}
	}
	return all
}
