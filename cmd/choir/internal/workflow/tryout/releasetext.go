package tryout

import (
	"fmt"

	"choir.example/internal/data/schemas"
	"choir.example/internal/present/format"
)

// releaseSummary is Summary for a result of CompareRelease.
func (r *Result) releaseSummary() string {
	head := fmt.Sprintf("%s, %s on node %s: ", r.Release.Model, r.Best, r.Release.Node)
	if r.Slices != nil {
		return head + format.Count(r.Slices[0].Baskets, "test "+r.Log().Unit)
	}
	if r.Release.Recorded {
		return head + format.Count(r.Rows.Test, "test row")
	}
	return head + fmt.Sprintf("%d rows for training, %d for validation and %d for testing",
		r.Rows.Train, r.Rows.Validation, r.Rows.Test)
}

// releaseNotes returns the SplitNotes that only a result of CompareRelease has.
func (r *Result) releaseNotes() []string {
	source := "The test rows arrived after the release."
	if r.Release.Reserved && r.Slices != nil {
		source = fmt.Sprintf("The test %ss are the newest of half of the %ss, and any since the "+
			"release.", r.Log().Unit, r.Log().Person)
	} else if r.Release.Reserved {
		source = "The test rows are the table's test split."
	} else if r.Release.Recorded {
		source = "The test rows were scored as they arrived, by the models that the node had then."
	}
	all := []string{source + " They neither trained nor selected a model."}
	if live := r.Release.Live; live != nil {
		all = append(all, fmt.Sprintf("As in choir node status: %s.", live))
		switch differs := format.Metric(live.Served) != r.BestModel.Federated.String(); {
		case differs && live.Logged:
			all = append(all, "That is what the node served. The table instead scores the rows as they "+
				"were imported; choir node status lists the inputs that changed in between.")
		case differs && r.Slices == nil:
			all = append(all, "That is what the node delivered day by day. The table instead scores "+
				"fixed models on all test rows at once.")
		}
	}
	if r.Release.Recorded && r.Release.localRows < int64(r.Rows.Test) {
		all = append(all, fmt.Sprintf("The local model and the gain over it cover %d of these rows.",
			r.Release.localRows))
	}
	if r.Release.retrained {
		all = append(all, "The personal model was trained for this comparison, without the test rows.")
	}
	if r.Release.truncated {
		all = append(all, "To save memory, the local models used only the newest training rows.")
	}
	return all
}

// moreRows says how a node gets test rows.
func (r *Release) moreRows(s *schemas.Schema) string {
	const advice = "import newer rows with choir data import, and compare before the next release"
	if r.Reserved || s.Gathers() || s.History != nil {
		return advice
	}
	return advice + "; import with --part held to keep them as test rows"
}

// ReleaseTable returns the metrics of a result of CompareRelease. The first row is the header.
func (r *Result) ReleaseTable() [][]any {
	if r.Slices != nil {
		rows := [][]any{{"measured on", "federated", "local", "popularity", r.Log().Own.Name,
			r.Log().Unit + "s"}}
		for _, s := range r.Slices {
			rows = append(rows, []any{s.Title, s.Federated, s.Local, s.Popularity, s.BuyAgain, s.Baskets})
		}
		return rows
	}
	rows := [][]any{{"model", r.metricTitle()}, {"federated", r.BestModel.Federated}}
	if r.BestModel.personalised {
		rows = append(rows, []any{"federated, without personalisation", r.BestModel.Shared})
	}
	for _, m := range r.Release.Local {
		if m.Name == r.Release.Chosen && !r.Release.Recorded {
			m.Name += " (best on the validation rows)"
		}
		rows = append(rows, []any{"local: " + m.Name, m.Metrics})
	}
	return append(rows, []any{"baseline: " + r.BaselineDescription(), r.Baseline})
}
