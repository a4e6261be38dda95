package tryout

import (
	"fmt"
	"slices"

	"choir.example/internal/data/schemas"
)

// Outcome is the verdict for scripts.
type Outcome string

const (
	pays        Outcome = "pays"
	paysForSome Outcome = "pays_for_some" // over all rows, but for at most half of the nodes
	tooClose    Outcome = "too_close"
	doesNotPay  Outcome = "does_not_pay"
	trivialWins Outcome = "trivial" // no model clearly beats the trivial answer
	tooFewRows  Outcome = "too_few_rows"
)

// judge compares the trained models with the best that nodes reach alone, and with the trivial
// answer.
func (r *Result) judge(f *fleet) {
	best, nodes := r.best, f.judged
	trivial := best.trivial(f)
	alone := r.rival(trivial)
	r.Metric = r.task.Figures()[0].Key
	r.Trivial, r.BestAlone = figuresOf(r.task, trivial...), figuresOf(r.task, alone.sheets...)
	beatsTrivial := func(sheets []sheet) bool {
		return best.gain(nodes, sheets, trivial).clearlyAbove()
	}
	useful := beatsTrivial(alone.sheets)
	for _, m := range r.Models {
		useful = useful || beatsTrivial(m.served)
		for i := range m.Nodes {
			n := &m.Nodes[i]
			n.BestAlone, n.Rival = figuresOf(r.task, alone.sheets[i]), alone.names[i]
			n.Gain = best.gain(nodes[i:i+1], m.served[i:i+1], alone.sheets[i:i+1])
			n.Gains = n.Gain != nil && n.Gain.Value > 0
		}
	}
	r.Gain = best.gain(nodes, best.served, alone.sheets)
	r.OverTrivial = best.gain(nodes, best.served, trivial)
	r.Outcome = r.outcome(useful)
	r.blind = !namesNodes(f) && best.gain(nodes, best.served, best.plain).clearlyAbove()
	r.Importance = best.importance(nodes, r.Seed)
	r.Leak = r.leak(nodes)
}

// namesNodes reports whether models read a column that has another single value on each node.
func namesNodes(f *fleet) bool {
	s := f.data.Schema
	return slices.ContainsFunc(s.Columns, func(c schemas.Column) bool {
		if !c.Feature() || c.Name == s.Label || c.Kind == schemas.Text || c.Kind == schemas.Sequence {
			return false
		}
		at, _ := s.Place(c.Name)
		values := map[float64]bool{}
		for _, n := range f.nodes {
			own := n.older[0].row[at]
			if slices.ContainsFunc(n.older, func(r *record) bool { return r.row[at] != own }) {
				return false
			}
			values[own] = true
		}
		return len(values) == len(f.nodes)
	})
}

// outcome decides. useful says whether some model clearly beats the trivial answer.
func (r *Result) outcome(useful bool) Outcome {
	switch gaining, judged := r.best.gaining(); {
	case r.Gain == nil || r.Gain.Low == nil:
		return tooFewRows
	case !useful:
		return trivialWins
	case r.Gain.clearlyBelow():
		return doesNotPay
	case !r.Gain.clearlyAbove() || !r.OverTrivial.clearlyAbove():
		return tooClose
	case judged > 0 && 2*gaining <= judged:
		return paysForSome
	}
	return pays
}

// Verdict says whether joining pays, and why.
func (r *Result) Verdict() string {
	if r.Outcome == trivialWins || r.Outcome == tooFewRows {
		return r.Answer() + ". " + r.Reason()
	}
	return r.Answer() + ": " + r.Reason()
}

// Answer says whether joining pays, in a few words.
func (r *Result) Answer() string {
	switch r.Outcome {
	case tooFewRows:
		return "The test rows are too few to tell"
	case trivialWins:
		ahead := func(m *Model) bool { return m.Federated.lead(r.Trivial) > 0 }
		if slices.ContainsFunc(r.Models, ahead) || r.BestAlone.lead(r.Trivial) > 0 {
			return "No model beats the trivial answer by more than chance"
		}
		return "No model beats the trivial answer"
	case doesNotPay:
		return "Joining does not pay on these rows"
	case tooClose:
		return "It is too close to tell"
	case paysForSome:
		return "Joining pays only for " + r.best.Gainers() + " nodes"
	}
	return "Joining pays on these rows"
}

// Reason gives the figures behind the answer.
func (r *Result) Reason() string {
	together := fmt.Sprintf("%s %v together (%s)", r.metricTitle(), r.best.Federated, r.Best)
	against := func(rival string, g *Gain) string {
		return fmt.Sprintf("%s, %s; a gain of %v (95 %% interval %s).", together, rival, g,
			g.Interval())
	}
	trivial := against(fmt.Sprintf("%v for the trivial answer", r.Trivial), r.OverTrivial)
	switch {
	case r.Outcome == tooFewRows && r.Metric == "auc":
		return fmt.Sprintf("The AUC needs %d test rows with each value of the label, on nodes "+
			"that have both. Try with more rows.", leastGroups)
	case r.Outcome == tooFewRows:
		return "Try with more rows."
	case r.Outcome == trivialWins && r.Series != nil:
		return trivial + " The models do not see a series' earlier values: choir does not build " +
			"forecasts from lags. Add such columns to the files, or use the recent mean."
	case r.Outcome == trivialWins:
		return trivial + " The columns say too little about the label, or there are too few rows. " +
			"The comments in the schema name columns that were left out."
	case r.Outcome == tooClose && r.Gain.clearlyAbove():
		return trivial
	}
	reason := against(fmt.Sprintf("%v alone", r.BestAlone), r.Gain)
	switch {
	case r.blind && (r.Outcome == tooClose || r.Outcome == doesNotPay):
		reason += " The nodes differ, and no column tells the shared model which node a row is from. " +
			"Add one that names the shop, and try again."
	case r.Outcome == tooClose && *r.Gain.Low == *r.Gain.High:
		reason += " Together and alone, the models do the same on all test rows."
	case r.Outcome == tooClose:
		reason += " More rows or more shops narrow the interval."
	}
	return reason
}
