package rounds

import (
	"cmp"
	"context"
	"slices"

	"choir.example/coordinator/internal/presence"
	"choir.example/internal/present/advice"
	"choir.example/internal/reasons"
	"choir.example/internal/secagg"
	"choir.example/internal/state"
)

// The alert code "import" shows that a node's rows stood still. If all members of a fixed set but
// one report it, the change in the set's sum is that member's. Rounds omit such a set. Each round
// decides as it opens, so nothing has to survive a change of leader.

// omittedMembers returns the members of the job's fixed sets that rounds must omit.
func omittedMembers(j *state.Job, all presence.Statuses) map[string]bool {
	table := cmp.Or(j.Copy, j.Table)
	omitted := map[string]bool{}
	for _, set := range j.Fixed {
		changing := 0
		for _, node := range set {
			if !slices.Contains(all[node].ImportAlerts, table) {
				changing++
			}
		}
		for _, node := range set {
			if changing == 1 {
				omitted[node] = true
			}
		}
	}
	return omitted
}

// omittedFromCohort is like omittedMembers if each group of the job's next round is one fixed set.
// In other rounds, the members still train.
func omittedFromCohort(j *state.Job, all presence.Statuses) map[string]bool {
	if len(nextWholeSets(j)) == 0 {
		return nil
	}
	return omittedMembers(j, all)
}

// findOmittedSets determines the sets that a round omits within its groups.
func (m maskedAggregation) findOmittedSets(ctx context.Context) {
	s := m.Replica.State()
	if j := s.Jobs[m.job]; j != nil && len(j.Fixed) > 0 && m.initial.Masks.Apart() {
		m.setup.omitted.Store(new(omittedMembers(j, m.presence.Survey(ctx, s, m.job, 0))))
	}
}

// omits reports whether findOmittedSets has found a node's set.
func (u *maskedSetup) omits(node string) bool {
	omitted := u.omitted.Load()
	return omitted != nil && (*omitted)[node]
}

// dropOmittedSets removes the omitted sets from the groups in k. Their members send only updates.
func (u *maskedSetup) dropOmittedSets(k *fixedKeys) {
	for i, sets := range k.sets {
		k.sets[i] = slices.DeleteFunc(sets, func(set secagg.Set) bool {
			for place, member := range k.roster.Groups[i].Members {
				if set.Has(place) && u.omits(member.Name) {
					return true
				}
			}
			return false
		})
	}
}

// whyOmitted explains why the sets of the given nodes are omitted.
func whyOmitted(nodes []string) string {
	return "the fixed sets of " + firstNames(nodes) + " are omitted: all members but one have an " +
		"import alert, so a new sum would reveal that member's rows"
}

// whyAwaitsImports returns a reason if omitted sets leave too few nodes for a job's next round.
func whyAwaitsImports(
	s *state.State, j *state.Job, all presence.Statuses, able func(string) bool,
) *reasons.Reason {
	omitted := omittedFromCohort(j, all)
	spec := j.MustSpec()
	nodes := s.Eligible(spec)
	usable := func(node string) bool { return able(node) && !omitted[node] }
	if len(omitted) == 0 || countInWholeGroups(j, nodes, usable) >= fewestNodes(j, spec) {
		return nil
	}
	nodes = slices.DeleteFunc(nodes, func(node string) bool { return !omitted[node] })
	return reasons.New(reasons.AwaitsNodes, reasons.Advise(whyOmitted(nodes), "; ",
		advice.New("correct the imports; ", advice.Choir("status"), " names the nodes")))
}
