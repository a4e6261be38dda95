package tryout

import (
	"fmt"
	"slices"
	"strings"

	"choir.example/internal/basket"
	"choir.example/internal/eval/scorecard"
	"choir.example/internal/present/format"
)

func (s *Slice) beatsBaseline() bool   { return s.against.Lead == scorecard.Ahead }
func (s *Slice) losesToBaseline() bool { return s.against.Lead == scorecard.Behind }

func (s *Slice) wins() bool { return s.GainOverLocal.ClearlyAbove() && s.beatsBaseline() }

// losesTo reports whether the federated model is clearly worse than the named rival. It loses to at
// most one rival, which is the stronger one.
func (s *Slice) losesTo(rival string) bool {
	losesToLocal := s.rival == localTraining && s.Gain.ClearlyBelow()
	if rival == localTraining {
		return losesToLocal
	}
	return !losesToLocal && s.losesToBaseline() && s.against.Baseline.Name == rival
}

// slicesThat names the slices that satisfy a condition, as in "for whole baskets", or returns
// "".
func (r *Result) slicesThat(is func(*Slice) bool) string {
	var titles []string
	for _, s := range r.Slices {
		if is(s) {
			titles = append(titles, "for "+s.Title)
		}
	}
	if last := len(titles) - 1; last > 1 {
		return strings.Join(titles[:last], ", ") + ", and " + titles[last]
	}
	return strings.Join(titles, " and ")
}

// losses says where the federated model is clearly worse, as in "than buy-again for whole baskets",
// or returns "".
func (r *Result) losses() string {
	var each []string
	rivals := []string{localTraining}
	for _, b := range slices.Backward(r.Log().Baselines()) {
		rivals = append(rivals, b.Name)
	}
	for _, rival := range rivals {
		where := r.slicesThat(func(s *Slice) bool { return s.losesTo(rival) })
		if where != "" {
			each = append(each, "than "+rival+" "+where)
		}
	}
	return strings.Join(each, ", and ")
}

// basketOutcome is the outcome on whole baskets, unless another slice qualifies it. `localUseful`
// is true if the local models beat the baseline.
func (r *Result) basketOutcome(localUseful bool) Outcome {
	whole := r.outcome(localUseful || r.slicesThat((*Slice).beatsBaseline) != "")
	wins := r.slicesThat((*Slice).wins) != ""
	loses := r.losses() != ""
	switch {
	case whole == tooFewRows || whole == baselineWins:
		return whole
	case wins && loses:
		return mixed
	case loses:
		return federationWorse
	case r.Slices[0].wins():
		return whole
	case wins:
		return betterInPart
	}
	return inconclusive
}

// basketReason says for each slice how the federated model compares with its two rivals.
func (r *Result) basketReason() string {
	if r.shortage != nil {
		return r.shortageReason()
	}
	if r.Outcome == tooFewRows {
		return fmt.Sprintf("The test %ss must come from at least %d %ss. Try again with more rows.",
			r.Log().Unit, scorecard.MinGroups, r.Log().Person)
	}
	var sentences []string
	for _, s := range r.Slices {
		text := "there are too few test " + r.Log().Person + "s to compare the models"
		if s.Gain != nil && s.Gain.Low != nil {
			text = r.subject() + " is " + againstBaseline(s.against)
			if !r.OneShop {
				text += ", and " + against(s.GainOverLocal, localTraining)
			}
		}
		sentences = append(sentences, fmt.Sprintf("For %s, %s.", s.Title, text))
	}
	return strings.Join(sentences, "\n")
}

// againstBaseline describes a slice's part in the verdict.
func againstBaseline(s scorecard.SliceLead) string {
	relation := "not clearly different from"
	switch s.Lead {
	case scorecard.Ahead:
		relation = "better than"
	case scorecard.Behind:
		relation = "worse than"
	}
	return fmt.Sprintf("%s %s (%s)", relation, s.Baseline.Name, format.SignedMetric(s.Gain))
}

// against describes a gain that has a confidence interval.
func against(g *Gain, rival string) string {
	relation := "not significantly different from"
	if g.ClearlyAbove() {
		relation = "better than"
	} else if g.ClearlyBelow() {
		relation = "worse than"
	}
	return fmt.Sprintf("%s %s (%v; %s)", relation, rival, g, g.Interval())
}

// SliceNotes returns sentences that explain the table of slices.
func (r *Result) SliceNotes() []string {
	if r.Slices[0].Name == scorecard.Receipts {
		return []string{
			"The models see half of each test receipt's items, and predict the rest.",
			"Popularity lists recent best sellers. Gains have 95 % confidence intervals.",
		}
	}
	if r.HasEvents() {
		return []string{
			"Each test event is predicted from the visitor's earlier events, and a purchase from those " +
				"before its order.",
			"Popularity lists the items with many recent events, and recently viewed the visitor's own " +
				"items, newest first.",
			"Sessions and popularity stay up to date during the test, but the models are not retrained.",
			"Gains have 95 % confidence intervals that are clustered by visitor, and hold for all " +
				"lines together.",
		}
	}
	return []string{
		"Popularity lists recent best sellers, and buy-again the customer's own purchases.",
		fmt.Sprintf("A short history has at most %d earlier baskets.", basket.ShortHistory),
		"Histories and popularity stay up to date during the test, but the models are not retrained.",
		"Gains have 95 % confidence intervals that are clustered by customer, and hold for all three " +
			"lines together.",
	}
}
