package secagg

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
)

// Sets says how a round treats the fixed sets of its job. New sets are as small as the terms of job
// and owners allow, so that an absence breaks few.
type Sets struct {
	Fixed [][]string // names of the members of the sets so far
	// Former has the sets before a regrouping. Those that are complete form again, because each
	// set that changes gives a difference of sums.
	Former [][]string
	// Barred has the nodes that may enter no new set, because a fixed one has summed their rows.
	Barred map[string]bool
	// Plain has the nodes that have reported the same rows without masks. Those reports can be
	// subtracted from a sum. So a new set has no other nodes, or enough of them to meet their terms
	// among themselves.
	Plain map[string]bool
	// Whole makes each group a set. Otherwise groups are as large as ever, and hold sets for their
	// second inputs.
	Whole bool
}

// Arrange is the function Arrange for a job with fixed sets. Unless they are Whole, it also returns
// the sets within each group: fixed ones that are complete, and new ones of nodes that validate.
func (s Sets) Arrange(
	job string, work [32]byte, t Terms, nodes []*Announcement,
) (_ *Roster, within [][]Set, _ []LeftOut) {
	a := arrangement{terms: t}
	free := a.admit(job, nodes)
	for _, c := range free {
		c.hidden = len(s.Plain) > 0 && !s.Plain[c.Name]
	}
	for _, mates := range completeSets(byName(free), s.Former) {
		for _, c := range mates {
			c.former = mates
		}
	}
	if s.Whole {
		free = slices.DeleteFunc(a.keepFixed(free, s.Fixed), func(c *candidate) bool {
			if s.Barred[c.Name] {
				a.exclude(c, "it has the rows of a fixed set's member")
			}
			return s.Barred[c.Name]
		})
		fixed := len(a.groups)
		a.place(free)
		formed := slices.Clone(a.groups[fixed:])
		a.groups = a.groups[:fixed]
		for _, d := range formed {
			a.divide(d)
		}
		return a.roster(work), nil, a.excluded
	}
	loose := markFixedSets(free, s.Fixed)
	maps.DeleteFunc(loose, func(name string, _ *candidate) bool { return s.Barred[name] })
	a.place(free)
	roster := a.roster(work)
	for _, d := range a.groups {
		within = append(within, d.sets(roster, loose))
	}
	return roster, within, a.excluded
}

// markFixedSets marks the members of the fixed sets that are complete and validate. It returns the
// nodes that validate and belong to no set.
func markFixedSets(all []*candidate, fixed [][]string) (loose map[string]*candidate) {
	loose = byName(all)
	maps.DeleteFunc(loose, func(_ string, c *candidate) bool { return !c.Validates })
	for _, mates := range completeSets(loose, fixed) {
		for _, c := range mates {
			c.fixedSet = mates
		}
	}
	return loose
}

func byName(all []*candidate) map[string]*candidate {
	nodes := make(map[string]*candidate, len(all))
	for _, c := range all {
		nodes[c.Name] = c
	}
	return nodes
}

// completeSets returns the sets whose members are all there. It removes the members of all sets
// from the nodes.
func completeSets(nodes map[string]*candidate, sets [][]string) (whole [][]*candidate) {
	for _, names := range sets {
		var mates []*candidate
		for _, name := range names {
			if c := nodes[name]; c != nil {
				mates = append(mates, c)
				delete(nodes, name)
			}
		}
		if len(mates) == len(names) {
			whole = append(whole, mates)
		}
	}
	return whole
}

// makeAdjacent moves the members of each tied set to the place of its first.
func makeAdjacent(nodes []*candidate) []*candidate {
	rank := make(map[*candidate]int, len(nodes))
	for i, c := range slices.Backward(nodes) {
		rank[c.leader()] = i
	}
	return slices.SortedStableFunc(slices.Values(nodes),
		func(x, y *candidate) int { return cmp.Compare(rank[x.leader()], rank[y.leader()]) })
}

// leader is the same for the members of a tied or former set, and differs for all other nodes.
func (c *candidate) leader() *candidate {
	switch {
	case c.fixedSet != nil:
		return c.fixedSet[0]
	case c.former != nil:
		return c.former[0]
	}
	return c
}

// adjustBoundary moves the end of a group that begins at from, so that it parts no tied set.
func adjustBoundary(nodes []*candidate, from, end int) int {
	parts := func(i int) bool { return i < len(nodes) && nodes[i].leader() == nodes[i-1].leader() }
	end = min(end, from+MaxGroup)
	for end > from && parts(end) {
		end--
	}
	return end
}

// sets returns the tied sets that lie within a group, and new ones of its loose members.
func (d *draftGroup) sets(r *Roster, loose map[string]*candidate) (all []Set) {
	setOf := func(members []*candidate) (s Set) {
		for _, c := range members {
			_, i, _ := r.Find(c.Name)
			if slices.Contains(d.members, c) {
				s = s.With(i)
			}
		}
		return s
	}
	var free []*candidate
	for _, c := range d.members {
		if c.fixedSet != nil && c == c.leader() && setOf(c.fixedSet).Len() == len(c.fixedSet) {
			all = append(all, setOf(c.fixedSet))
		} else if loose[c.Name] != nil {
			free = append(free, c)
		}
	}
	formed, _ := split(d.job, free)
	for _, set := range formed {
		all = append(all, setOf(set.members))
	}
	return all
}

// divide adds a group as sets. If some member would have none, the group stays as it is, unless
// that would expose its hidden members.
func (a *arrangement) divide(d *draftGroup) {
	sets, rest := split(d.job, d.members)
	if len(rest) > 0 && meetsTerms(d.job, d.members) {
		sets, rest = []*draftGroup{d}, nil
	}
	a.groups = append(a.groups, sets...)
	for _, c := range rest {
		a.exclude(c, fmt.Sprintf("earlier plain reports could be subtracted from its set's sum; a set "+
			"needs %d nodes that have all sent such reports, or %[1]d that have sent none",
			d.job.join(c.demand).minGroupSize()))
	}
}

// meetsTerms reports whether the hidden nodes of a set, if it has any, meet the terms among
// themselves.
func meetsTerms(t Terms, set []*candidate) bool {
	d := &draftGroup{job: t}
	for _, c := range set {
		if c.hidden {
			d.add(c)
		}
	}
	return len(d.members) == 0 || d.slack() >= 0
}

// split forms the smallest sets that meet the terms, and adds the remaining nodes to them if it
// can. One node that does not validate costs a set its evaluations, so such nodes come last.
// Strict nodes come first, while there are enough others for them.
func split(t Terms, nodes []*candidate) (sets []*draftGroup, rest []*candidate) {
	nodes = slices.SortedStableFunc(slices.Values(nodes), func(x, y *candidate) int {
		return cmp.Or(cmp.Compare(flag(y.Validates), flag(x.Validates)),
			cmp.Compare(t.join(y.demand).minGroupSize(), t.join(x.demand).minGroupSize()))
	})
	sets, nodes = reuseSets(t, nodes)
	for _, hidden := range []bool{true, false} {
		alike := slices.DeleteFunc(slices.Clone(nodes),
			func(c *candidate) bool { return c.hidden != hidden })
		for len(alike) > 0 {
			d, others := grow(t, alike)
			if d == nil {
				rest, alike = append(rest, alike[0]), alike[1:]
			} else {
				sets, alike = append(sets, d), others
			}
		}
	}
	return sets, slices.DeleteFunc(rest, func(c *candidate) bool { return addToSet(sets, c) })
}

// reuseSets returns the former sets among the nodes that still meet the terms, and the other nodes.
func reuseSets(t Terms, nodes []*candidate) (sets []*draftGroup, others []*candidate) {
	others = slices.Clone(nodes)
	for _, first := range nodes {
		if first.former == nil || first != first.former[0] {
			continue
		}
		d := &draftGroup{job: t}
		for _, c := range first.former {
			if slices.Contains(nodes, c) {
				d.add(c)
			}
		}
		if len(d.members) == len(first.former) && d.slack() >= 0 && meetsTerms(t, d.members) {
			sets = append(sets, d)
			others = slices.DeleteFunc(others, func(c *candidate) bool { return c.leader() == first })
		}
	}
	return sets, others
}

// grow adds to the first node those that suit it best, until they meet the terms. It returns nil if
// they never do.
func grow(t Terms, nodes []*candidate) (d *draftGroup, others []*candidate) {
	d, others = &draftGroup{job: t}, slices.Clone(nodes[1:])
	for d.add(nodes[0]); d.slack() < 0; {
		if len(others) == 0 {
			return nil, nil
		}
		best := slices.MaxFunc(others,
			func(x, y *candidate) int { return cmp.Compare(d.slackWith(x), d.slackWith(y)) })
		d.add(best)
		others = slices.DeleteFunc(others, func(c *candidate) bool { return c == best })
	}
	return d, others
}

// addToSet adds a node to a set that can take it: to the last, or if it validates, to the smallest.
func addToSet(sets []*draftGroup, c *candidate) bool {
	var best *draftGroup
	for _, d := range slices.Backward(sets) {
		fits := d.slackWith(c) >= 0 && meetsTerms(d.job, append(slices.Clip(d.members), c))
		if fits && (best == nil || c.Validates && len(d.members) < len(best.members)) {
			best = d
		}
	}
	if best != nil {
		best.add(c)
	}
	return best != nil
}
