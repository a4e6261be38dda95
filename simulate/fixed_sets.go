package simulate

import (
	"slices"

	"choir.example/fedavg"
	"choir.example/internal/eval/stopping"
	"choir.example/internal/job/jobspec"
	"choir.example/internal/job/updatecodec"
	"choir.example/internal/secagg"
	"choir.example/model"
)

// A masked job divides its nodes into fixed sets. It uses a node's evaluation only if every member
// of the node's set has sent an evaluation. An experiment forms the sets once, when it starts. A
// real job would form the same sets, provided that all nodes participate in the job's statistics
// round.

// formSets divides all nodes into fixed sets. The masked evaluations of a set's members are always
// summed together. The map `validates` tells, for each node name, whether the node has validation
// examples.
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

// withholdPartialSets simulates how secure aggregation treats evaluations. A fixed set of nodes is
// complete if every member has an evaluation. The function clears the evaluations of all incomplete
// sets, and returns the summed loss of each complete set. The result `blind` is true if no set is
// complete. If `sets` is nil, nothing is cleared.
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

// sampleSets samples a cohort of n available nodes. As a real job does, it selects whole fixed sets
// of nodes. If those sets contain fewer than n nodes, it adds individual nodes to reach n. A real
// job would invite one more whole set instead.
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

// fixedSets returns the fixed sets of nodes whose masked evaluations are summed together, or nil if
// the experiment has none.
func (t *trial) fixedSets() [][]string {
	if t.validator == nil {
		return nil
	}
	return t.validator.fixed
}

// groupsAreSets reports whether a round uses the fixed sets of nodes as its secure aggregation
// groups. This requires a masked round without differential privacy. The round's updates must also
// be counts, rather than changes to the model's parameters.
func (t *trial) groupsAreSets(round int) bool {
	return t.masks().On && !t.exp.Privacy.Protects() &&
		updatecodec.Training(t.algorithm, uint64(round)).Tally != nil
}
