package basket

import (
	"math"
	"slices"
)

// An event recommender predicts item i with the probability w·s(i) / Σⱼ w·s(j), where s holds the
// signals. The weights w maximise the likelihood of held-out events.

// eventWeights holds one number for each signal.
type eventWeights [signalCount]float32

// signalScore is an element of eventWeights.
type signalScore struct {
	signal signal
	score  float32
}

// termsOf returns the elements that are not 0.
func termsOf(s *eventWeights) []signalScore {
	terms := make([]signalScore, 0, signalCount)
	for g, score := range s {
		if score != 0 {
			terms = append(terms, signalScore{signal(g), score})
		}
	}
	return slices.Clone(terms)
}

func (w *eventWeights) dot(terms []signalScore) (sum float32) {
	for _, t := range terms {
		sum += w[t.signal] * t.score
	}
	return sum
}

// priorWeights returns the weights of a node that has no held-out events. A visitor usually views
// something new next, but buys something that they have seen.
func priorWeights(purchase, local bool) (w eventWeights) {
	for g := range signal(signalCount) {
		switch {
		case g.isLocal() && !local:
		case g >= 2*seen && purchase:
			w[g] = 1
		case g >= 2*seen:
			w[g] = .1
		case g%seen == sharedPopular || g%seen == localPopular:
			w[g] = .05
		case g%seen == termChoice || g%seen == wordChoice:
			w[g] = 3
		default:
			w[g] = .3
		}
	}
	return w
}

// example holds each signal's score for the item that a visitor chose, and for all that were offered.
type example struct {
	chosen, all eventWeights
	fold        int
	purchase    bool
	ownLead     float64 // see Recommender.ownLead
}

// example returns the example for the signals that are set.
func (s *eventSignals) example(chosen int32, visitor float64) example {
	e := example{fold: foldOf(visitor), purchase: s.purchase}
	hidden := s.hidden()
	recent := inverse(s.recent.total)
	add := func(item int32, g signal, score float32) {
		if item == chosen {
			e.chosen[g] += score
		}
		if item != hidden {
			e.all[g] += score
		}
	}
	for _, v := range s.votes {
		add(v.item, v.signal, v.score)
	}
	e.all[sharedPopular], e.all[localPopular] = 1, 1
	for _, item := range s.owned {
		shared := s.model.share(item)
		own := float32(recent * s.recent.weight(item))
		e.all[sharedPopular] -= shared
		e.all[localPopular] -= own
		add(item, seen+sharedPopular, shared)
		add(item, seen+localPopular, own)
	}
	if !s.owns(chosen) {
		e.chosen[sharedPopular] = s.model.share(chosen)
		e.chosen[localPopular] = float32(recent * s.recent.weights[chosen])
	}
	return e
}

// hidden returns the item that a prediction does not offer, or 0.
func (s *eventSignals) hidden() int32 {
	if s.purchase {
		return 0
	}
	return s.current()
}

// fitWeights returns the most probable weights for one task, given the examples of all folds except
// one. It uses the minorise-maximise update of Hunter, "MM algorithms for generalized Bradley-Terry
// models" (2004), with a gamma prior.
func fitWeights(examples []example, except int, purchase, local bool) eventWeights {
	const (
		iterations = 60
		priorCount = .5 // the prior counts as this many events for each signal
	)
	prior := priorWeights(purchase, local)
	w := prior
	type sparseExample struct{ chosen, all []signalScore } // most signals are 0
	var used []sparseExample
	for i := range examples {
		if e := &examples[i]; e.purchase == purchase && e.fold != except {
			used = append(used, sparseExample{termsOf(&e.chosen), termsOf(&e.all)})
		}
	}
	for range iterations {
		var chosen, all eventWeights
		for _, e := range used {
			score, total := w.dot(e.chosen), w.dot(e.all)
			if !(score > 1e-20 && total > 1e-20) { // no signal has the item
				continue
			}
			for _, t := range e.chosen {
				chosen[t.signal] += t.score / score
			}
			for _, t := range e.all {
				all[t.signal] += max(t.score, 0) / total
			}
		}
		for g := range w {
			if prior[g] > 0 {
				w[g] = (w[g]*chosen[g] + priorCount) / (all[g] + priorCount/prior[g])
			}
		}
	}
	return w
}

// eventChoice holds what is fitted on held-out events.
type eventChoice struct {
	// The weights are indexed by whether the purchase is predicted, and then by Options.Local.
	weights map[[2]bool]*eventWeights
	// These are as in choice. The second is indexed by whether the purchase is predicted.
	sharedBaseline bool
	popularWins    map[bool]bool
}

// chooseForEvents fits the weights for the given settings of Options.Local.
func chooseForEvents(examples []example, except int, locals ...bool) eventChoice {
	c := eventChoice{weights: map[[2]bool]*eventWeights{}}
	for _, purchase := range []bool{false, true} {
		for _, local := range locals {
			c.weights[[2]bool{purchase, local}] = new(fitWeights(examples, except, purchase, local))
		}
	}
	lead := 0.0
	ownLead := map[bool]float64{}
	for i := range examples {
		s := &examples[i].chosen
		if examples[i].fold != except {
			lead += math.Sqrt(float64(s[sharedPopular])) - math.Sqrt(float64(s[localPopular]))
			ownLead[examples[i].purchase] += examples[i].ownLead
		}
	}
	c.sharedBaseline = lead > 0
	c.popularWins = map[bool]bool{false: ownLead[false] < 0, true: ownLead[true] < 0}
	return c
}

// score computes the scores of the candidates. It excludes the hidden item, and those that
// signals.mix excludes.
func (s *eventSignals) score(w *eventWeights, local bool) {
	s.mix(Weights{Local: w[localPopular], Shared: w[sharedPopular]}, local)
	recent := inverse(s.recent.total)
	for _, item := range s.owned {
		if c := s.scored(item); c.visible {
			c.score = w[seen+sharedPopular]*c.shared + w[seen+localPopular]*float32(recent*c.local)
		}
	}
	for _, v := range s.votes {
		s.scored(v.item).score += w[v.signal] * v.score
	}
	s.exclude(s.hidden())
}

// usualTotal returns the sum of the scores. If no pairs are known, it adds the score that they
// would have in a basket, so that popularity does not drown out the titles.
func (s *eventSignals) usualTotal(w *eventWeights) float64 {
	isPair := func(v vote) bool {
		return v.signal < seen && v.score > 0 && s.scored(v.item).visible
	}
	if slices.ContainsFunc(s.votes, isPair) {
		return s.total()
	}
	return max(s.total(), float64(w[localPopular]+w[sharedPopular])/PopularShare)
}
