package state

import (
	"fmt"
	"maps"
	"math/bits"
	"slices"

	"choir.example/fedavg"
	"choir.example/internal/job/jobspec"
	"choir.example/privacy/audit"
	choirv1 "choir.example/proto/choir/v1"
)

// MaxMasked is the maximum cohort size of a masked round. The limit exists because the list of the
// round's secure aggregation groups must fit in one Raft log entry.
const MaxMasked = 1 << 14

// maxCohort returns the maximum cohort size for a job.
func maxCohort(d jobspec.Declared) uint64 {
	if d.Masks.On {
		return MaxMasked
	}
	return fedavg.MaxUpdates
}

// newMasks returns the initial secure aggregation state for the round that c opens, or nil if the
// job is not masked.
func (j *Job) newMasks(c *choirv1.OpenRound) *Masks {
	d := j.Declared()
	if !d.Masks.On {
		return nil
	}
	repeats := d.Repeats(c.Kind, c.Key.Round) && !d.MayUnmaskAgain(c.Kind)
	return &Masks{Step: choirv1.Step_STEP_KEYS, Repeats: repeats, Time: c.TimeMs, Grouping: j.Grouping,
		Whole: j.Grouping > 0 && d.WholeGroups(c.Kind, c.Key.Round)}
}

// countingRules determines which of a round's accepted updates are included in its sum. Masked and
// unmasked rounds have different implementations. Each method validates one command and modifies
// the round, which must be a copy that editRound returned.
type countingRules interface {
	accept(Batch) error
	cut() error
	// charge handles the Charge command, which spends the round's privacy budget. After this
	// command, the coordinators may read the round's results. The method returns the nodes whose
	// updates will be revealed; these nodes must spend budget.
	charge(*choirv1.Charge) ([]string, error)
	close(*choirv1.CloseRound) error
}

func (t *transition) countingRules(j *Job, r *Round, spec *choirv1.JobSpec) countingRules {
	if r.Masks == nil {
		return plainRules{r, spec.MinimumCohort, j.Declared().Devices}
	}
	return maskedRules{t, j, r, spec}
}

// plainRules implements countingRules for unmasked rounds, which include every accepted update.
type plainRules struct {
	r       *Round
	minimum uint32
	devices bool // a batch of devices has no sum of its own
}

func (plainRules) accept(Batch) error { return nil }

func (p plainRules) cut() error {
	if p.r.Count < p.minimum {
		return fmt.Errorf("%w: the round has %d updates, but the minimum cohort is %d",
			ErrCohort, p.r.Count, p.minimum)
	}
	return nil
}

func (p plainRules) charge(c *choirv1.Charge) ([]string, error) {
	if len(c.Confirmations)+len(c.Confirmed) > 0 {
		return nil, fmt.Errorf("%w: confirmations are not allowed in an unmasked round", ErrFormat)
	}
	return slices.Sorted(maps.Keys(p.r.Accepted)), nil
}

func (p plainRules) close(c *choirv1.CloseRound) error {
	if len(c.Counted)+len(c.Sets) > 0 {
		return fmt.Errorf("%w: groups are not allowed in an unmasked round", ErrFormat)
	}
	if len(p.r.Batches) == 1 && !p.devices && p.r.Sum != p.r.Batches[0].Sum {
		return fmt.Errorf("%w: sum %v differs from the sum of the round's only batch", ErrFormat, p.r.Sum)
	}
	return nil
}

// maskedRules implements countingRules for masked rounds. An accepted update is included in the
// round's sum only if the node's group was unmasked.
type maskedRules struct {
	t    *transition
	j    *Job
	r    *Round
	spec *choirv1.JobSpec
}

// editMasked returns modifiable copies of a job and its open masked round, as editRound does. The
// round must be at step s of secure aggregation, and must have been opened in the given Raft term.
// Otherwise editMasked returns an error.
func (t *transition) editMasked(
	key *choirv1.RoundKey, term uint64, s choirv1.Step,
) (maskedRules, error) {
	j, r, err := t.editRound(key, PhaseOpen)
	switch {
	case err != nil:
		return maskedRules{}, err
	case r.Masks == nil:
		return maskedRules{}, fmt.Errorf("%w: groups are not allowed in an unmasked round", ErrFormat)
	case r.Term != term:
		return maskedRules{}, fmt.Errorf("the groups are from Raft term %d, but the round was planned "+
			"in term %d: %w", term, r.Term,
			ErrStale)
	}
	m := maskedRules{t, j, r, j.MustSpec()}
	return m, m.checkStep(s)
}

// checkStep returns an error if the round is not at step s.
func (m maskedRules) checkStep(s choirv1.Step) error {
	if now := m.r.Masks.Step; now != s {
		return fmt.Errorf("round %d attempt %d of job %s is at %v, not %v: %w",
			m.r.Number, m.r.Attempt, m.j.Name, now, s, ErrStale)
	}
	return nil
}

// advance moves the round to step s of secure aggregation. It returns an error if the number of
// remaining participants (`nodes`) is below the minimum cohort. `what` names these participants in
// the error message, for example "sharers".
func (m maskedRules) advance(s choirv1.Step, nodes uint32, what string) error {
	if nodes < m.spec.MinimumCohort {
		return fmt.Errorf("%w: there are %d %s, but the minimum cohort is %d",
			ErrCohort, nodes, what, m.spec.MinimumCohort)
	}
	m.r.Masks.Step = s
	return nil
}

// fixGroups ends the first step of a masked round, in which nodes announce their public keys. It
// assigns the nodes to secure aggregation groups. From then on, the round waits for a response from
// every group member, even if the members outnumber the round's original goal.
func (t *transition) fixGroups(c *choirv1.FixGroups) error {
	m, err := t.editMasked(c.Key, c.Term, choirv1.Step_STEP_KEYS)
	if err != nil {
		return err
	}
	r, own := m.r, m.r.Masks
	if own.Keys, err = digest("blob", c.Blob); err != nil {
		return err
	}
	record := &audit.GroupsFixed{Job: m.j.Name, Round: r.Number, Attempt: r.Attempt, Keys: own.Keys,
		Unit: c.Unit, GroupOf: c.GroupOf, InSets: own.Grouping > 0, Whole: own.Whole}
	for _, g := range c.Groups {
		record.Groups = append(record.Groups,
			audit.GroupTerms{Threshold: g.Threshold, HideAmong: g.HideAmong, Colluders: g.Colluders})
		if own.Apart() || len(g.Sets) > 0 {
			record.Sets = append(record.Sets, g.Sets)
		}
	}
	sets := m.j.setsByNode()
	if err := record.Check(r.Cohort, m.j.Stated().Masks); err != nil {
		return fmt.Errorf("%w: %w", ErrFormat, err)
	}
	for i, members := range record.Members(r.Cohort) {
		if k := slices.IndexFunc(members, func(n string) bool { return t.Member(n).Revoked }); k >= 0 {
			return fmt.Errorf("node %s of group %d was revoked: %w", members[k], i+1, ErrStale)
		}
		if m.groupsAreSets() && !sets.allow(members) {
			return fmt.Errorf("%w: group %d does not match the job's fixed sets of nodes", ErrFormat, i+1)
		}
		share := c.Groups[i].GetShare()
		if share != nil && (share.Ppm > 1e6 || !slices.Contains(members, share.Node)) {
			return fmt.Errorf("%w: invalid record of the node with the largest weight in group %d; the "+
				"node must be a member and have at most 100%% of the group's weight", ErrFormat, i+1)
		}
		g := record.Groups[i]
		own.Groups = append(own.Groups, Group{Members: members, Size: uint32(len(members)),
			Heaviest: share.GetNode(), SharePPM: share.GetPpm(),
			HeaviestAt: max(slices.Index(members, share.GetNode()), 0),
			Threshold:  g.Threshold, HideAmong: g.HideAmong, Colluders: g.Colluders,
			Sets: c.Groups[i].Sets})
		for _, set := range c.Groups[i].Sets {
			if !sets.allow(own.Groups[i].Names(set)) {
				return fmt.Errorf("%w: group %d does not match the job's fixed sets of nodes", ErrFormat, i+1)
			}
		}
	}
	own.Unit, r.Goal = c.Unit, own.Totals().Members
	t.record(record)
	return m.advance(choirv1.Step_STEP_SHARES, r.Goal, "nodes in groups")
}

// fixSharers ends the step of a masked round in which nodes distribute their secret shares. It
// records which members did so. From then on, the round waits for an update from each of these
// members.
func (t *transition) fixSharers(c *choirv1.FixSharers) error {
	m, err := t.editMasked(c.Key, c.Term, choirv1.Step_STEP_SHARES)
	if err != nil {
		return err
	}
	r, own := m.r, m.r.Masks
	if own.Shares, err = digest("blob", c.Blob); err != nil {
		return err
	}
	if len(c.Sharers) != len(own.Groups) {
		return fmt.Errorf("%w: sharers are listed for %d groups; expected %d",
			ErrFormat, len(c.Sharers), len(own.Groups))
	}
	sets, known := m.j.setsByNode(), len(m.j.Fixed)
	for i, set := range c.Sharers {
		g := &own.Groups[i]
		switch {
		case bits.Len64(set) > len(g.Members):
			return fmt.Errorf("%w: group %d has sharers that are not among its members", ErrFormat, i+1)
		case set != 0 && popcount(set) < g.Threshold:
			return fmt.Errorf("%w: group %d has %d sharers, but its threshold is %d",
				ErrCohort, i+1, popcount(set), g.Threshold)
		case m.groupsAreSets() && !sets.allow(g.Names(set)):
			return fmt.Errorf("%w: group %d is a fixed set, but some of its members are missing",
				ErrCohort, i+1)
		}
		g.Sharers, g.Sets = set, setsWithin(g.Sets, set)
		// Once this command is applied, the coordinators may be able to unmask the summed
		// evaluations of each fixed set in the group. So record these sets in the job now.
		for _, within := range g.Sets {
			m.j.addFixedSet(sets, g.Names(within))
		}
	}
	t.shareSets(m.j, m.j.Fixed[known:])
	r.Goal = own.Totals().Sharers
	t.record(&audit.SharersFixed{Job: m.j.Name, Round: r.Number, Attempt: r.Attempt,
		Shares: own.Shares, Sharers: c.Sharers})
	return m.advance(choirv1.Step_STEP_INPUT, r.Goal, "sharers")
}

// accept records that the updates in a batch were accepted, which makes their nodes survivors. A
// batch stores only the sum of its masked updates, so all its nodes must be in the same group.
func (m maskedRules) accept(b Batch) error {
	if err := m.checkStep(choirv1.Step_STEP_INPUT); err != nil {
		return err
	}
	first, _, _ := m.r.Masks.Place(b.Nodes[0])
	g := &m.r.Masks.Groups[first]
	for _, node := range b.Nodes {
		i, ok := slices.BinarySearch(g.Members, node)
		if !ok || g.Sharers>>i&1 == 0 {
			return fmt.Errorf("%w: node %s is not in the same group as the rest of its batch, or has not "+
				"distributed its secret shares",
				ErrFormat, node)
		}
		g.Survivors |= 1 << i
	}
	g.Viable = popcount(g.Survivors) >= g.Threshold &&
		(!m.groupsAreSets() || m.j.Whole(g.Names(g.Survivors)))
	return nil
}

func (m maskedRules) cut() error {
	if err := m.checkStep(choirv1.Step_STEP_INPUT); err != nil {
		return err
	}
	return m.advance(choirv1.Step_STEP_CONFIRM, m.r.Masks.Totals().Viable,
		"updates in groups that can be unmasked")
}

func (m maskedRules) charge(c *choirv1.Charge) (nodes []string, err error) {
	own := m.r.Masks
	if own.Confirmations, err = digest("confirmations", c.Confirmations); err != nil {
		return nil, err
	}
	if !isBitmap(c.Confirmed, len(own.Groups)) {
		return nil, fmt.Errorf("%w: the bitmap of confirmed groups is not valid for %d groups",
			ErrFormat, len(own.Groups))
	}
	record := &audit.GroupsConfirmed{Job: m.j.Name, Round: m.r.Number, Attempt: m.r.Attempt,
		Confirmations: own.Confirmations, Survivors: make([]uint64, len(own.Groups))}
	sets, known := m.j.setsByNode(), len(m.j.Fixed)
	for i := range own.Groups {
		g := &own.Groups[i]
		if g.Confirmed = bit(c.Confirmed, i); !g.Confirmed {
			continue
		}
		if !g.Viable {
			return nil, fmt.Errorf("%w: group %d cannot be unmasked: it has too few accepted updates, or "+
				"is a fixed set with missing members",
				ErrCohort, i+1)
		}
		survivors := g.Names(g.Survivors)
		nodes, record.Survivors[i] = append(nodes, survivors...), g.Survivors
		if m.groupsAreSets() {
			m.j.addFixedSet(sets, survivors)
		}
	}
	m.t.shareSets(m.j, m.j.Fixed[known:])
	m.t.record(record)
	return nodes, m.advance(choirv1.Step_STEP_UNMASK, uint32(len(nodes)),
		"updates in confirmed groups")
}

// close records which groups are included in the round's sum. It subtracts the updates of all other
// groups from the round's Count and Weight.
func (m maskedRules) close(c *choirv1.CloseRound) error {
	r, own := m.r, m.r.Masks
	if !isBitmap(c.Counted, len(own.Groups)) {
		return fmt.Errorf("%w: the bitmap of counted groups is not valid for %d groups",
			ErrFormat, len(own.Groups))
	}
	record := &audit.GroupsCounted{Job: m.j.Name, Round: r.Number, Attempt: r.Attempt}
	for i := range own.Groups {
		g := &own.Groups[i]
		switch g.Counted = bit(c.Counted, i); {
		case !g.Counted:
			record.LeftOut = append(record.LeftOut, g.Names(g.Survivors)...)
		case !g.Confirmed || g.Failed:
			return fmt.Errorf("%w: group %d was not confirmed, or its sum failed the integrity check",
				ErrFormat, i+1)
		default:
			record.Groups = append(record.Groups, uint32(i+1))
		}
	}
	if err := m.countSets(c, record); err != nil {
		return err
	}
	slices.Sort(record.LeftOut)
	for _, node := range record.LeftOut {
		r.Count, r.Weight = r.Count-1, r.Weight-r.Accepted[node].Weight
	}
	m.j.Voids, m.j.Unevaluated = 0, r.Kind == choirv1.RoundKind_ROUND_KIND_TRAIN
	m.t.record(record)
	return m.advance(own.Step, r.Count, "updates in counted groups")
}

// failGroup records, at most once, that the sum of a node's group failed the integrity check. The
// sum does not reveal which member caused the failure, so the incident names the group.
func (t *transition) failGroup(j *Job, r *Round, node string) error {
	i, _, _ := r.Masks.Place(node)
	switch g := &r.Masks.Groups[i]; {
	case g.Failed:
	case !g.Confirmed || r.Phase != PhaseCharged:
		return fmt.Errorf("cannot record a failed sum for group %d of round %d, because the group is "+
			"not being unmasked: %w", i+1, r.Number, ErrStale)
	default:
		g.Failed = true
		t.record(&audit.Incident{Job: j.Name, Round: r.Number, Attempt: r.Attempt,
			Node: audit.GroupName(i + 1), Reason: audit.ReasonGroupSum})
	}
	return nil
}
