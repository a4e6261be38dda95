package recount

import (
	"errors"
	"fmt"
	"math/bits"
	"slices"

	"choir.example/fedavg"
	"choir.example/internal/encoding/seeds"
	"choir.example/internal/job/jobspec"
	"choir.example/internal/job/updatecodec"
	"choir.example/internal/secagg"
	"choir.example/internal/tiles"
	"choir.example/privacy/audit"
	choirv1 "choir.example/proto/choir/v1"
)

// maskedAttempt holds the audit records of a masked attempt.
type maskedAttempt struct {
	opened *audit.RoundOpened
	// `run` is the audit record that planned the job's latest run before this attempt. It is the
	// zero value if there is no such record.
	run       audit.RunPlanned
	updated   int // number of changes to the job's spec before this attempt
	steps     []int32
	fixed     *audit.GroupsFixed // the round's groups; nil if the round is not masked
	sharers   *audit.SharersFixed
	confirmed *audit.GroupsConfirmed
	summed    *audit.GroupsCounted
	charges   int
	before    *maskedAttempt // the job's previous closed round; may be nil
}

// maskedSum returns the sum that a masked round should have produced; see expectedSum. That sum
// depends on the aggregation weight that each group member announced, even if the member later
// dropped out.
//
// Members announce their weights when the groups are formed, either in this round or during the
// previous one. The audit log does not record which. maskedSum first assumes that the groups were
// formed in this round. If the result differs from the recorded sum, it tries again with the
// previous round's weights for the members that dropped out.
func (k *Collector) maskedSum(
	a attemptKey, r *attemptRecords, held []Held,
) (*fedavg.Sum, int, error) {
	sum, leftOut, err := k.expectedSum(a, &r.maskedAttempt, held, nil)
	b := r.before
	if err == nil && sum.Digest() == r.closed.Sum || b == nil || b.fixed == nil || b.check() != nil {
		return sum, leftOut, err
	}
	_, announced, _ := k.updates(attemptKey{a.job, b.opened.Round, b.opened.Attempt}, b,
		// Ignore errors here. They are reported when the previous round itself is recounted.
		slices.Concat(b.fixed.Members(b.opened.Cohort)...), nil)
	for _, h := range held {
		delete(announced, h.Receipt.Node)
	}
	if ahead, n, failed := k.expectedSum(a, &r.maskedAttempt, held, announced); failed == nil {
		return ahead, n, nil
	}
	return sum, leftOut, err
}

// expectedSum returns the correct sum for a closed masked round. It encodes the survivors' updates
// as the nodes did, but without masks, and adds them up. It skips groups that the audit log does
// not list as part of the sum. leftOut is the number of receipts from the skipped groups.
//
// `ahead` is normally nil. To assume that the groups were formed during the previous round, pass
// the members' updates from that round. The members' aggregation weights are then taken from those
// updates.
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
				head, _, _ := updatecodec.ReadHeader(h.Payload) // Collector.sum has checked it
				total.AddSalt(head.Salt)
			}
		}
		if confirmed := r.confirmed.Survivors[g]; uint64(survivors) != confirmed {
			return nil, 0, fmt.Errorf("group %d confirmed the survivors %b, but the members with receipts "+
				"are %b (one bit per member)",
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

// addSets adds the evaluations from each fixed set of nodes in a group to the group's sum. A set is
// included only if all of its members are survivors and sent evaluations.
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
		return fmt.Errorf("the round's audit records are inconsistent; expected each of them to "+
			"describe the same %d groups", n)
	}
	if r.charges > 1 {
		return fmt.Errorf("the round was charged to the privacy budget %d times; expected at most once",
			r.charges)
	}
	return nil
}

// updates returns the encoding settings of a masked round, and the unmasked update of each group
// member.
func (k *Collector) updates(
	a attemptKey, r *maskedAttempt, members []string, ahead map[string]*updatecodec.PendingUpdate,
) (round updatecodec.Round, updates map[string]*updatecodec.PendingUpdate, err error) {
	if len(k.jobs[a.job]) <= r.updated {
		return round, nil, errors.New(
			"the round is masked, so it can be recounted only by a Collector; register the job with " +
				"Collector.Job, and each job update with Collector.Update")
	}
	spec := k.jobs[a.job][r.updated]
	job, err := jobspec.Parse(spec, nil)
	if err != nil {
		return round, nil, err
	}
	job = jobWithReview(job.Since(r.run.Began).WithSteps(r.steps), r.opened, k.plain[a])
	job = job.InTiles(k.planOf(a))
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
			// If nodes send counts, such as tree histograms, an update does not store the weight
			// that the node announced. Derive that weight from the update's number of rows.
			// Basket counts lack that number, and their sum does not depend on the weight.
			if job.Declared.Family.UsesLog && round.Tally != nil {
				own = round.SetPublicWeight(&p.Update, r.fixed.Unit, r.fixed.Unit < fedavg.MaxWeight)
			} else if round.Tally != nil {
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
	// Check the unit of the aggregation weights that the audit log records for the round. The unit
	// should be the largest weight that a node announced, rounded up to a power of two.
	//
	// The check is skipped if the updates do not reveal the announced weights. That happens if
	// nodes send counts, such as tree histograms, that may cover only some of their rows.
	known := round.Tally == nil || maxWeight < fedavg.MaxWeight && r.run.Train == audit.Window{}
	if unit := int64(1) << bits.Len64(maxWeight-1); r.fixed.Unit != unit && known {
		return round, nil, fmt.Errorf("the round's recorded weight unit is %d; expected %d for the "+
			"nodes' weights",
			r.fixed.Unit, unit)
	}
	return round, updates, nil
}

// TilePlan returns the tiles of a masked attempt, or nil if it has none.
func (k *Collector) TilePlan(job string, round uint64, attempt uint32) *tiles.Plan {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.planOf(attemptKey{job, round, attempt})
}

// planOf implements TilePlan. The log holds only the digest of the plan, but each unmasked update
// has all of it.
func (k *Collector) planOf(a attemptKey) *tiles.Plan {
	for _, payload := range k.plain[a] {
		if p, err := fedavg.DecodePayload(payload); err == nil && p.Tiles != nil {
			plan, _ := tiles.PlanOfHeld(p.Tiles) // without a plan, the updates fail their check
			return plan
		}
	}
	return nil
}

// jobWithReview returns the job with its Review field filled in. That field describes the extra
// statistics that nodes report in an evaluation round. The audit log does not record which models
// these statistics cover, so jobWithReview infers this from the length of the round's updates.
func jobWithReview(job jobspec.Job, r *audit.RoundOpened, payloads map[string][]byte) jobspec.Job {
	if len(r.Candidates) == 0 || job.Schema == nil {
		return job
	}
	for _, payload := range payloads {
		if p, err := fedavg.DecodePayload(payload); err == nil && len(p.Scalars) > 0 {
			return job.ForScalars(p.Scalars, len(r.Candidates))
		}
	}
	return job
}

// evaluates reports whether a group's members send their evaluation metrics. They do so only if the
// sum will include enough members with validation rows to hide each one, no matter which members
// drop out. secagg.Group.Evaluates applies the same rule.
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
