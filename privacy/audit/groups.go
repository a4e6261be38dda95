package audit

import (
	"fmt"

	"choir.example/privacy/secagg"
)

// The records of a masked round stand between those of any round:
//
//	opened, groups fixed, sharers fixed, batches, cut, groups confirmed, charged,
//	groups counted, closed
//
// They name nodes by their place in the cohort or in a group, which takes about a byte for each. In
// a set of members, bit i stands for the group's i-th member in the order of their names.

// GroupsFixed divides the nodes that announced keys into groups, which are summed separately.
type GroupsFixed struct {
	Job     string
	Round   uint64
	Attempt uint32
	Keys    [32]byte // digest of the members' signed keys
	Unit    int64    // weight that one step of the masked integers stands for
	GroupOf []uint32 // for each node of the cohort: the number of its group, from 1; 0: it has none
	Groups  []GroupTerms

	// InSets says that the round's figures are summed over the job's fixed sets. With Whole each
	// group is such a set. Otherwise Sets has those within each group, for the evaluations.
	InSets, Whole bool
	Sets          [][]uint64
}

// GroupTerms are the thresholds of one group.
type GroupTerms struct {
	Threshold uint32 // number of members that it takes to unmask the group's sum
	HideAmong uint32 // least number of honest nodes in the sum
	Colluders uint32 // number of members that may help lying coordinators
}

// SharersFixed names the members that have shared their seeds. Only they may send updates.
type SharersFixed struct {
	Job     string
	Round   uint64
	Attempt uint32
	Shares  [32]byte // digest of the sealed shares
	Sharers []uint64 // a set for each group; empty if the group is left out
}

// GroupsConfirmed names the sums that may be unmasked. The round's charge follows.
type GroupsConfirmed struct {
	Job           string
	Round         uint64
	Attempt       uint32
	Confirmations [32]byte // digest of the survivors' signatures
	// for each group the set of members whose updates were accepted; empty if it did not confirm
	Survivors []uint64
}

// GroupsCounted names the groups that are in a round's sum. The round's close follows.
type GroupsCounted struct {
	Job     string
	Round   uint64
	Attempt uint32
	Groups  []uint32 // their numbers, ascending
	LeftOut []string // nodes of other groups whose updates were accepted, sorted
	// for each of Groups the sets whose evaluations are in the round's close; empty if none is
	Sets [][]uint64
}

// RoundVoid follows the abandonment of a masked training round that nodes may have unmasked. The
// model stays, and the job goes on with the next number.
type RoundVoid struct {
	Job     string
	Round   uint64
	Attempt uint32
	Skipped bool // it was not charged here: nodes unmasked it before a restore
}

// GroupName is the Node of an incident with ReasonGroupSum. No node has such a name.
func GroupName(number int) string { return fmt.Sprintf("group %d", number) }

// Members returns the names of each group's members, given the round's cohort. It passes over what
// Check refuses.
func (r *GroupsFixed) Members(cohort []string) [][]string {
	members := make([][]string, len(r.Groups))
	for i, g := range r.GroupOf[:min(len(r.GroupOf), len(cohort))] {
		if g > 0 && uint64(g) <= uint64(len(members)) {
			members[g-1] = append(members[g-1], cohort[i])
		}
	}
	return members
}

// Check checks the groups against the round's cohort and the thresholds of the job.
func (r *GroupsFixed) Check(cohort []string, job Masks) error {
	if len(r.GroupOf) != len(cohort) {
		return fmt.Errorf("groups for %d nodes, the cohort has %d", len(r.GroupOf), len(cohort))
	}
	if r.Unit < 1 || r.Unit > maxWeight || r.Unit&(r.Unit-1) != 0 {
		return fmt.Errorf("unit %d, want a power of two up to %d", r.Unit, maxWeight)
	}
	for i, g := range r.GroupOf {
		if uint64(g) > uint64(len(r.Groups)) {
			return fmt.Errorf("node %s is in group %d of %d", cohort[i], g, len(r.Groups))
		}
	}
	for i, members := range r.Members(cohort) {
		if err := r.Groups[i].check(len(members), job); err != nil {
			return fmt.Errorf("group %d: %w", i+1, err)
		}
	}
	return r.checkSets(cohort, job)
}

func (g GroupTerms) check(size int, job Masks) error {
	own := Masks{g.HideAmong, g.Colluders}
	if size < secagg.MinGroup || size > secagg.MaxGroup {
		return fmt.Errorf("%d members, want %d to %d", size, secagg.MinGroup, secagg.MaxGroup)
	}
	if !own.Meets(job) {
		return fmt.Errorf("%v, and the job has %v", own, job)
	}
	if err := own.Check(); err != nil {
		return err
	}
	minimum := secagg.Terms{HideAmong: int(g.HideAmong), Colluders: int(g.Colluders)}.Threshold(size)
	if int64(g.Threshold) < int64(minimum) || int64(g.Threshold) > int64(size) {
		return fmt.Errorf("threshold %d, want at least %d and at most its %d members",
			g.Threshold, minimum, size)
	}
	return nil
}

func (r *GroupsFixed) visit(v visitor) {
	visitAttempt(v, &r.Job, &r.Round, &r.Attempt)
	v.digest(&r.Keys)
	v.int(&r.Unit)
	list(v, &r.GroupOf, v.uint32)
	list(v, &r.Groups, func(g *GroupTerms) {
		v.uint32(&g.Threshold)
		v.uint32(&g.HideAmong)
		v.uint32(&g.Colluders)
	})
	if !v.more(r.InSets || r.Whole || len(r.Sets) > 0) {
		return
	}
	v.bool(&r.InSets)
	v.bool(&r.Whole)
	list(v, &r.Sets, func(sets *[]uint64) { list(v, sets, v.uint) })
	if !r.InSets {
		v.fail("sets in a round without any")
	}
}

func (r *SharersFixed) visit(v visitor) {
	visitAttempt(v, &r.Job, &r.Round, &r.Attempt)
	v.digest(&r.Shares)
	list(v, &r.Sharers, v.uint)
}

func (r *GroupsConfirmed) visit(v visitor) {
	visitAttempt(v, &r.Job, &r.Round, &r.Attempt)
	v.digest(&r.Confirmations)
	list(v, &r.Survivors, v.uint)
}

func (r *GroupsCounted) visit(v visitor) {
	visitAttempt(v, &r.Job, &r.Round, &r.Attempt)
	list(v, &r.Groups, v.uint32)
	list(v, &r.LeftOut, v.str)
	trailing(v, &r.Sets, func(sets *[]uint64) { list(v, sets, v.uint) })
}

func (r *RoundVoid) visit(v visitor) {
	visitAttempt(v, &r.Job, &r.Round, &r.Attempt)
	v.bool(&r.Skipped)
}

// Kind returns the kind of the record; so do the methods below.
func (*GroupsFixed) Kind() Kind     { return KindGroupsFixed }
func (*SharersFixed) Kind() Kind    { return KindSharersFixed }
func (*GroupsConfirmed) Kind() Kind { return KindGroupsConfirmed }
func (*GroupsCounted) Kind() Kind   { return KindGroupsCounted }
func (*RoundVoid) Kind() Kind       { return KindRoundVoid }
