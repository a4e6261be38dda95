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

// A masked job sums evaluations only over whole, fixed sets of nodes. An experiment forms them at
// its start, as a job does whose nodes are all there for its statistics.

// formSets returns the sets of all nodes, given which of them have validation examples.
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

// withholdPartialSets clears the evaluations of nodes whose sets are not whole, and returns the
// losses of the other sets. blind reports that there is no other. Without sets it changes nothing.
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

// sampleSets draws n nodes as a job with fixed sets does. Where a job would invite a further set,
// it draws single nodes.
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

// fixedSets returns the sets that evaluate the experiment's rounds, nil if it has none.
func (t *trial) fixedSets() [][]string {
	if t.validator == nil {
		return nil
	}
	return t.validator.fixed
}

// groupsAreSets reports whether each group of a masked round is a fixed set: it sums counts.
func (t *trial) groupsAreSets(round int) bool {
	return t.masks().On && !t.exp.Privacy.Protects() &&
		updatecodec.Training(t.algorithm, uint64(round)).Tally != nil
}
