package basket

import (
	"math/bits"
	"slices"
)

// shortlist holds the items that rank high by some signal. Comparing the candidates on these alone
// takes the same time for any catalogue.
type shortlist struct {
	target  *target
	items   []int32       // as they were found, with repetitions
	entries []shortlisted // the items that are new to the customer come first
	new     int           // their number
	hits    []int         // the positions in `entries` of the target's items
	scores  []float32     // of `entries`
}

type shortlisted struct {
	own, bought, related, local, shared float32
}

func (l *shortlist) fill(s *signals, o Options, t *target) {
	l.items = l.items[:0]
	for _, w := range []Weights{mixture(1, .05, .6), {BuyAgain: 100, Related: 1, Local: 1},
		mixture(0, .99, .99), mixture(.1, .99, .2)} {
		s.mix(w.allowing(o.Local), o.Local)
		l.items = append(l.items, s.top(2*TopK)...)
		s.exclude(s.owned...)
		l.items = append(l.items, s.top(2*TopK)...)
	}
	l.target = t
	l.entries = l.entries[:0]
	l.hits = l.hits[:0]
	l.addEntries(s, false)
	l.new = len(l.entries)
	if o.Repeats {
		l.addEntries(s, true)
	}
	l.scores = lengthen(l.scores[:0], len(l.entries))
}

// addEntries adds either the customer's items or the others.
func (l *shortlist) addEntries(s *signals, owned bool) {
	for i, item := range l.items {
		if s.owns(item) != owned || slices.Contains(l.items[:i], item) {
			continue
		}
		if l.target.has[item] {
			l.hits = append(l.hits, len(l.entries))
		}
		c := s.candidate(item)
		l.entries = append(l.entries, shortlisted{own: c.own, bought: c.bought, shared: c.shared,
			related: c.related * s.relatedScale, local: float32(c.local * inverse(s.recent.total))})
	}
}

// objective returns the sum of the NDCG on the whole basket and on its new items. The same weights
// serve both kinds of request.
func (l *shortlist) objective(w Weights) float64 {
	if len(l.hits) == 0 {
		return 0
	}
	for i := range l.entries {
		e := &l.entries[i]
		score := w.Related*e.related + w.Local*e.local + w.Shared*e.shared
		if i >= l.new {
			score = w.withOwn(score, e.own, e.bought)
		}
		l.scores[i] = score
	}
	return l.ndcg(l.scores[:l.new], l.target.new) + l.ndcg(l.scores, l.target.all)
}

// ndcg is target.ndcg for the first entries, given their scores. It finds only the ranks of the
// target's items, which is quicker than sorting. Of equal scores, the earlier one ranks higher.
func (l *shortlist) ndcg(scores []float32, relevant int) float64 {
	var ranks uint // one bit for each
	for _, at := range l.hits {
		if at >= len(scores) {
			break
		}
		own := scores[at]
		rank := 0
		for _, score := range scores[:at] {
			rank += oneIf(score >= own)
		}
		for _, score := range scores[at+1:] {
			rank += oneIf(score > own)
		}
		if rank < TopK && own > excluded {
			ranks |= 1 << rank
		}
	}
	gain := 0.0
	for ; ranks != 0; ranks &= ranks - 1 {
		gain += discounts[bits.TrailingZeros(ranks)]
	}
	return normalisedGain(gain, relevant)
}

// oneIf converts a condition to a number. It compiles without a branch.
func oneIf(condition bool) int {
	if condition {
		return 1
	}
	return 0
}
