package simulate

import (
	"slices"

	"choir.example/fedavg"
	"choir.example/internal/eval/stopping"
	"choir.example/internal/job/jobspec"
	"choir.example/internal/job/updatecodec"
	"choir.example/model"
	"choir.example/privacy/secagg"
)

// A masked job sums evaluations only over complete, fixed sets of nodes. An experiment forms these
// sets at its start, like a job in which all nodes participate in the statistics round.

// formSets divides all nodes into fixed sets. The validates argument maps each node's name to
// whether the node has validation examples.
func (c *secureAggregator) formSets(validates map[string]bool) (sets [][]string, _ error) {
	var nodes []*secagg.Announcement
	for name, has := range validates {
		a, err := c.announcement(name)
		if err != nil {
			return nil, err
		}
		a.Validates = has
		nodes = append(nodes, &a)
	}
	roster, _, _ := secagg.Sets{Whole: true}.Arrange(jobName, [32]byte{}, updatecodec.Terms(c.masks()),
		nodes)
	for _, g := range roster.Groups {
		var names []string
		for _, m := range g.Members {
			names = append(names, m.Name)
		}
		sets = append(sets, names)
	}
	return sets, nil
}

func (plainAggregator) formSets(map[string]bool) ([][]string, error) { return nil, nil }

// withholdPartialSets clears the evaluations of nodes whose fixed set is incomplete, which means
// that a member has no evaluation. It returns the losses of the complete sets; the blind result is
// true if there are none. If the sets argument is nil, it changes nothing.
func withholdPartialSets(
	sets [][]string, nodes []participant, each []model.Evaluation,
) (losses map[string]stopping.SetLoss, blind bool) {
	if sets == nil {
		return nil, false
	}
	given := map[string]model.Evaluation{}
	for i, p := range nodes {
		given[p.name] = each[i]
	}
	losses = map[string]stopping.SetLoss{}
	for _, set := range sets {
		whole := !slices.ContainsFunc(set, func(name string) bool { return given[name].Examples == 0 })
		for _, name := range set {
			e, sum := given[name], losses[set[0]]
			if whole {
				losses[set[0]] = stopping.SetLoss{Examples: sum.Examples + e.Examples, Loss: sum.Loss + e.Loss}
			} else {
				delete(given, name)
			}
		}
	}
	for i, p := range nodes {
		each[i] = given[p.name]
	}
	return losses, len(losses) == 0
}

// sampleSets samples n of the available nodes by selecting whole fixed sets, as a job does. If
// whole sets do not add up to exactly n nodes, it fills the cohort with individual nodes, whereas a
// job would invite one more set.
func sampleSets(sets [][]string, seed uint64, there []string, n int) []string {
	free := slices.Sorted(slices.Values(there))
	cohort := jobspec.Sets{Fixed: sets, MinSize: secagg.MinGroup}.Sample(seed, free, n, n)
	if len(cohort) == n {
		return cohort
	}
	free = slices.DeleteFunc(free, func(name string) bool {
		_, drawn := slices.BinarySearch(cohort, name)
		return drawn
	})
	return append(cohort, fedavg.Cohort(seed, free, n-len(cohort))...)
}

// fixedSets returns the fixed sets that evaluate the experiment's rounds, or nil if there are none.
func (t *trial) fixedSets() [][]string {
	if t.validator == nil {
		return nil
	}
	return t.validator.fixed
}

// groupsAreSets reports whether each secure aggregation group of a round is exactly one fixed set.
// This is the case if the round is masked, its updates are counts rather than parameter deltas, and
// there is no differential privacy.
func (t *trial) groupsAreSets(round int) bool {
	return t.masks().On && !t.exp.Privacy.Protects() &&
		updatecodec.Training(t.algorithm, uint64(round)).Tally != nil
}
