package simulate

import (
	"cmp"
	"math"
	"slices"

	"choir.example/internal/config/setting"
	"choir.example/internal/job/updatecodec"
)

// sizeSelector draws nodes one after another without replacement, each in proportion to its number
// of training examples. The updates are then averaged with equal weights. This is the scheme of
// q-FFL (Li et al. 2020, "Fair Resource Allocation in Federated Learning", Algorithm 2) as its code
// implements it, and of FedProx's Algorithm 2.
type sizeSelector struct {
	seedSelector                // picks the stragglers
	examples     map[string]int // by node name
}

// ownWeightsNote applies to a custom strategy, whose weights choir cannot change.
const ownWeightsNote = "cohort.draw is size, so the strategy should not weight updates by their " +
	"examples; otherwise a node's size counts twice"

func newSizeSelector(t *trial) (selector, error) {
	if why := t.cannotDrawBySize(); why != "" {
		return nil, setting.Errorf("cohort.draw", " is size, but %s", why)
	}
	custom := t.exp.hasExternalStrategy() || t.exp.Own.Strategy != nil
	if custom && !t.algorithm.Strategy.Needs().Uniform {
		t.result.Notes = appendNew(t.result.Notes, ownWeightsNote)
	}
	s := sizeSelector{examples: map[string]int{}}
	for node, name := range t.names {
		s.examples[name] = len(t.parts[node])
	}
	return s, nil
}

// cannotDrawBySize returns the reason why the experiment cannot draw by size, or "" if it can.
func (t *trial) cannotDrawBySize() string {
	switch {
	case t.exp.Privacy.Protects():
		return "the accounting of differential privacy requires that the choice of nodes does " +
			"not depend on their data; use seed"
	case t.exp.lacksExampleCount():
		return "choir does not know the nodes' sizes; add a data section, or use seed"
	case updatecodec.Training(t.algorithm, 1).Tally != nil:
		return "trees and item counts are sums over examples, so a node's size would count " +
			"twice; use seed, or a neural network"
	case t.fixedSets() != nil:
		return "with masked updates, " + t.exp.roundComparisonKey() + " draws fixed sets of " +
			"nodes; remove one of these settings"
	case t.cohortSize == len(t.parts):
		return "every node is in every round; set a smaller cohort.nodes or cohort.share"
	}
	return ""
}

// cohort gives each node an exponential waiting time whose rate is the node's size, and takes the
// earliest nodes. This equals drawing them in turn (Efraimidis and Spirakis 2006).
func (s sizeSelector) cohort(_ int, seed uint64, there []string, n int) []string {
	waits := make(map[string]float64, len(there))
	for _, name := range there {
		u := drawUniform("choir/size/v1", seed, name, 0)
		waits[name] = -math.Log1p(-u) / float64(s.examples[name])
	}
	order := slices.SortedStableFunc(slices.Values(there),
		func(a, b string) int { return cmp.Compare(waits[a], waits[b]) })
	return order[:n]
}
