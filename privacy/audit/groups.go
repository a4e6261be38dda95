package audit

import (
	"fmt"

	"choir.example/internal/secagg"
)

// A masked round writes four more records to the log than an unmasked round does. The complete
// order is:
//
//	RoundOpened, GroupsFixed, SharersFixed, BatchAccepted (one or more), RoundCut,
//	GroupsConfirmed, Charged, GroupsCounted, RoundClosed
//
// The extra records identify nodes by their position in the cohort or in a group, which takes about
// one byte per node. A set of members is a bit mask in which bit i is the group's i-th member in
// order of name.

// GroupsFixed records how the nodes of a masked round were divided into groups. Only nodes that
// have sent their public keys for the round are in a group. The updates of each group are summed
// separately.
type GroupsFixed struct {
	Job     string
	Round   uint64
	Attempt uint32
	Keys    [32]byte // digest of the members' signed keys
	// Unit is an upper bound on the weight of any node's update in this round. It is a power of
	// two.
	Unit    int64
	GroupOf []uint32 // group number (from 1) of each node in the cohort; 0 means no group
	Groups  []GroupTerms

	// `InSets` is true if the round sums evaluations and statistics only over the job's fixed sets
	// of nodes. There are then two cases:
	//
	//   - If `Whole` is true, each group is exactly one fixed set.
	//   - Otherwise, each group contains smaller fixed sets for evaluations. The `Sets` field lists
	//     their members as bit masks.
	InSets, Whole bool
	Sets          [][]uint64
}

// GroupTerms holds the secure aggregation thresholds of one group.
type GroupTerms struct {
	Threshold uint32 // number of members needed to unmask the group's sum
	HideAmong uint32 // minimum number of honest nodes in the sum
	Colluders uint32 // number of members that may collude with malicious coordinators
}

// SharersFixed records which group members have distributed the secret shares of their mask seeds.
// Only these members may send updates.
type SharersFixed struct {
	Job     string
	Round   uint64
	Attempt uint32
	Shares  [32]byte // digest of the members' encrypted secret shares
	// Sharers has one bit mask per group, which selects the members that distributed their shares.
	// The mask is 0 if the group is excluded from the round.
	Sharers []uint64
}

// GroupsConfirmed records the groups whose members have signed the list of the group's survivors.
// Only the sums of these groups may be unmasked. The round's Charged record comes next in the log.
type GroupsConfirmed struct {
	Job           string
	Round         uint64
	Attempt       uint32
	Confirmations [32]byte // digest of the survivors' signatures
	// Survivors has one bit mask per group, which selects the members whose updates were accepted.
	// The mask is 0 if the group did not confirm its list of survivors.
	Survivors []uint64
}

// GroupsCounted records which groups are included in a round's sum. The RoundClosed record follows
// it.
type GroupsCounted struct {
	Job     string
	Round   uint64
	Attempt uint32
	Groups  []uint32 // group numbers, in ascending order
	// LeftOut lists, in sorted order, the nodes whose updates were accepted but are missing from
	// the sum because their group was excluded.
	LeftOut []string
	// `Sets` lists, for each group in `Groups`, the fixed sets of nodes whose evaluations are
	// included in the RoundClosed record. It is empty if no evaluations are included.
	Sets [][]uint64
}

// RoundVoid records that an abandoned masked round will not be attempted again, because its sum may
// already have been unmasked. It follows the RoundAbandoned record. The model is unchanged, and the
// job continues with the next round number.
type RoundVoid struct {
	Job     string
	Round   uint64
	Attempt uint32
	// Skipped is true if nodes had already helped to unmask the round's sum, although the round has
	// no `Charged` record. Either a restore from backup lost that record, or nodes sent their
	// unmask replies along with their updates in an earlier attempt.
	Skipped bool
}

// GroupName returns a name such as "group 2". When a group's sum fails verification, the incident
// has this name in its Node field. No node can have such a name.
func GroupName(number int) string { return fmt.Sprintf("group %d", number) }

// Members returns the names of each group's members, given the round's cohort. It skips nodes with
// an invalid group number; Check rejects such records.
func (r *GroupsFixed) Members(cohort []string) [][]string {
	members := make([][]string, len(r.Groups))
	for i, g := range r.GroupOf[:min(len(r.GroupOf), len(cohort))] {
		if g > 0 && uint64(g) <= uint64(len(members)) {
			members[g-1] = append(members[g-1], cohort[i])
		}
	}
	return members
}

// Check validates the groups against the round's cohort and the job's secure aggregation
// thresholds.
func (r *GroupsFixed) Check(cohort []string, job Masks) error {
	if len(r.GroupOf) != len(cohort) {
		return fmt.Errorf("groups are assigned to %d nodes, but the cohort has %d",
			len(r.GroupOf), len(cohort))
	}
	if r.Unit < 1 || r.Unit > maxWeight || r.Unit&(r.Unit-1) != 0 {
		return fmt.Errorf("the weight unit is %d; expected a power of two up to %d", r.Unit, maxWeight)
	}
	for i, g := range r.GroupOf {
		if uint64(g) > uint64(len(r.Groups)) {
			return fmt.Errorf("node %s is in group %d, but there are only %d groups",
				cohort[i], g, len(r.Groups))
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
		return fmt.Errorf("the group has %d members; expected %d to %d",
			size, secagg.MinGroup, secagg.MaxGroup)
	}
	if !own.Meets(job) {
		return fmt.Errorf("the group has %v, but the job requires %v", own, job)
	}
	if err := own.Check(); err != nil {
		return err
	}
	minimum := secagg.Terms{HideAmong: int(g.HideAmong), Colluders: int(g.Colluders)}.Threshold(size)
	if int64(g.Threshold) < int64(minimum) || int64(g.Threshold) > int64(size) {
		return fmt.Errorf("the threshold is %d; expected between %d and the group size, %d",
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
		v.fail("fixed sets are listed for a round that does not use them")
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

// Kind returns the kind of the record, as do the Kind methods below.
func (*GroupsFixed) Kind() Kind     { return kindGroupsFixed }
func (*SharersFixed) Kind() Kind    { return kindSharersFixed }
func (*GroupsConfirmed) Kind() Kind { return kindGroupsConfirmed }
func (*GroupsCounted) Kind() Kind   { return kindGroupsCounted }
func (*RoundVoid) Kind() Kind       { return kindRoundVoid }
