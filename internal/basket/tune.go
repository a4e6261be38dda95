package basket

import (
	"math"
	"slices"

	"choir.example/internal/eval"
)

// mixture returns the weights that give popularity the share `popular` of the signals other than
// the customer's own, and give the node the share `local` of the popularity.
func mixture(own, popular, local float32) Weights {
	return Weights{Own: own, Related: 1 - popular, Local: popular * local,
		Shared: popular * (1 - local)}
}

// defaultWeights returns the weights that apply until held-out baskets show that others are better.
func defaultWeights(repeats bool) Weights {
	if !repeats {
		return mixture(-1, .2, .8)
	}
	return mixture(1.5, .2, .8)
}

// itemWeights returns the weights for the items that go with given ones.
func itemWeights() Weights {
	return Weights{Related: 1 - PopularShare, Local: PopularShare / 2, Shared: PopularShare / 2}
}

// hasRepeats reports whether at least one in fifty purchases of returning customers is a repeat.
// This also works in a log that has too few held-out baskets to choose weights.
func (l *Log) hasRepeats() bool {
	lastBuyer := slices.Repeat([]float64{math.NaN()}, l.Items.Len())
	later, repeats := 0, 1 // a log without returning customers may yet have repeats
	for customer, b := range l.baskets {
		for item := range b.items {
			if b.from > 0 && b.use != Test {
				later++
				if lastBuyer[item] == customer {
					repeats++
				}
			}
			lastBuyer[item] = customer
		}
	}
	return 50*repeats >= later
}

// candidates returns the weights to choose from, starting with the default. Their extremes are
// buy-again, popularity and the item-to-item model. No signal but the customer's own gets weight 0,
// so that it can still rank the items that the others lack.
func (r *Recommender) candidates() []Weights {
	if r.Log.receipts {
		return []Weights{itemWeights().allowing(r.Local)}
	}
	all := []Weights{defaultWeights(r.Log.hasRepeats()).allowing(r.Local)}
	for _, popular := range []float32{.2, .05, .5, .8, .99} {
		for _, local := range []float32{.8, .99, .2} {
			w := mixture(0, popular, local).allowing(r.Local)
			for _, w.Own = range []float32{1.5, .5, 5, .15, 50, .05, .01, -1, 0} {
				all = append(all, w)
			}
			w.BuyAgain = 100
			all = append(all, w)
		}
	}
	return all
}

// choice holds what is chosen on held-out baskets.
type choice struct {
	weights Weights
	// sharedBaseline is true if the federated popularity is a stronger baseline than the node's own,
	// as it is for a small node with steady demand.
	sharedBaseline bool
	popularWins    bool // popularity is a stronger baseline than buy-again
}

// Tune chooses the weights on the log's held-out baskets or events.
func (r *Recommender) Tune() {
	if r.events != nil {
		r.tuneEvents(r.examples(r.heldOut()))
	} else {
		r.choice = r.compare(r.heldOut()).best(-1)
	}
}

// foldCount is the number of groups of customers in cross-validation.
const foldCount = 5

func foldOf(customer float64) int { return int(math.Mod(customer, foldCount)) }

// comparison holds each candidate's gain per basket over the first candidate, by fold.
type comparison struct {
	candidates []Weights
	gains      [][foldCount]eval.Sample
	sharedLead [foldCount]float64 // the gain of federated over local popularity
	ownLead    [foldCount]float64 // the gain of buy-again over local popularity
}

// compare evaluates all candidates on the selected baskets.
func (r *Recommender) compare(baskets selection) comparison {
	c := comparison{candidates: r.candidates()}
	c.gains = make([][foldCount]eval.Sample, len(c.candidates))
	var list shortlist
	r.replay(baskets, func(customer float64, t *target) {
		list.fill(&r.signals, r.Options, t)
		fold, base := foldOf(customer), list.objective(c.candidates[0])
		popular := list.objective(popularBaseline(false))
		c.sharedLead[fold] += list.objective(popularBaseline(true)) - popular
		c.ownLead[fold] += list.objective(r.ownBaseline(false)) - popular
		for i, w := range c.candidates {
			c.gains[i][fold].Add(list.objective(w) - base)
		}
	})
	return c
}

// best returns the best candidate on all folds except one. A gain counts only by what exceeds
// zScore standard errors, because a small node would otherwise fit noise.
func (c comparison) best(except int) choice {
	const zScore = 1.5
	best, bestGain := c.candidates[0], 0.0
	for i, folds := range c.gains {
		var s eval.Sample
		for k, fold := range folds {
			if k != except {
				s = s.Plus(fold)
			}
		}
		// Adding 1 to the count keeps a few equal gains from having no variance.
		gain := s.Sum - zScore*math.Sqrt(max(s.Squares-s.Sum*s.Sum/float64(s.Count+1), 0))
		if gain > bestGain {
			best, bestGain = c.candidates[i], gain
		}
	}
	var sharedLead, ownLead float64
	for k := range foldCount {
		if k != except {
			sharedLead += c.sharedLead[k]
			ownLead += c.ownLead[k]
		}
	}
	return choice{best, sharedLead > 0, ownLead < 0}
}
