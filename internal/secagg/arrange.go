package secagg

import (
	"bytes"
	"cmp"
	"fmt"
	"slices"
	"strings"
)

// LeftOut is a node that could not be placed in any group.
type LeftOut struct {
	Name   string
	Reason string // human-readable explanation
}

// Arrange divides the nodes of a masked round into groups. Each element of `nodes` comes from
// ReadKeys, and their order does not matter. Each group gets the weakest privacy requirements
// (Terms) that satisfy the job and all members. Nodes are placed in this order:
//
//   - Each list of names in `fixed` becomes a group with exactly those members, if that is
//     possible. Otherwise those nodes are excluded.
//   - Nodes that pin each other as trusted peers are kept together. A node that pins no peers stays
//     with the nodes that pin it.
//   - The other nodes are sorted by a hash of job and node name, and split into as few evenly sized
//     groups as possible. The groups thus stay the same while the participants do. New groups in
//     each round would give a coordinator more sums to subtract from each other.
//   - Each remaining node joins a group if the enlarged group still meets the requirements of all
//     members. Otherwise the node is excluded.
func Arrange(
	job string, work [32]byte, t Terms, nodes []*Announcement, fixed [][]string,
) (*Roster, []LeftOut) {
	a := arrangement{terms: t}
	a.place(a.keepFixed(a.admit(job, nodes), fixed))
	return a.roster(work), a.excluded
}

// place forms new groups from the given nodes, which are not in a group yet. It excludes from the
// round any node that no new group can include.
func (a *arrangement) place(free []*candidate) {
	open := len(a.groups)
	circles, free := circlesOf(free)
	var rest []*candidate
	for _, circle := range circles {
		rest = append(rest, a.partition(circle)...)
	}
	rest = append(rest, a.partition(free)...)
	slices.SortFunc(rest, byOrder)
	rest = slices.DeleteFunc(rest, func(c *candidate) bool { return join(a.groups[open:], c) })
	for _, c := range a.partition(rest) {
		a.exclude(c, c.exclusionReason(a.terms))
	}
	slices.SortFunc(a.excluded, func(x, y LeftOut) int { return strings.Compare(x.Name, y.Name) })
}

func (a *arrangement) roster(work [32]byte) *Roster {
	groups := make([]*Group, len(a.groups))
	for i, d := range a.groups {
		groups[i] = d.group()
	}
	return newRoster(work, groups)
}

type arrangement struct {
	terms    Terms
	groups   []*draftGroup
	excluded []LeftOut
}

// A candidate is a node that has not been assigned to a group yet.
type candidate struct {
	*Announcement
	order [32]byte
	// id is the first 8 bytes of the node's key fingerprint. Other nodes use this prefix to report
	// that they have pinned this node.
	id uint64
	// `fixedSet` lists the members of the node's fixed set, if they must all be placed in the same
	// group. `former` lists the members of the fixed set that the node had before an operator
	// regrouped the job.
	fixedSet, former []*candidate
	// `hidden` is true if this node has never sent an unmasked report, but some other nodes have
	// (see Sets.Plain). A coordinator could subtract unmasked reports from a sum, so their senders
	// do not help to conceal this node's values.
	hidden bool
	// `local` is true for a node in Sets.Local. `besideLocal` is true for a hidden node in a round
	// with such nodes.
	local, besideLocal bool
}

func byOrder(x, y *candidate) int { return bytes.Compare(x.order[:], y.order[:]) }

// distrusts reports whether node c must treat node o as a possible colluder. That is so if c has a
// list of trusted (pinned) peers, and o is not on it, or if the coordinator holds o's rows and has
// seen nothing of c's.
func (c *candidate) distrusts(o *candidate) bool {
	if c.besideLocal && o.local {
		return true
	}
	if !c.pinned || c == o {
		return false
	}
	_, listed := slices.BinarySearch(c.hints, o.id)
	return !listed
}

// exclusionReason explains why the node could not be placed in any group.
func (c *candidate) exclusionReason(job Terms) string {
	t := job.join(c.demand)
	switch {
	case c.pinned:
		return fmt.Sprintf("the node's owner pins peers, and no group can include the node together "+
			"with %d of them (hide_among %d, colluders %d)", t.HideAmong+c.demand.Colluders-1, t.HideAmong,
			c.demand.Colluders)
	case t != job:
		return fmt.Sprintf("the node's owner requires hide_among %d and colluders %d, and no group of "+
			"at least %d nodes can include the node", t.HideAmong, t.Colluders, t.minGroupSize())
	case c.besideLocal:
		return fmt.Sprintf("nodes in the coordinator's own directory cannot hide the node's "+
			"update; it needs a group with %d nodes from outside that directory", t.minGroupSize())
	}
	return fmt.Sprintf("too few nodes remain for a group of %d, and no other group can include "+
		"the node",
		t.minGroupSize())
}

func (a *arrangement) exclude(c *candidate, reason string) {
	a.excluded = append(a.excluded, LeftOut{c.Name, reason})
}

// admit returns the nodes that can be placed in groups, sorted by a hash of job and node name. It
// excludes a node whose name or key occurs twice, because the other members would reject a group
// with duplicate keys. It excludes all nodes if the job's privacy requirements are invalid.
func (a *arrangement) admit(job string, nodes []*Announcement) []*candidate {
	keys, names := map[[32]byte]int{}, map[string]int{}
	for _, n := range nodes {
		names[n.Name]++
		for _, key := range n.keys() {
			keys[key]++
		}
	}
	var all []*candidate
	invalid := a.terms.Validate()
	for _, n := range nodes {
		c := &candidate{Announcement: n, id: n.hint(),
			order: digest("order", []byte(job), []byte{0}, []byte(n.Name))}
		switch k := n.keys(); {
		case invalid != nil:
			a.exclude(c, "the job's "+invalid.Error())
		case max(names[n.Name], keys[k[0]], keys[k[1]], keys[k[2]]) > 1:
			a.exclude(c, "the node's name or one of its keys was announced twice")
		default:
			all = append(all, c)
		}
	}
	slices.SortFunc(all, byOrder)
	return all
}

// keepFixed forms one group from each list of node names in `fixed`. If a listed node is absent, or
// the list has too few or too many nodes, the whole list is excluded from the round. keepFixed
// returns the nodes that are in none of the lists.
func (a *arrangement) keepFixed(all []*candidate, fixed [][]string) []*candidate {
	free := byName(all)
	for _, names := range fixed {
		d := &draftGroup{job: a.terms}
		var missing []string
		for _, name := range names {
			if c := free[name]; c != nil {
				d.add(c)
				delete(free, name)
			} else {
				missing = append(missing, name)
			}
		}
		if len(missing) == 0 && d.slack() >= 0 && len(d.members) <= MaxGroup {
			a.groups = append(a.groups, d)
			continue
		}
		reason := "the node's fixed group is missing " + strings.Join(missing, ", ")
		if len(missing) == 0 {
			reason = fmt.Sprintf("the node's fixed group has %d nodes, but the job and the nodes' "+
				"policies require %d to %d", len(names), d.terms().minGroupSize(), MaxGroup) +
				d.missingPins()
		}
		for _, c := range d.members {
			a.exclude(c, reason)
		}
	}
	return slices.DeleteFunc(all, func(c *candidate) bool { return free[c.Name] == nil })
}

// partition splits the nodes, in order, into evenly sized groups. It returns the nodes that it
// could not place.
func (a *arrangement) partition(nodes []*candidate) (rest []*candidate) {
	n := len(nodes)
	groups := (n + MaxGroup - 1) / MaxGroup
	// If evenly sized groups would be below the job's minimum size, form one group fewer. Each
	// group then has the maximum size, and the remaining nodes are returned as unplaced.
	if groups > 1 && n/groups < a.terms.minGroupSize() {
		groups--
		n = groups * MaxGroup
	}
	if len(nodes) > MaxGroup {
		nodes = makeAdjacent(nodes)
	}
	end := 0
	for i := range groups {
		d, from := &draftGroup{job: a.terms}, end
		end = adjustBoundary(nodes, from, (i+1)*n/groups)
		for _, c := range nodes[from:end] {
			d.add(c)
		}
		for len(d.members) > 0 && d.slack() < 0 {
			rest = append(rest, d.dropStrictest())
		}
		if len(d.members) > 0 {
			a.groups = append(a.groups, d)
		}
	}
	return append(rest, nodes[end:]...)
}

// join adds a node to the group that would then tolerate the most drop-outs. It reports whether any
// group could accept the node.
func join(groups []*draftGroup, c *candidate) bool {
	var best *draftGroup
	highest := -1
	for _, d := range groups {
		if len(d.members) < MaxGroup {
			if spare := d.slackWith(c); spare > highest {
				best, highest = d, spare
			}
		}
	}
	if best != nil {
		best.add(c)
	}
	return best != nil
}

// A draftGroup is a group that is being formed.
type draftGroup struct {
	job     Terms
	members []*candidate
	// demands[i] holds the privacy requirements of members[i]. If that node pins trusted peers, it
	// counts every member that it has not pinned as an extra colluder.
	demands []Terms
}

func (d *draftGroup) add(c *candidate) {
	own := c.demand
	for i, m := range d.members {
		own.Colluders += int(flag(c.distrusts(m)))
		d.demands[i].Colluders += int(flag(m.distrusts(c)))
	}
	d.members, d.demands = append(d.members, c), append(d.demands, own)
}

// missingPins returns a message suffix that names up to three members that need a larger group and
// have not pinned all other members.
func (d *draftGroup) missingPins() string {
	var clauses []string
	for i, c := range d.members {
		var unpinned []string
		for _, m := range d.members {
			if c.pinned && !m.local && c.distrusts(m) {
				unpinned = append(unpinned, m.Name)
			}
		}
		if len(unpinned) > 0 && d.job.join(d.demands[i]).minGroupSize() > len(d.members) {
			slices.Sort(unpinned)
			clauses = append(clauses, fmt.Sprintf("; the peers file of %s does not list %s", c.Name,
				strings.Join(unpinned, ", ")))
		}
	}
	slices.Sort(clauses)
	return strings.Join(clauses[:min(len(clauses), 3)], "")
}

// dropStrictest removes and returns the member that requires the largest group. In a tie, it
// removes the last such member.
func (d *draftGroup) dropStrictest() *candidate {
	at := 0
	for i, t := range d.demands {
		if d.job.join(t).minGroupSize() >= d.job.join(d.demands[at]).minGroupSize() {
			at = i
		}
	}
	c := d.members[at]
	d.members, d.demands = slices.Delete(d.members, at, at+1), slices.Delete(d.demands, at, at+1)
	for i, m := range d.members {
		d.demands[i].Colluders -= int(flag(m.distrusts(c)))
	}
	return c
}

func (d *draftGroup) terms() Terms {
	t := d.job
	for _, demand := range d.demands {
		t = t.join(demand)
	}
	return t
}

// slack returns the number of drop-outs that the group tolerates. It is negative if the group is
// too small.
func (d *draftGroup) slack() int { return len(d.members) - d.terms().Threshold(len(d.members)) }

// slackWith returns the number of drop-outs that the group would tolerate after adding the node c.
func (d *draftGroup) slackWith(c *candidate) int {
	t, own := d.job, c.demand
	for i, m := range d.members {
		demand := d.demands[i]
		own.Colluders += int(flag(c.distrusts(m)))
		demand.Colluders += int(flag(m.distrusts(c)))
		t = t.join(demand)
	}
	n := len(d.members) + 1
	return n - t.join(own).Threshold(n)
}

func (d *draftGroup) group() *Group {
	g := &Group{Terms: d.terms()}
	for _, c := range d.members {
		g.Members = append(g.Members, c.Member)
	}
	slices.SortFunc(g.Members, func(x, y Member) int { return cmp.Compare(x.Name, y.Name) })
	return g
}
