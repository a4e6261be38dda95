package tryout

import (
	"fmt"
	"slices"

	"choir.example/internal/data/schemas"
	"choir.example/internal/present/format"
)

// Outcome is the verdict for scripts.
type Outcome string

const (
	federationBetter Outcome = "pays"
	betterForSome    Outcome = "pays_for_some" // over all rows, but for at most half of the nodes
	inconclusive     Outcome = "too_close"
	federationWorse  Outcome = "does_not_pay"
	baselineWins     Outcome = "trivial" // no model clearly beats the baseline
	tooFewRows       Outcome = "too_few_rows"
)

// compare compares the trained models with the nodes' best local models, and with the
// baseline prediction.
func (r *Result) compare(f *fleet) {
	best, nodes := r.BestModel, f.evaluated
	trivial := best.baselineScores(f)
	alone := r.bestLocal(trivial)
	r.Metric = r.task.Figures()[0].Key
	r.Baseline, r.BestLocal = metricsOf(r.task, trivial...), metricsOf(r.task, alone.perNode...)
	beatsTrivial := func(perNode []scores) bool {
		return best.gain(nodes, perNode, trivial).clearlyAbove()
	}
	useful := beatsTrivial(alone.perNode)
	for _, m := range r.Models {
		useful = useful || beatsTrivial(m.servedScores)
		for i := range m.Nodes {
			n := &m.Nodes[i]
			n.BestLocal, n.BestLocalModel = metricsOf(r.task, alone.perNode[i]), alone.names[i]
			n.Gain = best.gain(nodes[i:i+1], m.servedScores[i:i+1], alone.perNode[i:i+1])
			n.Improves = n.Gain != nil && n.Gain.Value > 0
		}
	}
	r.Gain = best.gain(nodes, best.servedScores, alone.perNode)
	r.GainOverBaseline = best.gain(nodes, best.servedScores, trivial)
	r.Outcome = r.outcome(useful)
	r.lacksNodeColumn = !hasNodeColumn(f) &&
		best.gain(nodes, best.servedScores, best.sharedScores).clearlyAbove()
	r.Importance = best.importance(nodes, r.Seed)
	r.Leak = r.detectLeak(nodes)
}

// hasNodeColumn reports whether models read a column that has another single value on each node.
func hasNodeColumn(f *fleet) bool {
	s := f.data.Schema
	return slices.ContainsFunc(s.Columns, func(c schemas.Column) bool {
		if !c.Feature() || c.Name == s.Label || c.Kind == schemas.Text || c.Kind == schemas.Sequence {
			return false
		}
		at, _ := s.Place(c.Name)
		values := map[float64]bool{}
		for _, n := range f.nodes {
			own := n.trainVal[0].row[at]
			if slices.ContainsFunc(n.trainVal, func(r *record) bool { return r.row[at] != own }) {
				return false
			}
			values[own] = true
		}
		return len(values) == len(f.nodes)
	})
}

// outcome decides. useful says whether some model clearly beats the baseline.
func (r *Result) outcome(useful bool) Outcome {
	switch improved, evaluated := r.BestModel.countImproved(); {
	case r.Gain == nil || r.Gain.Low == nil:
		return tooFewRows
	case !useful:
		return baselineWins
	case r.Gain.clearlyBelow():
		return federationWorse
	case !r.Gain.clearlyAbove() || !r.GainOverBaseline.clearlyAbove():
		return inconclusive
	case evaluated > 0 && 2*improved <= evaluated:
		return betterForSome
	}
	return federationBetter
}

// Verdict says whether federation improves on local training, and why.
func (r *Result) Verdict() string {
	if r.Outcome == baselineWins || r.Outcome == tooFewRows {
		return r.Headline() + ". " + r.Reason()
	}
	return r.Headline() + ": " + r.Reason()
}

// Headline says whether federation improves on local training, in a few words.
func (r *Result) Headline() string {
	switch r.Outcome {
	case tooFewRows:
		return "The test rows are too few to tell"
	case baselineWins:
		ahead := func(m *Model) bool { return m.Federated.advantage(r.Baseline) > 0 }
		if slices.ContainsFunc(r.Models, ahead) || r.BestLocal.advantage(r.Baseline) > 0 {
			return "No model beats the trivial answer by more than chance"
		}
		return "No model beats the trivial answer"
	case federationWorse:
		return "Joining does not pay on these rows"
	case inconclusive:
		return "It is too close to tell"
	case betterForSome:
		return "Joining pays only for " + r.BestModel.ImprovedNodes() + " nodes"
	}
	return "Joining pays on these rows"
}

// Reason gives the metrics behind the headline.
func (r *Result) Reason() string {
	against := func(pattern string, other Metrics, g *Gain) string {
		own, theirs := format.MetricPair(r.BestModel.Federated.primary(), other.primary())
		together := fmt.Sprintf("%s %v together (%s)", r.metricTitle(), own, r.Best)
		rival := fmt.Sprintf(pattern, theirs)
		return fmt.Sprintf("%s, %s; a gain of %v (95 %% interval %s).", together, rival, g,
			g.Interval())
	}
	trivial := against("%v for the trivial answer", r.Baseline, r.GainOverBaseline)
	switch {
	case r.Outcome == tooFewRows && r.Metric == "auc":
		return fmt.Sprintf("The AUC needs %d test rows with each value of the label, on nodes "+
			"that have both. Try with more rows.", minGroups)
	case r.Outcome == tooFewRows:
		return "Try with more rows."
	case r.Outcome == baselineWins && r.Series != nil:
		return trivial + " The models do not see a series' earlier values: choir does not build " +
			"forecasts from lags. Add such columns to the files, or use the recent mean."
	case r.Outcome == baselineWins:
		return trivial + " The columns say too little about the label, or there are too few rows. " +
			"The comments in the schema name columns that were left out."
	case r.Outcome == inconclusive && r.Gain.clearlyAbove():
		return trivial
	}
	reason := against("%v alone", r.BestLocal, r.Gain)
	switch {
	case r.lacksNodeColumn && (r.Outcome == inconclusive || r.Outcome == federationWorse):
		reason += " The nodes differ, and no column tells the shared model which node a row is from. " +
			"Add one that names the shop, and try again."
	case r.Outcome == inconclusive && *r.Gain.Low == *r.Gain.High:
		reason += " Together and alone, the models do the same on all test rows."
	case r.Outcome == inconclusive:
		reason += " More rows or more shops narrow the interval."
	}
	return reason
}
