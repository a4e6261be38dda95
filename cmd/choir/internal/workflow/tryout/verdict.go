package tryout

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"choir.example/internal/data/schemas"
	"choir.example/internal/eval/scorecard"
	"choir.example/internal/present/format"
)

// Outcome is the machine-readable form of the verdict.
type Outcome string

const (
	federationBetter Outcome = "pays"
	// federated training wins overall, but helps at most half of the nodes
	betterForSome   Outcome = "pays_for_some"
	inconclusive    Outcome = "too_close"
	federationWorse Outcome = "does_not_pay"
	baselineWins    Outcome = "trivial" // no model clearly beats the baseline
	tooFewRows      Outcome = "too_few_rows"
	// only for baskets: federated training wins on a slice, but not on whole baskets
	betterInPart Outcome = "pays_in_part"
	mixed        Outcome = "mixed" // only for baskets: it wins on one slice and loses on another
)

// compare compares the federated models with the nodes' best local models and with the baseline,
// and sets the outcome.
func (r *Result) compare(f *fleet) {
	trivial := r.BestModel.baselineScores(f)
	r.conclude(f, r.bestLocal(trivial), trivial)
}

// conclude sets the gains over the given local models and baseline scores, and the outcome.
func (r *Result) conclude(f *fleet, alone localModels, trivial []scorecard.Scores) {
	best, nodes := r.BestModel, f.evaluated
	r.Metric = r.task.Figures()[0].Key
	r.Baseline = scorecard.Combine(r.task, trivial...)
	r.BestLocal = scorecard.Combine(r.task, alone.perNode...)
	size := best.origins(nodes).Size()
	beatsTrivial := func(perNode []scorecard.Scores) bool {
		lead := best.gain(nodes, perNode, trivial).Lead()
		return scorecard.Decide(size, lead).Verdict == scorecard.Better
	}
	useful := beatsTrivial(alone.perNode)
	for _, m := range r.Models {
		useful = useful || beatsTrivial(m.servedScores)
		for i := range m.Nodes {
			n := &m.Nodes[i]
			n.BestLocal, n.BestLocalModel = scorecard.Combine(r.task, alone.perNode[i]), alone.names[i]
			n.Gain = best.gain(nodes[i:i+1], m.servedScores[i:i+1], alone.perNode[i:i+1])
			n.Improves = n.Gain != nil && n.Gain.Value > 0
		}
	}
	r.Gain = best.gain(nodes, best.servedScores, alone.perNode)
	r.GainOverBaseline = best.gain(nodes, best.servedScores, trivial)
	lead := scorecard.LeadOnTest(best.Federated, r.Baseline, r.GainOverBaseline, size)
	r.setDecision(scorecard.Decide(size, lead))
	r.shortage = size.Shortage()
	if r.Split.NoGap { // the models have seen labels that are not known yet at prediction time
		r.setDecision(scorecard.Decision{Verdict: scorecard.TooFewRows})
	}
	r.Outcome = r.outcome(useful)
	r.lacksNodeColumn = r.Release == nil && !hasNodeColumn(f) &&
		best.gain(nodes, best.servedScores, best.sharedScores).ClearlyAbove()
}

func (r *Result) setDecision(d scorecard.Decision) {
	r.AgainstBaseline = d.Verdict
	r.worse = d.Worse
}

// explain finds the inputs that the best model relies on.
func (r *Result) explain(f *fleet) {
	r.Importance = r.BestModel.importance(f.evaluated, r.Seed)
	r.Leak = r.detectLeak(f.evaluated)
}

// hasNodeColumn reports whether some feature column identifies the node: it is constant within each
// node and differs between nodes.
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

// outcome derives the verdict from the gains of federated training. `useful` is true if some model
// clearly beats the baseline.
func (r *Result) outcome(useful bool) Outcome {
	switch improved, evaluated := r.BestModel.countImproved(); {
	case r.Gain == nil || r.Gain.Low == nil || r.AgainstBaseline == scorecard.TooFewRows:
		return tooFewRows
	case !useful:
		return baselineWins
	case r.Gain.ClearlyBelow():
		return federationWorse
	case !r.Gain.ClearlyAbove() || r.AgainstBaseline != scorecard.Better:
		return inconclusive
	case evaluated > 0 && 2*improved <= evaluated:
		return betterForSome
	}
	return federationBetter
}

// Verdict joins the headline, its reason and its caveat.
func (r *Result) Verdict() string {
	separator := ": "
	if r.Slices != nil {
		separator = ".\n"
	} else if r.Outcome == baselineWins || r.Outcome == tooFewRows {
		separator = ". "
	}
	return strings.TrimSpace(r.Headline() + separator + r.Reason() + "\n" + r.Caveat())
}

// ShortVerdict is Verdict without the sentence about each slice of the baskets.
func (r *Result) ShortVerdict() string {
	if r.Slices == nil || r.Outcome == tooFewRows {
		return r.Verdict()
	}
	return strings.TrimSpace(r.Headline() + ".\n" + r.Caveat())
}

// Headline states in one short sentence whether federated training improves on local training, or
// for one shop whether the model beats the baseline.
func (r *Result) Headline() string {
	if r.Split.NoGap {
		return "The period is too short to test the models"
	}
	if r.OneShop {
		return r.oneShopHeadline()
	}
	switch r.Outcome {
	case tooFewRows:
		if r.Metric == "auc" && r.Rows.Test >= scorecard.MinVerdictGroups {
			return "There are too few test rows of one class to compare the models"
		}
		return "There are too few test rows to compare the models"
	case baselineWins:
		ahead := func(m *Model) bool { return m.Federated.Advantage(r.Baseline) > 0 }
		if r.Slices != nil || slices.ContainsFunc(r.Models, ahead) ||
			r.BestLocal.Advantage(r.Baseline) > 0 {
			return "No model is significantly better than the baseline"
		}
		return "No model is better than the baseline"
	case federationWorse:
		return "Federated training is worse " + cmp.Or(r.losses(), "than local training for this data")
	case betterInPart:
		return "Federated training improves on local training only " + r.slicesThat((*Slice).wins)
	case mixed:
		return "Federated training improves on local training " + r.slicesThat((*Slice).wins) +
			", but is worse " + r.losses()
	case inconclusive:
		if wins := r.slicesThat((*Slice).beatsBaseline); wins != "" {
			return "The model beats the baseline " + wins + ", but federation shows no clear gain"
		}
		return "The comparison is inconclusive"
	case betterForSome:
		return "Federated training improves on local training overall, " +
			"but is ahead on only " + r.BestModel.NodesAhead() + " nodes"
	}
	return "Federated training improves on local training for this data"
}

// shortageReason says how many test rows a verdict needs.
func (r *Result) shortageReason() string {
	have := r.shortage.Args[0] // see reasons.TooFewEvaluated
	need := r.shortage.Args[1]
	return fmt.Sprintf("The test has %v, but a verdict needs %v. Try again with more rows.",
		have, need)
}

// Reason returns the metrics that support the headline, and advice where there is any.
func (r *Result) Reason() string {
	if r.Slices != nil {
		return r.basketReason()
	}
	against := func(pattern string, other Metrics, g *Gain) string {
		own, theirs := format.MetricPair(r.BestModel.Federated.Primary(), other.Primary())
		together := fmt.Sprintf("%s is %v for %s (%s)", r.metricTitle(), own, r.subject(),
			r.Display(r.Best))
		rival := fmt.Sprintf(pattern, theirs)
		return fmt.Sprintf("%s and %s, a gain of %v (95 %% confidence interval %s).", together, rival, g,
			g.Interval())
	}
	trivial := against("%v for the baseline", r.Baseline, r.GainOverBaseline)
	switch {
	case r.Split.NoGap:
		return "The training rows must end a horizon or label delay before the test rows, or the " +
			"metrics are optimistic. Export a longer period."
	case r.shortage != nil:
		return r.shortageReason()
	case r.Outcome == tooFewRows && r.Release != nil && r.Release.Recorded:
		return "Try again when more rows have arrived."
	case r.Outcome == tooFewRows && r.Metric == "auc":
		return fmt.Sprintf("The AUC needs at least %d test rows of each class, on nodes that have both "+
			"classes. Try again with more rows.", scorecard.MinGroups)
	case r.Outcome == tooFewRows:
		return "Try again with more rows."
	case r.Outcome == baselineWins && r.BestModel.data.Schema.Problem() == schemas.Totals:
		return trivial + " Nodes serve a mix that includes simple forecasts, and the trees " +
			"add little to them. Inputs that are planned in advance, such as discounts, may help."
	case r.Outcome == baselineWins && r.Series != nil && r.BestModel.data.Schema.History != nil:
		return trivial + " Use the baseline, or add columns that explain the " +
			"changes, such as prices and promotions."
	case r.Outcome == baselineWins && r.Series != nil:
		return trivial + " The models do not see earlier values of a series, because the schema has " +
			"no history; see docs/how-to/history.md."
	case r.Outcome == baselineWins:
		return trivial + " Either the columns carry too little information about the label, or there " +
			"are too few rows."
	case r.OneShop, r.Outcome == inconclusive && r.Gain.ClearlyAbove():
		return trivial
	}
	rival, more := "%v for the best local models", "More rows or more shops"
	if r.Release != nil {
		rival, more = "%v for the local model ("+r.Release.Chosen+")", "More test rows"
	}
	reason := against(rival, r.BestLocal, r.Gain)
	switch {
	case r.lacksNodeColumn && (r.Outcome == inconclusive || r.Outcome == federationWorse):
		reason += " The nodes' data differ, but no column tells the federated model which node a row " +
			"comes from. Add a column that identifies the shop, and try again."
	case r.Outcome == inconclusive && *r.Gain.Low == *r.Gain.High:
		reason += " The federated and local models score the same on every test row."
	case r.Outcome == inconclusive:
		reason += " " + more + " would narrow the interval."
	}
	if r.worse {
		reason += " The federated model is clearly worse than the baseline."
	} else if r.AgainstBaseline == scorecard.NotBetter {
		reason += " The federated model is not clearly better than the baseline."
	}
	return reason
}
