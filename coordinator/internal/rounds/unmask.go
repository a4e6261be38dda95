package rounds

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"runtime"
	"slices"
	"sync"
	"time"

	"choir.example/coordinator/internal/attempt"
	"choir.example/fedavg"
	"choir.example/internal/job/updatecodec"
	"choir.example/internal/secagg"
	"choir.example/internal/state"
	"choir.example/privacy/audit"
	choirv1 "choir.example/proto/choir/v1"

	"golang.org/x/sync/errgroup"
)

const (
	// wrongShareGrace is how long the leader waits for one more node's secret shares after an
	// invalid share has prevented it from unmasking a group. This is long enough for a node with a
	// 64 kbit/s connection.
	wrongShareGrace = 10 * time.Second
	// readRetry is how often the leader tries again to unmask a group whose blobs could not be
	// read.
	readRetry = 5 * time.Second
)

// unmasking tracks the leader's progress in unmasking each group of a masked round. At this stage,
// the round's cost has already been deducted from the nodes' budgets.
type unmasking struct {
	maskedAggregation
	round *state.Round
	// localSums holds the sums of update batches that this coordinator still has in memory, keyed
	// by batch ID. A sum is removed once it is used.
	localSums map[state.Digest]PartialSum

	mu sync.Mutex // guards localSums and the fields below while groups are unmasked
	// This slice is indexed by group. Each entry says how many of the group's members must have
	// sent their secret shares before the leader next tries to unmask the group. The entry is 0 if
	// the group is already unmasked or has failed permanently.
	needs []int
	all   roundUpdates
	// needsMore is true if a group cannot be unmasked until one more member sends its secret
	// shares, because an earlier share was invalid.
	needsMore bool
	cause     error // the most recent error from unmasking a group

	// `withheld` lists the nodes whose update was accepted but contained no evaluation for their
	// fixed set.
	withheld []string
}

// unmask collects secret shares from the nodes whose updates were accepted, and uses them to unmask
// each group. It returns the sum over all groups that could be unmasked.
//
// If these groups contain fewer updates than the minimum cohort, the round is void and produces no
// model. Some jobs cannot continue after a void round. For such a job, unmask keeps waiting for
// more shares instead.
func (m maskedAggregation) unmask(ctx context.Context, r *state.Round) (*roundUpdates, error) {
	if err := m.transferLeadership(ctx, r); err != nil {
		return nil, err
	}
	u := &unmasking{maskedAggregation: m, round: r, needs: m.requiredReplies(r),
		localSums: m.takeLocalSums(ctx, attempt.Of(m.key()))}
	u.all.counted = make([]bool, len(u.needs))
	for limit := time.Duration(0); limit == 0 || u.needsMore; limit = wrongShareGrace {
		if _, err := m.gatherGroups(ctx, r, u.needs, limit); err != nil {
			return nil, err
		}
		if err := u.tryGroups(ctx); err != nil {
			return nil, err
		}
	}
	if j := m.Replica.State().Jobs[m.job]; j != nil && !j.Outlasts(r) {
		if err := u.wait(ctx); err != nil {
			return nil, err
		}
	}
	if err := m.probe(ctx); err != nil {
		return nil, err
	}
	if counted, _ := u.count(); counted < int(m.spec.MinimumCohort) {
		have := fmt.Sprintf("%d of %d updates unmasked", counted, r.Count)
		if u.cause != nil {
			have += fmt.Sprintf(" (%v)", u.cause)
		} else if m.declared.Devices {
			return nil, m.tooFewDevices(ctx, have)
		}
		return nil, m.tooFewError(ctx, have+brokenClause(m.Replica.State().Jobs[m.job])+m.missingClause())
	}
	if r.Masks.Apart() && m.declared.Differences {
		u.explainEstimate()
	} else if r.Masks.Apart() {
		u.explainSets()
	}
	// Groups are unmasked in parallel and finish in any order, so sort their evaluations by group.
	slices.SortStableFunc(u.all.sets,
		func(a, b *choirv1.SetEvaluation) int { return cmp.Compare(a.Group, b.Group) })
	return &u.all, nil
}

// wait unmasks further groups as their members' secret shares arrive. It returns once the unmasked
// groups contain at least a minimum cohort of updates, or once that has become impossible. It also
// returns if the job ends or is being stopped.
func (u *unmasking) wait(ctx context.Context) error {
	again := time.NewTicker(readRetry)
	defer again.Stop()
	for {
		changed, mail := u.Replica.Changed(), u.mailbox.notifier.Changed()
		if err := u.tryGroups(ctx); err != nil {
			return err
		}
		counted, open := u.count()
		j, minCohort := u.Replica.State().Jobs[u.job], int(u.spec.MinimumCohort)
		if counted >= minCohort || counted+open < minCohort || j.Ended() || j.Stopping {
			return nil
		}
		u.reports.recordMissing(u.job, u.missing())
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-changed:
		case <-mail:
		case <-again.C:
		}
	}
}

// count returns the number of updates that have been unmasked, and the number that may yet be
// unmasked.
func (u *unmasking) count() (counted, open int) {
	for i, g := range u.round.Masks.Groups {
		switch n := secagg.Set(g.Survivors).Len(); {
		case u.all.counted[i]:
			counted += n
		case u.needs[i] > 0:
			open += n
		}
	}
	return counted, open
}

// missing lists the nodes whose secret shares the leader is still waiting for. It considers only
// nodes with an accepted update, in groups that are still masked.
func (u *unmasking) missing() (nodes []string) {
	for i, g := range u.round.Masks.Groups {
		if u.needs[i] > 0 {
			answered := u.mailbox.of(u.job, u.round, i).Senders()
			nodes = append(nodes, g.Names(g.Survivors&^uint64(answered))...)
		}
	}
	return nodes
}

// tryGroups unmasks every group for which enough members have sent their secret shares. It
// processes the groups in parallel.
func (u *unmasking) tryGroups(ctx context.Context) error {
	u.needsMore = false
	work, ctx := errgroup.WithContext(ctx)
	work.SetLimit(runtime.GOMAXPROCS(0))
	// Each group needs its own model-sized buffers while it is unmasked. For a large model, save
	// memory by unmasking one group at a time.
	if u.Memory.isLarge(u.job) {
		work.SetLimit(1)
	}
	for group, need := range slices.Clone(u.needs) {
		if answers := u.mailbox.of(u.job, u.round, group); need > 0 && answers.Senders().Len() >= need {
			work.Go(func() error { return u.tryGroup(ctx, group, answers) })
		}
	}
	return work.Wait()
}

// tryGroup unmasks a group and adds it to the sum, or records why that failed.
func (u *unmasking) tryGroup(ctx context.Context, group int, answers secagg.Messages) error {
	sum, sets, faults, failure := u.unmaskGroup(ctx, group, answers)
	if ctx.Err() != nil {
		return ctx.Err()
	}
	bad, few := errors.Is(failure, secagg.ErrBadSum), errors.Is(failure, secagg.ErrTooFew)
	if err := u.blame(ctx, group, faults, bad); err != nil {
		return err
	}
	u.mu.Lock()
	defer u.mu.Unlock()
	if failure == nil {
		failure = u.adaptSteps(group, sum)
	}
	if failure == nil {
		u.noteSets(group, sum, sets)
	}
	switch {
	case errors.Is(failure, secagg.ErrWrapped):
		return overflowError(group)
	case failure == nil && u.all.sum == nil:
		u.all.sum, u.all.counted[group], u.needs[group] = sum, true, 0
	case failure == nil:
		u.all.counted[group], u.needs[group] = true, 0
		return u.all.sum.Merge(sum)
	case few && uint64(answers.Senders()) != u.round.Masks.Groups[group].Survivors:
		u.needs[group], u.needsMore = answers.Senders().Len()+1, true
	// The group could not be unmasked. Give up on it only if its sum is invalid or it has too few
	// valid shares. Other errors, such as an unreadable blob, may be temporary.
	default:
		u.cause = fmt.Errorf("group %d: %w", group+1, failure)
		if bad || few {
			u.needs[group] = 0
		}
		u.Config.Log.Warn("cannot unmask a group",
			"job", u.job, "round", u.round.Number, "error", u.cause)
	}
	return nil
}

// unmaskGroup adds up a group's batches of updates and removes the masks.
//
// Some rounds sum evaluations separately for each fixed set of nodes. In such a round, a set's
// evaluations are included only if all its members contributed. The second return value holds one
// sum for each included set.
func (u *unmasking) unmaskGroup(
	ctx context.Context, group int, answers secagg.Messages,
) (*fedavg.Sum, []updatecodec.SetSum, []secagg.Fault, error) {
	adder, err := u.setup.maskedAdder(ctx, u.round)
	if err != nil {
		return nil, nil, nil, err
	}
	shares, err := u.setup.sharesOf(ctx, u.round, group)
	if err != nil {
		return nil, nil, nil, err
	}
	batches := slices.DeleteFunc(slices.Clone(u.round.Batches),
		func(b state.Batch) bool { return adder.Group(b.Nodes[0]) != group })
	own := map[state.Digest]PartialSum{}
	u.mu.Lock()
	for _, b := range batches {
		if p, ok := u.localSums[b.ID]; ok {
			own[b.ID] = p
			delete(u.localSums, b.ID)
		}
	}
	u.mu.Unlock()
	sum, err := u.addBatches(ctx, u.Replica.State(), u.round, adder, batches, own, nil)
	if err != nil {
		return nil, nil, nil, err
	}
	total, faults, err := adder.Unmask(ctx, group, sum, shares, answers)
	if err != nil || !u.round.Masks.Apart() {
		return total, nil, faults, err
	}
	sets := adder.Evaluations(ctx, group, sum)
	updatecodec.ReplaceEvaluations(total, sets)
	g := &u.round.Masks.Groups[group]
	u.mu.Lock()
	defer u.mu.Unlock()
	u.withheld = append(u.withheld, g.Names(g.Survivors&uint64(adder.Withheld(group, sum)))...)
	return total, sets, faults, nil
}

// blame records an incident for each group member that sent invalid secret shares. If `bad` is
// true, it also records that the group's sum is invalid.
func (u *unmasking) blame(ctx context.Context, group int, faults []secagg.Fault, bad bool) error {
	members := u.round.Masks.Groups[group].Members
	var incidents []*choirv1.RecordIncident
	for _, f := range faults {
		reason := audit.ReasonWrongShare
		if f.Kind == secagg.WrongDealer {
			reason = audit.ReasonWrongDealer
		}
		if audit.Graver(reason, u.current().Incidents[members[f.Member]]) {
			incidents = append(incidents,
				&choirv1.RecordIncident{Node: members[f.Member], Reason: reason})
		}
	}
	if bad {
		incidents = append(incidents,
			&choirv1.RecordIncident{Node: members[0], Reason: audit.ReasonGroupSum})
	}
	for _, c := range incidents {
		c.Key = u.key()
		if err := u.ProposeAsLeader(ctx,
			&choirv1.Command{Body: &choirv1.Command_RecordIncident{RecordIncident: c}}); err != nil {
			return err
		}
	}
	return nil
}
