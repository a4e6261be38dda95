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

// Kinds of records about updates of jobs.
const (
	KindJobUpdated Kind = iota + 72
	KindUpdateSettled
)

// JobUpdated has the terms that a recurring job is to have from its next run. It replaces a pending
// update. An approval of these terms covers the job's present ones, too, unless the update narrows
// them. While such an update is approved, no round opens, and it is neither replaced nor withdrawn.
type JobUpdated struct{ Terms JobTerms }

// Kind returns the kind of the record.
func (*JobUpdated) Kind() Kind { return KindJobUpdated }

func (r *JobUpdated) visit(v visitor) { r.Terms.visit(v) }

// UpdateSettled ends the wait of an update: it takes effect, or an operator has withdrawn it.
// A job whose update takes effect rests, and its strategy starts without state.
type UpdateSettled struct {
	Job       string
	Withdrawn bool
	Spec      [32]byte // from now on
	// it goes beyond the job's terms, and no officer has approved it
	EndsApproval bool
}

// Kind returns the kind of the record.
func (*UpdateSettled) Kind() Kind { return KindUpdateSettled }

func (r *UpdateSettled) visit(v visitor) {
	v.str(&r.Job)
	v.bool(&r.Withdrawn)
	v.digest(&r.Spec)
	v.bool(&r.EndsApproval)
}

// CheckUpdate refuses terms that no update may give a job with these terms, approved or not.
// Apply refuses by it, so its rules must never change.
func (r *JobTerms) CheckUpdate(next *JobTerms) error {
	const newJob = "; submit a job of another name"
	was, now := &r.Scope, &next.Scope
	switch {
	case now.EveryMS == 0:
		return errors.New("every is missing; to end the job, use choir job stop")
	case was.IsZero(): // of a job from before protocol 3
	case was.EveryMS == 0:
		return errors.New("the job runs only once" + newJob)
	case now.Model != was.Model:
		return fmt.Errorf("its model is %s and not %s%s", was.Model, now.Model, newJob)
	case now.Table != was.Table:
		return fmt.Errorf("its table is %s and not %s%s", was.Table, now.Table, newJob)
	case now.Label != was.Label:
		return fmt.Errorf("its label is %s and not %s%s", was.Label, now.Label, newJob)
	}
	switch {
	case r.Protects() && !r.samePlan(next):
		return errors.New("the noise of a private job is planned for its privacy, window, every " +
			"and rounds, so they never change; keep them, or submit a job of another name")
	case !r.Protects() && next.Protects():
		return errors.New("its models have learnt without differential privacy" + newJob)
	case !next.Masks.Meets(r.Masks):
		return fmt.Errorf("it has %v, and %v would protect less; keep them%s", r.Masks, next.Masks,
			newJob)
	case next.MinimumCohort < r.MinimumCohort:
		return fmt.Errorf("minimum_cohort %d would protect less than %d; keep it%s",
			next.MinimumCohort, r.MinimumCohort, newJob)
	}
	return nil
}

// samePlan reports whether two terms have the same noise, prices and calendar.
func (r *JobTerms) samePlan(o *JobTerms) bool {
	return r.Privacy == o.Privacy && r.Scope.EveryMS == o.Scope.EveryMS &&
		r.Scope.EveryRounds == o.Scope.EveryRounds && slices.Equal(r.Budget, o.Budget) &&
		slices.Equal(r.EntryPrice, o.EntryPrice) && slices.Equal(r.RoundPrice, o.RoundPrice)
}

// Covers reports whether an approval of these terms holds for those of an update, which must have
// passed CheckUpdate. The update may read fewer columns, train less, and protect more. Apply
// decides by it, so its rules must never change.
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
	nodes := reflect.DeepEqual(asRecorded(was.Where), asRecorded(now.Where)) &&
		(was.Goal == 0 || now.Goal > 0 && now.Goal <= was.Goal)
	often := now.EveryMS >= was.EveryMS && now.EveryRounds <= was.EveryRounds
	sums := r.Masks == Masks{} || next.FixedGroups == r.FixedGroups && next.Repeats == r.Repeats
	return !was.IsZero() && reads && nodes && often && sums && next.Purpose == r.Purpose &&
		now.Trainer == was.Trainer && (r.MayRenew() || !next.MayRenew())
}

// NarrowedBy reports whether these terms allow something that those of an update do not. Apply
// refuses by it, so its rules must never change.
func (r *JobTerms) NarrowedBy(next *JobTerms) bool {
	return next.CheckUpdate(r) != nil || !next.Covers(r)
}

// asRecorded makes an empty list nil.
func asRecorded(where []Condition) []Condition { return append([]Condition(nil), where...) }

// pendingUpdate is an update that has not taken effect.
type pendingUpdate struct {
	terms           *JobTerms
	exceedsApproval bool // the job's approval does not hold for it
	binds           bool // the latest decision approves it, and it narrows the job's terms
}

func (h *history) update(r *JobUpdated) error {
	j := h.jobs[r.Terms.Job]
	if j == nil || j.terms == nil {
		return fmt.Errorf("%v: there is no job %q with terms", r.Kind(), r.Terms.Job)
	}
	if err := cmp.Or(j.terms.CheckUpdate(&r.Terms), r.Terms.checkPrices()); err != nil {
		return fmt.Errorf("update of job %s: %w", r.Terms.Job, err)
	}
	if j.update != nil && j.update.binds {
		return fmt.Errorf("an approved update that narrows the terms of job %s was replaced", r.Terms.Job)
	}
	j.update = &pendingUpdate{terms: &r.Terms, exceedsApproval: !j.terms.Covers(&r.Terms)}
	return nil
}

// termsNamed returns the digest of the terms that a decision must name: those of the pending
// update if it names them, or else the job's.
func (j *jobHistory) termsNamed(d *Decision) [32]byte {
	if j.approvesUpdate(d) {
		return d.Terms
	}
	return j.terms.Digest()
}

func (j *jobHistory) approvesUpdate(d *Decision) bool {
	return j.update != nil && d.Action == DecideApprove && d.Terms == j.update.terms.Digest()
}

// applyDecision notes what a decision about a job means for its update. Only the latest counts.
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
			return fmt.Errorf("an approved update that narrows the terms of job %s was withdrawn", r.Job)
		}
		if r.Spec != j.spec || r.EndsApproval {
			return fmt.Errorf("job %s changed by an update that was withdrawn", r.Job)
		}
		return nil
	}
	if _, err := h.idleJob(r.Job); err != nil {
		return fmt.Errorf("%v: %w", r.Kind(), err)
	}
	if j.paused || j.stopping || j.unmasked {
		return fmt.Errorf("the update of job %s took effect while it could open no round", r.Job)
	}
	if r.EndsApproval != u.exceedsApproval {
		return fmt.Errorf("the update of job %s misstates whether an approval holds for it", r.Job)
	}
	j.terms, j.spec, j.approved = u.terms, r.Spec, j.approved && !u.exceedsApproval
	j.waiting, j.strategy, j.steps = true, [32]byte{}, nil
	return nil
}

// update notes an update of a private job.
func (l *Ledger) update(r *JobUpdated) {
	if a := l.Accounts[r.Terms.Job]; a != nil && r.Terms.Scope.Renews {
		a.Renews = true
	}
}

// settle makes the next attempt at any round cost again: under other settings a node draws anew.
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
