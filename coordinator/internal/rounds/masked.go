package rounds

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"choir.example/coordinator/internal/attempt"
	"choir.example/coordinator/internal/presence"
	"choir.example/internal/secagg"
	"choir.example/internal/state"
	choirv1 "choir.example/proto/choir/v1"
)

// maskedAggregation sums updates with secure aggregation (package internal/secagg), which reveals
// only the sum of each group. During each protocol step, the leader collects the nodes' messages in
// memory (see mailbox). It then ends the step by committing a Raft command.
type maskedAggregation struct {
	leaderAttempt
	setup *maskedSetup
}

// collect runs the first three steps of secure aggregation, in which the nodes send their keys,
// their secret shares and their masked updates.
func (m maskedAggregation) collect(ctx context.Context) error {
	m.findOmittedSets(ctx)
	steps := []func(context.Context, *state.Round) error{
		stepKeys: m.fixGroups, stepShares: m.fixSharers, stepInput: m.awaitInput}
	for step := stepKeys; step <= stepInput; step++ {
		if r := m.current(); r.Phase == state.PhaseOpen && r.Masks.Step == step {
			if err := steps[step](ctx, r); err != nil {
				return err
			}
		}
	}
	return nil
}

// combine runs the last two steps of secure aggregation. The nodes first confirm whose updates were
// accepted, and then send the secret shares that unmask the sum.
func (m maskedAggregation) combine(ctx context.Context) (*roundUpdates, error) {
	if r := m.current(); r.Phase == state.PhaseCut {
		m.Replica.AnnounceCommit()
		if err := m.confirm(ctx, r); err != nil {
			return nil, err
		}
	}
	all, err := m.unmask(ctx, m.current())
	if err != nil || !m.declared.UsesRowsOnce(m.initial.Kind) {
		return all, err
	}
	s := m.Replica.State()
	m.restExhausted(s.Jobs[m.job], m.current(), m.presence.Declined(ctx, s, attempt.Of(m.key())))
	return all, m.addEarlier(ctx, all)
}

// commit commits the Raft command that ends a step of a masked round. It notifies the other
// coordinators immediately, because they cannot reply to their waiting nodes until they have seen
// the commit.
func (m maskedAggregation) commit(ctx context.Context, cmd *choirv1.Command) error {
	err := m.ProposeAsLeader(ctx, cmd)
	if err == nil {
		m.Replica.AnnounceCommit()
	}
	return err
}

// gatherStep waits for the nodes' responses to the round's current step.
func (m maskedAggregation) gatherStep(
	ctx context.Context, r *state.Round, q stepRequest,
) (gatherResult, error) {
	q.step, q.fresh = r.Masks.Step, r.Term == m.Replica.Term()
	q.answered = accepted
	if q.step != stepInput {
		q.answered = func(_ *state.Round, node string) bool {
			_, ok := m.mailbox.get(m.job, r, node)
			return ok
		}
	}
	switch {
	// The nodes already sent their secret shares during the previous round. This step only waits
	// for the other coordinators to relay them to the leader. Use a short timeout, and do not
	// record response times.
	case r.Adopted() && q.step == stepShares:
		q.fresh, q.timeout = false, wrongShareGrace+time.Duration(len(q.nodes))*presence.NodeLoad
	case r.Adopted() && q.step == stepInput:
		q.adopted = true
	}
	m.reports.begin(m.Replica.State(), m.key(), q.step, m.Replica.Term(), m.Config.Now())
	return m.gather(ctx, m.job, r, q)
}

// fixGroups runs the first step of a masked round. It collects the nodes' public keys and divides
// these nodes into groups. It stops waiting for keys once the groups have enough members to reach
// the round's goal. It then commits the groups.
func (m maskedAggregation) fixGroups(ctx context.Context, r *state.Round) error {
	minCohort, enough := m.required(), false
	end, err := m.gatherStep(ctx, r, stepRequest{nodes: r.Cohort,
		evaluate: func(_ *state.Round, silent, pending []string) ([]string, bool) {
			m.reports.recordMissing(m.job, pending)
			if len(pending) == 0 {
				m.reports.recordMissing(m.job, silent)
			}
			refuses := m.presence.Declines.DeclinedFunc(m.Replica.State(), attempt.Of(m.key()), nil)
			nodes := m.announcedKeys(r, refuses)
			if len(nodes) < minCohort || enough && len(nodes) < int(r.Goal) {
				// Too few nodes have sent their keys, so the wait must continue. Do not form groups
				// yet, because that is expensive.
				return pending, enough
			}
			k := m.formGroups(m.setup.work, nodes)
			enough = countMembers(k.roster) >= minCohort
			if countMembers(k.roster) >= int(r.Goal) && m.evaluates(r, k, nodes) {
				pending = nil
			}
			return pending, enough
		}})
	if err == nil {
		err = m.checkUnused(ctx)
	}
	if err != nil {
		return err
	}
	k := m.formGroups(m.setup.work, m.announcedKeys(r, end.lost))
	m.reports.recordLeftOut(m.job, k.leftOut)
	if n := countMembers(k.roster); n < minCohort {
		return m.tooFewBeforeCharge(ctx, fmt.Sprintf("%d of %d nodes placed in masking groups%s%s",
			n, r.Goal,
			end.within,
			firstLeftOut(k.leftOut)))
	}
	id, err := m.storeUncached(ctx, k.encode())
	if err != nil {
		return err
	}
	c := groupsOf(r, k)
	addShares(c, m.Replica.State(), m.job, k)
	c.Key, c.Term, c.Blob = m.key(), r.Term, id[:]
	return m.commit(ctx, &choirv1.Command{Body: &choirv1.Command_FixGroups{FixGroups: c}})
}

// announcedKeys returns the public keys that the round's nodes have sent to the leader so far. It
// skips a node if lost(node) is true.
func (m maskedAggregation) announcedKeys(
	r *state.Round, lost func(string) bool,
) (nodes []*secagg.Announcement) {
	for _, node := range r.Cohort {
		if l, ok := m.mailbox.get(m.job, r, node); ok && !lost(node) {
			nodes = append(nodes, l.keys)
		}
	}
	return nodes
}

// fixedSets returns the job's fixed sets if the round requires complete sets, and nil otherwise.
func (m maskedAggregation) fixedSets() [][]string {
	return m.Replica.State().Jobs[m.job].WholeIn(m.initial.Kind, m.initial.Number)
}

func countMembers(roster *secagg.Roster) (n int) {
	for _, g := range roster.Groups {
		n += len(g.Members)
	}
	return n
}

func firstLeftOut(nodes []secagg.LeftOut) string {
	if len(nodes) == 0 {
		return ""
	}
	return fmt.Sprintf(" (%d excluded; %s: %s)", len(nodes), nodes[0].Name, nodes[0].Reason)
}

// groupsOf returns the Raft command that records the masking groups in k.
func groupsOf(r *state.Round, k fixedKeys) *choirv1.FixGroups {
	c := &choirv1.FixGroups{Unit: int64(k.roster.Unit), GroupOf: make([]uint32, len(r.Cohort))}
	for number, g := range k.roster.Groups {
		c.Groups = append(c.Groups, &choirv1.GroupTerms{Threshold: uint32(g.Threshold()),
			HideAmong: uint32(g.HideAmong), Colluders: uint32(g.Colluders)})
		for _, member := range g.Members {
			i, _ := slices.BinarySearch(r.Cohort, member.Name)
			c.GroupOf[i] = uint32(number + 1)
		}
	}
	for i, sets := range k.sets {
		for _, set := range sets {
			c.Groups[i].Sets = append(c.Groups[i].Sets, uint64(set))
		}
	}
	return c
}

// fixSharers runs the second step of a masked round. It waits for the group members' encrypted
// secret shares. It then commits the shares of each group in which enough members have sent them.
func (m maskedAggregation) fixSharers(ctx context.Context, r *state.Round) error {
	end, err := m.gatherGroups(ctx, r, m.requiredReplies(r), 0)
	if err != nil {
		return err
	}
	shares, n := m.completeGroups(r, end.lost)
	if n < m.required() {
		return m.tooFewBeforeCharge(ctx, fmt.Sprintf(
			"secret shares from %d of %d nodes in groups with enough shares%s", n,
			r.Masks.Totals().Members, end.within))
	}
	id, err := m.storeUncached(ctx, secagg.EncodeMessages(shares))
	if err != nil {
		return err
	}
	c := &choirv1.FixSharers{Key: m.key(), Term: r.Term, Blob: id[:]}
	for _, g := range shares {
		c.Sharers = append(c.Sharers, uint64(g.Senders()))
	}
	keys, err := m.setup.fixedKeys(ctx, r)
	if err != nil {
		return err
	}
	err = m.commit(ctx, &choirv1.Command{Body: &choirv1.Command_FixSharers{FixSharers: c}})
	if f := m.Config.Shared; f != nil && err == nil {
		f(m.job, r, keys.roster, shares)
	}
	return err
}

// completeGroups returns each group's messages for the current step, and the total number of these
// messages. A group's entry is nil if too few of its members have responded. A node's message is
// ignored if lost(node) is true.
func (m maskedAggregation) completeGroups(
	r *state.Round, lost func(string) bool,
) (groups []secagg.Messages, n int) {
	groups = make([]secagg.Messages, len(r.Masks.Groups))
	for group, need := range m.requiredReplies(r) {
		all := m.mailbox.of(m.job, r, group)
		for i, node := range r.Masks.Groups[group].Members {
			if lost(node) {
				all[i] = nil
			}
		}
		if have := all.Senders().Len(); need > 0 && have >= need {
			groups[group], n = all, n+have
		}
	}
	return groups, n
}

// awaitInput waits for the sharers' masked updates.
func (m maskedAggregation) awaitInput(ctx context.Context, r *state.Round) error {
	m.explainZeros(ctx, r)
	stopPreparing := m.prepareForDistantNodes(ctx, r)
	end, err := m.gatherGroups(ctx, r, m.requiredReplies(r), 0)
	stopPreparing()
	if err != nil {
		return err
	}
	if t := m.current().Masks.Totals(); int(t.Viable) < m.required() {
		return m.tooFewBeforeCharge(ctx, fmt.Sprintf(
			"%d of %d updates%s, %d of them in groups with enough updates to be unmasked",
			t.Survivors, t.Sharers, end.within, t.Viable))
	}
	return nil
}

// confirm waits until enough survivors in each group have signed the list of survivors, and then
// charges the privacy budget for those groups.
func (m maskedAggregation) confirm(ctx context.Context, r *state.Round) error {
	if !m.CanDecrypt(m.Replica.State(), r) {
		return abandonf("the leader joined after the round started and cannot decrypt the " +
			"round's updates")
	}
	end, err := m.gatherGroups(ctx, r, m.requiredReplies(r), 0)
	if err == nil {
		err = m.checkUnused(ctx)
	}
	if err != nil {
		return err
	}
	// Use the signatures of all nodes. A signature remains valid even if its node has since gone
	// offline.
	signed, _ := m.completeGroups(r, func(string) bool { return false })
	confirmed, n := make([]bool, len(signed)), 0
	for group, messages := range signed {
		if confirmed[group] = messages != nil; confirmed[group] {
			n += secagg.Set(r.Masks.Groups[group].Survivors).Len()
		}
	}
	if n < int(m.spec.MinimumCohort) {
		return m.tooFewBeforeCharge(ctx, fmt.Sprintf(
			"%d of %d updates in groups that confirmed their survivors%s",
			n, r.Count,
			end.within))
	}
	id, err := m.storeUncached(ctx, secagg.EncodeMessages(signed))
	if err == nil {
		err = m.charge(ctx, &choirv1.Charge{Confirmations: id[:], Confirmed: state.Bitmap(confirmed)})
	}
	if err == nil {
		m.Replica.AnnounceCommit()
	}
	return err
}

// expectedMembers returns the members of a group that are expected to respond in a step.
func expectedMembers(g *state.Group, step choirv1.Step) []string {
	switch {
	case step == stepShares:
		return g.Members
	case step == stepInput:
		return g.Names(g.Sharers)
	case step == stepConfirm && g.Viable, step == stepUnmask && g.Confirmed && !g.Failed:
		return g.Names(g.Survivors)
	}
	return nil
}

// requiredReplies returns the number of responses that each group needs in the round's current
// step, or 0 for a group that has dropped out. A group that is a fixed set needs shares and updates
// from all its members.
func (m maskedAggregation) requiredReplies(r *state.Round) []int {
	fixed := map[string]bool{}
	for _, names := range m.fixedSets() {
		fixed[names[0]] = true
	}
	needs := make([]int, len(r.Masks.Groups))
	for i := range needs {
		g := &r.Masks.Groups[i]
		switch {
		case len(expectedMembers(g, r.Masks.Step)) == 0:
		case r.Masks.Step <= stepInput && fixed[g.Members[0]]:
			needs[i] = len(g.Members)
		default:
			needs[i] = int(g.Threshold)
		}
	}
	return needs
}

// gatherGroups waits until each group i has sent needs[i] responses. It gives up on a group that
// can no longer reach that number. In the steps up to and including the upload of updates, it also
// waits for a group's other members, because their updates can still be added to the sum.
func (m maskedAggregation) gatherGroups(
	ctx context.Context, r *state.Round, needs []int, limit time.Duration,
) (gatherResult, error) {
	q, asked := stepRequest{timeout: limit}, make([][]string, len(needs))
	for i, need := range needs {
		if need > 0 {
			asked[i] = expectedMembers(&r.Masks.Groups[i], r.Masks.Step)
			q.nodes = append(q.nodes, asked[i]...)
		}
	}
	parties := m.parties()
	q.evaluate = func(_ *state.Round, silent, pending []string) (awaited []string, enough bool) {
		// Collect the nodes that delay the round, so that the job's status can list them. `missing`
		// holds the unresponsive members of groups that can still succeed. `lost` holds the members
		// that have dropped out of groups that can no longer succeed.
		var missing, lost []string
		enough = r.Masks.Step > stepInput || len(q.nodes)-len(silent) >= parties
		isSilent, isPending, viable := setOf(silent), setOf(pending), 0
		for i, names := range asked {
			_, quiet := partition(slices.Clone(names), func(node string) bool { return isSilent[node] })
			gone, coming := partition(slices.Clone(quiet), func(node string) bool { return isPending[node] })
			have := len(names) - len(quiet)
			if have+len(coming) < needs[i] {
				lost = append(lost, gone...)
				continue
			}
			viable += len(names)
			if have < needs[i] || r.Masks.Step <= stepInput {
				missing, awaited = append(missing, quiet...), append(awaited, coming...)
				enough = enough && have >= needs[i]
			}
		}
		if r.Masks.Step < stepUnmask && viable < int(m.spec.MinimumCohort) {
			missing, awaited, enough = nil, nil, false
		}
		m.reports.recordMissing(m.job, append(missing, lost...))
		return awaited, enough
	}
	return m.gatherStep(ctx, r, q)
}

func setOf(names []string) map[string]bool {
	set := make(map[string]bool, len(names))
	for _, name := range names {
		set[name] = true
	}
	return set
}

// tooFewBeforeCharge returns the error that abandons a masked attempt because too few nodes
// responded. Use it only before the attempt has spent any privacy budget.
//
// Some rounds need every member of the job's fixed sets. In such a round, the error makes the job
// wait for the missing members, and the attempt does not count towards the max_attempts limit.
func (m maskedAggregation) tooFewBeforeCharge(ctx context.Context, have string) error {
	if m.declared.Devices {
		return m.tooFewDevices(ctx, have)
	}
	if m.parties() > 0 {
		return m.tooFewParties(ctx, have+m.missingClause())
	}
	err := m.tooFewError(ctx, have+m.missingClause())
	if len(m.fixedSets()) > 0 {
		return &uncountedError{abandonError: err, waits: true}
	}
	return err
}

// missingClause returns a message suffix that names the nodes that did not respond in the last
// step.
func (m maskedAggregation) missingClause() string {
	nodes := m.MaskingReport(m.job).GetMissing()
	if len(nodes) == 0 {
		return ""
	}
	return " (missing: " + firstNames(nodes) + ")"
}

// firstNames formats the first eight node names as a list, followed by the number of remaining
// nodes.
func firstNames(nodes []string) string {
	const limit = 8
	if len(nodes) > limit {
		return fmt.Sprintf("%s and %d more", strings.Join(nodes[:limit], ", "), len(nodes)-limit)
	}
	return strings.Join(nodes, ", ")
}

// checkUnused checks whether an invited node reports that it has already helped to unmask this
// round; see state.Job.MaySkip. checkUnused then returns an error that makes the job skip the
// round. Repeating the round without that node would be unsafe, because the difference between the
// two sums would reveal the node's update.
func (m maskedAggregation) checkUnused(ctx context.Context) error {
	s := m.Replica.State()
	j := s.Jobs[m.job]
	if j == nil || !j.MaySkip(m.initial) || m.declared.MayUnmaskAgain(m.initial.Kind) {
		return nil
	}
	used := m.presence.Unmasked(ctx, s, attempt.Of(m.key()))
	used = slices.DeleteFunc(used, func(node string) bool { return !m.initial.Invites(node) })
	if len(used) == 0 {
		return nil
	}
	slices.Sort(used)
	why := "it was already unmasked before the backup was restored"
	if j.Past == 0 || m.initial.Attempt > j.Past+1 {
		why = "nodes have already helped to unmask it"
	}
	return &uncountedError{skip: true, abandonError: abandonf(
		"the round cannot be repeated, because %s (reported by %s)", why,
		firstNames(slices.Compact(used)))}
}
