package recount

import (
	"errors"
	"fmt"
	"math/bits"
	"slices"

	"choir.example/fedavg"
	"choir.example/internal/encoding/seeds"
	"choir.example/internal/eval/review"
	"choir.example/internal/job/jobspec"
	"choir.example/internal/job/updatecodec"
	"choir.example/privacy/audit"
	"choir.example/privacy/secagg"
	choirv1 "choir.example/proto/choir/v1"
)

// maskedAttempt holds the audit records of a masked attempt.
type maskedAttempt struct {
	opened    *audit.RoundOpened
	run       audit.RunPlanned // zero if the job has no planned run
	updated   int              // number of job updates before this attempt
	steps     []int32
	fixed     *audit.GroupsFixed // nil in an unmasked round
	sharers   *audit.SharersFixed
	confirmed *audit.GroupsConfirmed
	summed    *audit.GroupsCounted
	charges   int
	before    *maskedAttempt // the job's previous closed round; may be nil
}

// maskedSum calls expectedSum, allowing for groups that were formed either in this round or in
// advance during the previous round. The audit log does not record which. If the groups were formed
// in advance, a member that dropped out announced the weight of its update from the previous round.
func (k *Collector) maskedSum(
	a attemptKey, r *attemptRecords, held []Held,
) (*fedavg.Sum, int, error) {
	sum, leftOut, err := k.expectedSum(a, &r.maskedAttempt, held, nil)
	b := r.before
	if err == nil && sum.Digest() == r.closed.Sum || b == nil || b.fixed == nil || b.check() != nil {
		return sum, leftOut, err
	}
	_, announced, _ := k.updates(attemptKey{a.job, b.opened.Round, b.opened.Attempt}, b,
		// any error is reported when the previous round is recounted
		slices.Concat(b.fixed.Members(b.opened.Cohort)...), nil)
	for _, h := range held {
		delete(announced, h.Receipt.Node)
	}
	if ahead, n, failed := k.expectedSum(a, &r.maskedAttempt, held, announced); failed == nil {
		return ahead, n, nil
	}
	return sum, leftOut, err
}

// expectedSum returns the correct sum for a closed masked round: the sum over the survivors of the
// counted groups, in the same encoding but without masks. leftOut is the number of receipts in
// other groups. ahead holds earlier updates from which some members' announced weights are taken;
// it may be nil.
func (k *Collector) expectedSum(
	a attemptKey, r *maskedAttempt, held []Held, ahead map[string]*updatecodec.PendingUpdate,
) (_ *fedavg.Sum, leftOut int, _ error) {
	if err := r.check(); err != nil {
		return nil, 0, err
	}
	members := r.fixed.Members(r.opened.Cohort)
	round, updates, err := k.updates(a, r, slices.Concat(members...), ahead)
	if err != nil {
		return nil, 0, err
	}
	total, leftOut := fedavg.NewSum(round.Shape), len(held)
	for _, number := range r.summed.Groups {
		g := int(number) - 1
		var survivors secagg.Set
		for _, h := range held {
			if i := slices.Index(members[g], h.Receipt.Node); i >= 0 {
				survivors = survivors.With(i)
			}
		}
		if confirmed := r.confirmed.Survivors[g]; uint64(survivors) != confirmed {
			return nil, 0, fmt.Errorf("group %d confirmed the survivors %b, but receipts are held by %b",
				number, confirmed, survivors)
		}
		var summed []*updatecodec.PendingUpdate
		var weights []uint64
		for _, name := range members[g] {
			weights = append(weights, updates[name].Weight())
		}
		for i := range survivors.All() {
			summed = append(summed, updates[members[g][i]])
		}
		sum, err := round.ForGroup(weights, int(r.fixed.Groups[g].Threshold)).Unmasked(
			uint64(r.fixed.Unit), r.evaluates(g, members[g], updates), summed...)
		if err == nil && round.SeparateEvaluations {
			err = r.addSets(round, sum, g, survivors, members[g], updates)
		}
		if err == nil {
			err = total.Merge(sum)
		}
		if err != nil {
			return nil, 0, fmt.Errorf("group %d: %w", number, err)
		}
		leftOut -= len(summed)
	}
	if leftOut != len(r.summed.LeftOut) {
		return nil, 0, fmt.Errorf("%d updates are recorded as excluded, but %d receipts belong to "+
			"groups that were not counted", len(r.summed.LeftOut), leftOut)
	}
	return total, leftOut, nil
}

// addSets adds the evaluations of a group's complete fixed sets to the group's sum.
func (r *maskedAttempt) addSets(
	round updatecodec.Round, sum *fedavg.Sum, group int, survivors secagg.Set, members []string,
	updates map[string]*updatecodec.PendingUpdate,
) error {
	for _, set := range r.fixed.Sets[group] {
		var whole []*updatecodec.PendingUpdate
		for i := range (secagg.Set(set) & survivors).All() {
			if u := updates[members[i]]; u.HasSecondInput() {
				whole = append(whole, u)
			}
		}
		if len(whole) < secagg.Set(set).Len() {
			continue
		}
		if err := round.AddSet(sum, whole...); err != nil {
			return err
		}
	}
	return nil
}

// check returns an error if the records do not describe a closed masked round.
func (r *maskedAttempt) check() error {
	if r.opened == nil || r.sharers == nil || r.confirmed == nil || r.summed == nil {
		return errors.New("an audit record of the round's groups is missing")
	}
	n := len(r.fixed.Groups)
	unknown := func(number uint32) bool { return number < 1 || uint64(number) > uint64(n) }
	if len(r.sharers.Sharers) != n || len(r.confirmed.Survivors) != n ||
		slices.ContainsFunc(r.summed.Groups, unknown) {
		return fmt.Errorf("the round's audit records do not all describe %d groups", n)
	}
	if r.charges > 1 {
		return fmt.Errorf("the round was charged %d times", r.charges)
	}
	return nil
}

// updates returns a round's encoding, and the updates that the group members held before masking.
func (k *Collector) updates(
	a attemptKey, r *maskedAttempt, members []string, ahead map[string]*updatecodec.PendingUpdate,
) (round updatecodec.Round, updates map[string]*updatecodec.PendingUpdate, err error) {
	if len(k.jobs[a.job]) <= r.updated {
		return round, nil, errors.New(
			"the round is masked, so recounting it requires a Collector to which the job and its updates " +
				"were given")
	}
	spec := k.jobs[a.job][r.updated]
	job, err := jobspec.Parse(spec, nil)
	if err != nil {
		return round, nil, err
	}
	job = jobWithReview(job.Since(r.run.Began).WithSteps(r.steps), r.opened, k.plain[a])
	round = job.Round(choirv1.RoundKind(r.opened.RoundKind), a.round, len(r.opened.Candidates))
	round.SeparateEvaluations = r.fixed.InSets && !r.fixed.Whole
	seed, maxWeight := seeds.Derive("choir/round/v1", spec.Seed, a.job, a.round), uint64(1)
	updates = map[string]*updatecodec.PendingUpdate{}
	for _, name := range members {
		if updates[name] = ahead[name]; updates[name] != nil {
			maxWeight = max(maxWeight, updates[name].Weight())
			continue
		}
		p, err := fedavg.DecodePayload(k.plain[a][name])
		if err == nil {
			own := round
			if round.Tally != nil { // only tallies need this; other updates already have their public weight
				own = round.SetCoarseWeight(&p.Update)
			}
			updates[name], err = own.NewPending(&p.Update, seeds.Derive("choir/node/v1", seed, name,
				a.round))
		}
		if err != nil {
			return round, nil, fmt.Errorf("unmasked update of node %s: %w", name, err)
		}
		maxWeight = max(maxWeight, updates[name].Weight())
	}
	// If a tally does not cover all of a node's rows, the node's announced weight cannot be derived
	// from it.
	known := round.Tally == nil || maxWeight < fedavg.MaxWeight && r.run.Train == audit.Window{}
	if unit := int64(1) << bits.Len64(maxWeight-1); r.fixed.Unit != unit && known {
		return round, nil, fmt.Errorf("the round's weight unit is %d, but the weights require %d",
			r.fixed.Unit, unit)
	}
	return round, updates, nil
}

// jobWithReview returns the job with its review layout set to match a round's updates. The audit
// log does not record which models were reviewed, but each possible layout has a distinct length.
func jobWithReview(job jobspec.Job, r *audit.RoundOpened, payloads map[string][]byte) jobspec.Job {
	if len(r.Candidates) == 0 || job.Schema == nil {
		return job
	}
	for _, payload := range payloads {
		if p, err := fedavg.DecodePayload(payload); err == nil && len(p.Scalars) > 0 {
			job.Review = review.LayoutOf(job.Schema,
				len(p.Scalars)-job.Distances(len(r.Candidates)).Len())
		}
	}
	return job
}

// evaluates reports whether a group sends evaluations. It does so only if every threshold-sized
// subset of its sharers contains enough nodes with validation rows.
func (r *maskedAttempt) evaluates(
	group int, members []string, updates map[string]*updatecodec.PendingUpdate,
) bool {
	terms := r.fixed.Groups[group]
	guaranteed := int64(terms.Threshold)
	for i, name := range members {
		if secagg.Set(r.sharers.Sharers[group]).Has(i) && !updates[name].Evaluated() {
			guaranteed--
		}
	}
	return guaranteed >= int64(terms.HideAmong)+int64(terms.Colluders)
}
