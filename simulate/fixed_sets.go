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

// A masked job divides its nodes into fixed sets. It uses a node's evaluation only if all members
// of the node's set have sent theirs. An experiment forms these sets once, at its start. A real job
// gets the same sets if all nodes participate in its statistics round.

// formSets divides all nodes into fixed sets, whose masked evaluations are always summed together.
// The argument maps each node's name to whether the node has validation examples.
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

// withholdPartialSets simulates how secure aggregation treats evaluations. If any member of a fixed
// set has no evaluation, it clears the evaluations of all members of that set. It returns the
// summed loss of each complete set. Its second result is true if no set is complete. If the list of
// sets is nil, it changes nothing.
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

// fixedSets returns the fixed sets that evaluate the experiment's rounds, or nil if there are none.
func (t *trial) fixedSets() [][]string {
	if t.validator == nil {
		return nil
	}
	return t.validator.fixed
}

// groupsAreSets reports whether a round uses the nodes' fixed sets as its secure aggregation
// groups. This is the case in a masked round without differential privacy, if the nodes send counts
// rather than changes to the model's parameters.
func (t *trial) groupsAreSets(round int) bool {
	return t.masks().On && !t.exp.Privacy.Protects() &&
		updatecodec.Training(t.algorithm, uint64(round)).Tally != nil
}
