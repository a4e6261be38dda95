package audit

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"reflect"
	"slices"

	"choir.example/privacy/dp"
)

// Kinds of records for job updates.
const (
	KindJobUpdated Kind = iota + 72
	KindUpdateSettled
)

// JobUpdated records new terms for a recurring job, which take effect at its next run. It replaces
// any earlier change that has not yet taken effect.
//
// Normally, the job keeps running under its current terms in the meantime. The exception is a
// change that forbids something that the current terms allow (see JobTerms.NarrowedBy). Once an
// officer has approved such a change, it cannot be replaced or withdrawn, and no round may open
// until it takes effect.
type JobUpdated struct{ Terms JobTerms }

// Kind returns KindJobUpdated.
func (*JobUpdated) Kind() Kind { return KindJobUpdated }

func (r *JobUpdated) visit(v visitor) { r.Terms.visit(v) }

// UpdateSettled records that a pending change of a job's terms (see JobUpdated) took effect, or
// that an operator withdrew it. A change that takes effect resets the state of the job's strategy.
// The job then waits for its next run.
type UpdateSettled struct {
	Job       string
	Withdrawn bool
	Spec      [32]byte // digest of the job specification that applies after this record
	// EndsApproval is true if the job loses its approval. This happens if the new terms allow more
	// than the previous terms did, and no officer has approved the new terms.
	EndsApproval bool
}

// Kind returns KindUpdateSettled.
func (*UpdateSettled) Kind() Kind { return KindUpdateSettled }

func (r *UpdateSettled) visit(v visitor) {
	v.str(&r.Job)
	v.bool(&r.Withdrawn)
	v.digest(&r.Spec)
	v.bool(&r.EndsApproval)
}

// CheckUpdate returns an error if a job's current terms (r) may never be changed to the new terms
// (next), even with an officer's approval. The coordinators' replicated state machine (state.Apply)
// depends on CheckUpdate, so these rules must never change.
func (r *JobTerms) CheckUpdate(next *JobTerms) error {
	const newJob = "; submit a new job with a different name"
	was, now := &r.Scope, &next.Scope
	switch {
	case now.EveryMS == 0:
		return errors.New("the setting \"every\" is missing; to end the job, run choir job stop")
	case was.IsZero(): // jobs from before protocol version 3 have no scope to compare
	case was.EveryMS == 0:
		return errors.New("the job runs only once, so it cannot be updated" + newJob)
	case now.Model != was.Model:
		return fmt.Errorf("the model cannot change from %s to %s%s", was.Model, now.Model, newJob)
	case now.Table != was.Table:
		return fmt.Errorf("the table cannot change from %s to %s%s", was.Table, now.Table, newJob)
	case now.Devices != was.Devices:
		return errors.New("the population cannot change" + newJob)
	case now.Label != was.Label:
		return fmt.Errorf("the label cannot change from %s to %s%s", was.Label, now.Label, newJob)
	}
	switch {
	case r.Protects() && !r.samePlan(next):
		return errors.New("a private job cannot change the settings \"privacy\", \"window\", \"every\" " +
			"or \"rounds\", because its noise is calibrated to them; keep these settings, or submit a new " +
			"job with a different name")
	case !r.Protects() && next.Protects():
		return errors.New("differential privacy cannot be added, because the job's models were trained " +
			"without it" + newJob)
	case !next.Masks.Meets(r.Masks):
		return fmt.Errorf("the job has %v; changing to %v would give weaker protection; keep the "+
			"current settings%s", r.Masks, next.Masks,
			newJob)
	case next.MinimumCohort < r.MinimumCohort:
		return fmt.Errorf("minimum_cohort %d would give weaker protection than %d; keep the "+
			"current value%s",
			next.MinimumCohort, r.MinimumCohort, newJob)
	}
	return nil
}

// samePlan reports whether two sets of terms have the same noise, privacy costs and schedule.
func (r *JobTerms) samePlan(o *JobTerms) bool {
	return r.Privacy == o.Privacy && r.Scope.EveryMS == o.Scope.EveryMS &&
		r.Scope.EveryRounds == o.Scope.EveryRounds && slices.Equal(r.Budget, o.Budget) &&
		slices.Equal(r.EntryPrice, o.EntryPrice) && slices.Equal(r.RoundPrice, o.RoundPrice)
}

// Covers reports whether an officer's approval of the current terms (r) also applies to the new
// terms (next). It does if the only changes are fewer columns, less training or more protection.
// The new terms must have passed CheckUpdate.
//
// These rules must never change, because the coordinators' replicated state machine (state.Apply)
// depends on them.
func (r *JobTerms) Covers(next *JobTerms) bool {
	was, now := &r.Scope, &next.Scope
	known := map[string]bool{}
	for _, name := range was.Columns {
		known[name] = true
	}
	reads := now.MoreColumns == 0 &&
		!slices.ContainsFunc(now.Columns, func(name string) bool { return !known[name] }) &&
		!slices.ContainsFunc(now.Encoders,
			func(e Encoder) bool { return !slices.Contains(was.Encoders, e) })
	shares := !slices.ContainsFunc(now.Shareable,
		func(name string) bool { return !slices.Contains(was.Shareable, name) })
	nodes := reflect.DeepEqual(asRecorded(was.Where), asRecorded(now.Where)) &&
		(was.Goal == 0 || now.Goal > 0 && now.Goal <= was.Goal)
	often := now.EveryMS >= was.EveryMS && now.EveryRounds <= was.EveryRounds
	sums := r.Masks == Masks{} || next.FixedGroups == r.FixedGroups && next.Repeats == r.Repeats &&
		(was.Differences || !now.Differences)
	return !was.IsZero() && reads && shares && nodes && often && sums && next.Purpose == r.Purpose &&
		now.Trainer == was.Trainer && now.Code == was.Code && (r.MayRenew() || !next.MayRenew())
}

// NarrowedBy reports whether the new terms (next) forbid something that the current terms (r)
// allow. The coordinators' replicated state machine (state.Apply) depends on NarrowedBy, so these
// rules must never change. Other trainer code needs an approval, but is not a restriction.
func (r *JobTerms) NarrowedBy(next *JobTerms) bool {
	was := *r
	was.Scope.Code = next.Scope.Code
	return next.CheckUpdate(&was) != nil || !next.Covers(&was)
}

// asRecorded returns a copy of the conditions in which an empty list is nil, as it is in a decoded
// record. This lets reflect.DeepEqual compare decoded and newly built terms.
func asRecorded(where []Condition) []Condition { return append([]Condition(nil), where...) }

// pendingUpdate is a change of a job's terms that has not taken effect yet.
type pendingUpdate struct {
	terms *JobTerms
	// exceedsApproval is true if the officer's approval of the job does not extend to the new
	// terms.
	exceedsApproval bool
	// binds is true if no round may open until the new job terms take effect. That is the case if
	// an officer has approved the new terms in the latest decision, and the new terms forbid
	// something that the current terms allow.
	binds bool
}

func (h *history) update(r *JobUpdated) error {
	j := h.jobs[r.Terms.Job]
	if j == nil || j.terms == nil {
		return fmt.Errorf("%v: job %q does not exist or has no terms", r.Kind(), r.Terms.Job)
	}
	if err := cmp.Or(j.terms.CheckUpdate(&r.Terms), r.Terms.checkPrices(),
		r.Terms.checkBacktest()); err != nil {
		return fmt.Errorf("update of job %s: %w", r.Terms.Job, err)
	}
	if j.update != nil && j.update.binds {
		return fmt.Errorf("an approved update that narrows the terms of job %s was replaced, which is "+
			"not allowed", r.Terms.Job)
	}
	j.update = &pendingUpdate{terms: &r.Terms, exceedsApproval: !j.terms.Covers(&r.Terms)}
	return nil
}

// termsNamed returns the digest of the job terms that an officer's decision must refer to. If the
// decision approves a pending change of the terms, this is the digest of the new terms. Otherwise
// it is the digest of the current terms.
func (j *jobHistory) termsNamed(d *Decision) [32]byte {
	if j.approvesUpdate(d) {
		return d.Terms
	}
	return j.terms.Digest()
}

func (j *jobHistory) approvesUpdate(d *Decision) bool {
	return j.update != nil && d.Action == DecideApprove && d.Terms == j.update.terms.Digest()
}

// applyDecision records whether an officer's decision approves the pending change of the job's
// terms. Each decision overrides the previous one.
func (j *jobHistory) applyDecision(d *Decision) {
	if u := j.update; u != nil {
		u.exceedsApproval = !j.approvesUpdate(d) && !j.terms.Covers(u.terms)
		u.binds = j.approvesUpdate(d) && j.terms.NarrowedBy(u.terms)
	}
}

func (h *history) settleUpdate(r *UpdateSettled) error {
	j := h.jobs[r.Job]
	if j == nil || j.update == nil {
		return fmt.Errorf("%v: job %q has no pending update", r.Kind(), r.Job)
	}
	u := j.update
	j.update = nil
	if r.Withdrawn {
		if u.binds {
			return fmt.Errorf("an approved update that narrows the terms of job %s was withdrawn, which "+
				"is not allowed", r.Job)
		}
		if r.Spec != j.spec || r.EndsApproval {
			return fmt.Errorf("a withdrawn update changed the specification or approval of job %s", r.Job)
		}
		return nil
	}
	if _, err := h.idleJob(r.Job); err != nil {
		return fmt.Errorf("%v: %w", r.Kind(), err)
	}
	if j.paused || j.stopping || j.unmasked {
		return fmt.Errorf("the update of job %s took effect while the job was paused, was stopping, or "+
			"had an unfinished round that may have been unmasked", r.Job)
	}
	if r.EndsApproval != u.exceedsApproval {
		return fmt.Errorf("the record for the update of job %s incorrectly states whether the existing "+
			"approval covers the update",
			r.Job)
	}
	if j.backtesting && !u.terms.Scope.Backtest {
		return fmt.Errorf("job %s goes on with its backtest, but its new terms have none", r.Job)
	}
	j.terms, j.spec, j.approved = u.terms, r.Spec, j.approved && !u.exceedsApproval
	j.waiting, j.strategy, j.steps = true, [32]byte{}, nil
	return nil
}

// update applies a private job's new terms to the ledger. If the terms allow the job to repeat its
// statistics round, it records this permission in Account.Renews.
func (l *Ledger) update(r *JobUpdated) {
	if a := l.Accounts[r.Terms.Job]; a != nil && r.Terms.Scope.Renews {
		a.Renews = true
	}
}

// settle updates the privacy ledger when new terms of a private job take effect. After such a
// change, nodes draw fresh noise even if they repeat a round. The job's next attempt therefore
// spends privacy budget, even if it is a retry of an earlier round.
func (l *Ledger) settle(r *UpdateSettled, inPlace bool) {
	a := l.Accounts[r.Job]
	if a == nil || r.Withdrawn {
		return
	}
	nodes := slices.Sorted(maps.Keys(a.Days))
	l.edit(r.Job, nodes, inPlace, func(_ *Account, s nodeAccount, _ *dp.Account) nodeAccount {
		s.days.Last = 0
		return s
	})
}
