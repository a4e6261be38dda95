package basket

import (
	"math"
	"slices"
)

// mixture returns the weights that give popularity the share `popular` of the signals other than
// the customer's own, and give the node the share `local` of the popularity.
func mixture(own, popular, local float32) Weights {
	return Weights{own, 1 - popular, popular * local, popular * (1 - local)}
}

// defaultWeights apply until validation baskets show that others are better.
var defaultWeights = mixture(1, .25, .6)

// candidates returns the weights to choose from, starting with the default. Their extremes are
// buy-again, popularity and the item-to-item model. No signal but the customer's own gets weight 0,
// so that it can still rank the items that the others lack.
func (o Options) candidates() []Weights {
	all := []Weights{defaultWeights.allowing(o.Local)}
	for _, own := range []float32{1, .3, 3, .1, 100, .03, 0, -1} {
		for _, popular := range []float32{.25, .05, .5, .8, .99} {
			for _, local := range []float32{.6, .99, .2} {
				all = append(all, mixture(own, popular, local).allowing(o.Local))
			}
		}
	}
	return all
}

// Tune chooses the weights on the log's held-out baskets.
func (r *Recommender) Tune() {
	folds := r.compare(r.heldOut())
	r.weights = r.choose(folds[:], -1)
}

// foldCount is the number of groups of customers in cross-validation.
const foldCount = 5

func foldOf(customer float64) int { return int(math.Mod(customer, foldCount)) }

// gains sums, for each candidate, its gain over the default on the baskets of one fold.
type gains struct {
	baskets       float64
	sums, squares []float64
}

// compare evaluates all candidates on the selected baskets.
func (r *Recommender) compare(baskets selection) (folds [foldCount]gains) {
	candidates := r.candidates()
	for i := range folds {
		folds[i] = gains{0, make([]float64, len(candidates)), make([]float64, len(candidates))}
	}
	var list shortlist
	r.replay(baskets, func(customer float64, t *target) {
		list.fill(&r.signals, r.Options)
		fold, base := &folds[foldOf(customer)], list.objective(candidates[0], t)
		fold.baskets++
		for i, w := range candidates {
			gain := list.objective(w, t) - base
			fold.sums[i], fold.squares[i] = fold.sums[i]+gain, fold.squares[i]+gain*gain
		}
	})
	return folds
}

// choose returns the best candidate on all folds except one. A gain counts only by what exceeds
// zScore standard errors, because a small node would otherwise fit noise.
func (r *Recommender) choose(folds []gains, except int) Weights {
	const zScore = 1.5
	best, bestGain := defaultWeights, 0.0
	for i, w := range r.candidates() {
		var n, sum, squares float64
		for k, f := range folds {
			if k != except {
				n, sum, squares = n+f.baskets, sum+f.sums[i], squares+f.squares[i]
			}
		}
		// Dividing by n+1 keeps a few equal gains from having no variance.
		gain := sum - zScore*math.Sqrt(max(squares-sum*sum/(n+1), 0))
		if gain > bestGain {
			best, bestGain = w, gain
		}
	}
	return best
}

// shortlist holds the items that rank high by some signal. Comparing the candidates on these alone
// takes the same time for any catalogue.
type shortlist struct {
	items      []int32
	owned, new []shortlisted
	best       ranking
}

type shortlisted struct {
	item                        int32
	own, related, local, shared float32
}

func (e *shortlisted) others(w Weights) float32 {
	return w.Related*e.related + w.Local*e.local + w.Shared*e.shared
}

func (l *shortlist) fill(s *signals, o Options) {
	l.items, l.owned, l.new = l.items[:0], l.owned[:0], l.new[:0]
	for _, w := range []Weights{mixture(1, .05, .6), mixture(100, .5, .6), mixture(0, .99, .99),
		mixture(.1, .99, .2)} {
		s.mix(w.allowing(o.Local), o.Local)
		l.items = append(l.items, s.top(2*TopK)...)
		s.exclude(s.owned)
		l.items = append(l.items, s.top(2*TopK)...)
	}
	for i, item := range l.items {
		if slices.Contains(l.items[:i], item) {
			continue
		}
		e := shortlisted{item: item, own: s.own[item] * s.ownScale,
			related: s.related[item] * s.relatedScale,
			local:   float32(s.recent.weights[item] * inverse(s.recent.total))}
		if item < s.items.released {
			e.shared = s.model.popularity[item]
		}
		if e.own == 0 {
			l.new = append(l.new, e)
		} else if o.Repeats {
			l.owned = append(l.owned, e)
		}
	}
}

// objective returns the sum of the NDCG on the whole basket and on its new items. The same weights
// serve both kinds of request.
func (l *shortlist) objective(w Weights, t *target) float64 {
	l.best.reset(TopK)
	for i := range l.new {
		l.best.offer(l.new[i].item, l.new[i].others(w))
	}
	onNew := t.ndcg(l.best.items, t.new)
	for i := range l.owned {
		e := &l.owned[i]
		l.best.offer(e.item, w.withOwn(e.others(w), e.own))
	}
	return onNew + t.ndcg(l.best.items, t.all)
}
