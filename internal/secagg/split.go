package secagg

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
)

// Sets describes a job's fixed sets, and the constraints on forming new ones in a round. A set can
// be summed only if all its members are present. New sets are therefore as small as the privacy
// requirements of the job and the node owners allow, so that an absent node affects few other
// nodes.
type Sets struct {
	Fixed [][]string // the names of the members of each existing set
	// `Former` lists the fixed sets that existed before an operator ran `choir job regroup`. If all
	// members of such a set are present, the same set is formed again. If its members changed, the
	// coordinator could subtract the old sum from the new one, and learn the values of the nodes
	// that joined or left.
	Former [][]string
	// Barred holds the nodes that must not join a new set, because their rows have already been
	// summed in a fixed set.
	Barred map[string]bool
	// `Plain` holds the nodes that have already sent unmasked reports about the rows that this job
	// reads. A coordinator could subtract those reports from a fixed set's sum, which would expose
	// the other members. A new set must therefore satisfy one of two conditions:
	//
	//   - All its members have sent unmasked reports.
	//   - The members that have not sent unmasked reports meet the privacy requirements on their
	//     own.
	Plain map[string]bool
	// Local holds the nodes of Plain that run in the coordinator's own directory. The coordinator
	// could also subtract their updates. Nodes outside Plain therefore count them as colluders,
	// which raises a group's threshold, so that the rule also holds after drop-outs.
	Local map[string]bool
	// `Whole` is true if each group is a single fixed set. If it is false, a group can contain
	// several fixed sets. Each node then sends two masked inputs: one for its group and one for its
	// set (see Node.MaskInSet).
	Whole bool
}

// Arrange divides nodes into groups for a job with fixed sets. Otherwise it is like the
// package-level function Arrange.
//
// If s.Whole is false, it also returns the fixed sets within each group. An existing set is
// included if all its members are present. New sets are formed only from nodes that have validation
// rows.
func (s Sets) Arrange(
	job string, work [32]byte, t Terms, nodes []*Announcement,
) (_ *Roster, within [][]Set, _ []LeftOut) {
	a := arrangement{terms: t}
	free := a.admit(job, nodes)
	for _, c := range free {
		c.hidden = len(s.Plain) > 0 && !s.Plain[c.Name]
		c.local = s.Local[c.Name]
		c.besideLocal = c.hidden && len(s.Local) > 0
		if c.besideLocal { // the local nodes come on top of the job's colluders
			own := *c.Announcement
			own.demand = t.join(own.demand)
			c.Announcement = &own
		}
	}
	for _, mates := range completeSets(byName(free), s.Former) {
		for _, c := range mates {
			c.former = mates
		}
	}
	if s.Whole {
		free = slices.DeleteFunc(a.keepFixed(free, s.Fixed), func(c *candidate) bool {
			if s.Barred[c.Name] {
				a.exclude(c, "the node has the same rows as a member of a fixed set")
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

// markFixedSets finds the existing fixed sets that can be summed in this round, and stores each set
// in its members' fixedSet fields. A set can be summed if every member is present and has
// validation rows. The result holds the nodes that have validation rows but belong to no fixed set.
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

// completeSets returns the sets whose members are all in `nodes`. As a side effect, it deletes the
// members of every set from `nodes`, even if the set is incomplete.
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

// makeAdjacent reorders the nodes so that the members of each fixed set are next to each other. It
// also keeps together the members of each former set, which existed before choir job regroup was
// run. Each set is placed where its first member was.
func makeAdjacent(nodes []*candidate) []*candidate {
	rank := make(map[*candidate]int, len(nodes))
	for i, c := range slices.Backward(nodes) {
		rank[c.leader()] = i
	}
	return slices.SortedStableFunc(slices.Values(nodes),
		func(x, y *candidate) int { return cmp.Compare(rank[x.leader()], rank[y.leader()]) })
}

// leader returns a node that identifies c's fixed set: the set's first member. If c has no fixed
// set, the result is the first member of the set that c had before the job was regrouped. If c had
// no such set either, the result is c itself.
func (c *candidate) leader() *candidate {
	switch {
	case c.fixedSet != nil:
		return c.fixedSet[0]
	case c.former != nil:
		return c.former[0]
	}
	return c
}

// adjustBoundary returns the index at which to end a group that is planned as nodes[from:end]. It
// lowers `end` until two conditions hold. The group must have at most MaxGroup members, and its
// boundary must not split a current or former fixed set.
func adjustBoundary(nodes []*candidate, from, end int) int {
	parts := func(i int) bool { return i < len(nodes) && nodes[i].leader() == nodes[i-1].leader() }
	end = min(end, from+MaxGroup)
	for end > from && parts(end) {
		end--
	}
	return end
}

// sets returns the fixed sets within the group. It keeps each existing set whose members are all in
// the group. It also forms new sets from the members in `loose`, which belong to no set yet.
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

// divide splits a group into fixed sets, and adds each set to the round as a group of its own.
//
// If some members fit in no set, divide adds the whole group instead, provided that the group meets
// the privacy requirements (see meetsTerms). If the group does not meet them, divide adds the sets
// and excludes the leftover members from the round.
func (a *arrangement) divide(d *draftGroup) {
	sets, rest := split(d.job, d.members)
	if len(rest) > 0 && meetsTerms(d.job, d.members) {
		sets, rest = []*draftGroup{d}, nil
	}
	a.groups = append(a.groups, sets...)
	for _, c := range rest {
		a.exclude(c, fmt.Sprintf("earlier unmasked reports could be subtracted from the sum of the "+
			"node's set; a set needs %d nodes that have all sent such reports, or %[1]d that have sent none",
			d.job.join(c.demand).minGroupSize()))
	}
}

// meetsTerms reports whether a fixed set is safe although some members may have sent unmasked
// reports. A coordinator could subtract those reports from the set's sum. The remaining members
// (candidate.hidden is true) must therefore meet the privacy requirements on their own. If there
// are no such members, meetsTerms returns true.
func meetsTerms(t Terms, set []*candidate) bool {
	d := &draftGroup{job: t}
	for _, c := range set {
		if c.hidden {
			d.add(c)
		}
	}
	return len(d.members) == 0 || d.slack() >= 0
}

// split divides nodes into the smallest fixed sets that meet the privacy requirements. It adds
// leftover nodes to those sets where possible. The `rest` result holds the nodes that fit in no
// set.
//
// Nodes without validation rows are assigned last, because one such node prevents its whole set
// from reporting evaluation results. Nodes with stricter privacy requirements need larger sets, so
// they are assigned first, while enough other nodes are still available.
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

// reuseSets recreates the fixed sets that existed before the job was regrouped. A set is recreated
// only if all its members are among the given nodes and it still meets the privacy requirements.
// reuseSets returns the recreated sets and the remaining nodes.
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

// grow builds a fixed set that contains nodes[0]. It repeatedly adds the node that brings the set
// closest to meeting the privacy requirements, until the set meets them. It returns the set and the
// unused nodes, or nil if the nodes run out first.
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

// addToSet adds a leftover node to one of the fixed sets, and reports whether it succeeded. The
// enlarged set must still meet the privacy requirements. If several sets qualify, a node with
// validation rows joins the smallest one. Any other node joins the last one in the list.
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
