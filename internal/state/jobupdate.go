package state

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"slices"

	"choir.example/internal/eval/baseline"
	"choir.example/internal/job/capability"
	"choir.example/internal/job/timetable"
	"choir.example/internal/present/advice"
	"choir.example/internal/protocol"
	"choir.example/internal/reasons"
	"choir.example/internal/secagg"
	"choir.example/privacy/audit"
	choirv1 "choir.example/proto/choir/v1"

	"google.golang.org/protobuf/proto"
)

// A job update replaces the specification and terms of a recurring job. It stays pending until the
// leader applies it between two runs. afterupdate.go describes how the job continues from there.

// Update is a pending change to a recurring job's specification and terms. It is immutable once it
// is part of a State.
type Update struct {
	Spec  []byte // encoded choirv1.JobSpec; its Rounds is the length of one run
	Terms Digest

	// Renews is true if the new job terms allow a later run to collect new column statistics.
	Renews bool `json:",omitempty"`
	// Shareable replaces Job.Shareable when the update takes effect.
	Shareable []string `json:",omitempty"`
	// Reshapes is true if the job's existing models and statistics cannot be used with the new
	// settings.
	Reshapes bool `json:",omitempty"`
	// Restarts is true if the first run with the new settings collects new statistics and trains from
	// scratch. The settings may then equal the current ones.
	Restarts bool `json:",omitempty"`
	// Beyond is true if an officer's approval of the old job terms does not cover the new ones.
	Beyond bool `json:",omitempty"`
	// Narrows is true if the new job terms forbid something that the old ones allow.
	Narrows bool `json:",omitempty"`
	// Approved is true if the officers' most recent decision about the job approves the new
	// settings.
	Approved bool `json:",omitempty"`
	// Interrupts is true if the new settings take effect without waiting for the current run to
	// finish. This is set if they strengthen secure aggregation or restart the job, and if an operator
	// continues a job that stopped in the middle of a run.
	Interrupts bool `json:",omitempty"`
	// NeedsRegrouping is true if the new settings switch the job to secure aggregation, and an
	// operator has yet to confirm the switch with choir job regroup.
	NeedsRegrouping bool `json:",omitempty"`
	// Backtest replaces Job.Backtest when the update takes effect.
	Backtest baseline.Backtest `json:",omitzero"`
	// AfterBacktest replaces Job.AfterBacktest if the job's own backtest has not ended by then.
	AfterBacktest uint64 `json:",omitempty"`
	// Keys replaces Job.Keys when the update takes effect.
	Keys []string `json:",omitempty"`
}

// UpdateOf returns the job update that a SubmitJob command requests. It sets only the fields
// that do not depend on the job's state.
func UpdateOf(c *choirv1.SubmitJob) *Update {
	// The error is ignored because a valid specification can always be encoded.
	spec, _ := proto.MarshalOptions{Deterministic: true}.Marshal(c.Spec)
	return &Update{Spec: spec, Renews: c.Renews, Reshapes: c.Reshapes, Restarts: c.Restarts,
		Backtest: baseline.BacktestOf(c.Backtest), Shareable: c.Reads.GetShareable()}
}

// MustSpec decodes the update's specification, like [Job.MustSpec].
func (u *Update) MustSpec() *choirv1.JobSpec { return (&Job{Spec: u.Spec}).MustSpec() }

// Binds reports whether this change of settings is mandatory. It is mandatory if it makes the job
// terms stricter and an officer has approved it. The officer may have approved the job only because
// of the stricter terms, so the job must not continue under its old ones.
//
// Operators cannot withdraw a mandatory change. It ends any run in progress, and no round opens
// until it has taken effect. u may be nil.
func (u *Update) Binds() bool { return u != nil && u.Approved && u.Narrows }

// AwaitsRegrouping reports whether a pending switch to secure aggregation still needs an operator's
// confirmation, which is given with choir job regroup. The job opens no rounds until then. u may be
// nil.
func (u *Update) AwaitsRegrouping() bool { return u != nil && u.NeedsRegrouping }

// Specs returns the job's current specification. If new settings are waiting to take effect, their
// specification follows as a second element.
func (j *Job) Specs() []*choirv1.JobSpec {
	if j.Update == nil {
		return []*choirv1.JobSpec{j.MustSpec()}
	}
	return []*choirv1.JobSpec{j.MustSpec(), j.Update.MustSpec()}
}

// HasSettings reports whether the job already has the settings in c, so that an update would change
// nothing.
func (j *Job) HasSettings(c *choirv1.SubmitJob) bool {
	own := j.MustSpec()
	own.Rounds = c.Spec.Rounds
	return !c.Restarts && c.Renews == j.Renews && proto.Equal(own, c.Spec) &&
		slices.Equal(j.Shareable, c.Reads.GetShareable())
}

// HasUpdate reports whether the job's pending update has the same settings as c.
func (j *Job) HasUpdate(c *choirv1.SubmitJob) bool {
	return j.Update != nil && c.Renews == j.Update.Renews && c.Restarts == j.Update.Restarts &&
		proto.Equal(j.Update.MustSpec(), c.Spec) &&
		slices.Equal(j.Update.Shareable, c.Reads.GetShareable())
}

// LatestKeys returns the keys of the job's pending update, or those of the job if it has none.
func (j *Job) LatestKeys() []string {
	if j.Update != nil {
		return j.Update.Keys
	}
	return j.Keys
}

// restsAsPlanned reports whether a job is idle until its next regularly scheduled run. It returns
// false if the job is waiting to retry a run. A run is retried if it failed, or if too few nodes
// evaluated its model.
func (j *Job) restsAsPlanned() bool {
	return j.Wakes > 0 && j.Ending.Owed > 0 && j.Ending.Failed+j.Ending.Held == 0
}

// Owed returns the time at which a recurring job's next run is due, in Unix milliseconds. It
// returns 0 during the job's first run. The time may be in the past, because failed runs do not
// advance it. If pending new settings increase the interval between runs (every_ms), Owed uses the
// new interval.
func (s *State) Owed(j *Job) int64 {
	owed := cmp.Or(j.Ending.Owed, j.Wakes)
	if j.Update == nil || !j.restsAsPlanned() || s.UpdateWaits(j) {
		return owed
	}
	return max(owed, j.WakesWithUpdate())
}

// updateJob stores new settings for a job in Job.Update, where they wait until the leader applies
// them. If the submitted settings equal the job's current ones, it cancels any pending change
// instead.
func (t *transition) updateJob(c *choirv1.SubmitJob, parsed *parsedSpec) error {
	j, err := t.editJob(c.Spec.Name)
	if err != nil {
		return err
	}
	if !bytes.Equal(c.Terms, j.Revision()) {
		return fmt.Errorf("update job %s: %w: an earlier update has just taken effect; try again",
			j.Name, ErrState)
	}
	newBacktest := t.ReplacesBacktest(j, c)
	if newBacktest && c.Backtest != nil && j.IsBacktesting() {
		return fmt.Errorf("update job %s: %w: the job is making its own backtest; change the key "+
			"backtest after that has ended", j.Name, ErrState)
	}
	// A file with the pending settings, but other keys or another backtest, must not void their
	// approval.
	sameUpdate := (len(c.Keys) > 0 || newBacktest) && j.HasUpdate(c)
	if j.Update.Binds() && !sameUpdate {
		return fmt.Errorf("update job %s: %w: an officer has approved a pending update that narrows "+
			"the job's terms; wait for it to take effect, or ask an officer to run choir job approve "+
			"%[1]s --without-update", j.Name, ErrState)
	}
	if len(c.TableSettings) > 0 {
		if protocol.Restarts.In(t.Speaks()) && !bytes.Equal(j.TableSettings, c.TableSettings) {
			j.TableChanges++
		}
		j.TableSettings = c.TableSettings
	}
	if sameUpdate {
		u := *j.Update
		if len(c.Keys) > 0 {
			u.Keys = c.Keys
		}
		if newBacktest {
			u.Backtest = baseline.BacktestOf(c.Backtest)
		}
		j.Update = &u
		return nil
	}
	if j.HasSettings(c) {
		if len(c.Keys) > 0 {
			j.Keys = c.Keys
		}
		if newBacktest {
			j.Backtest = baseline.BacktestOf(c.Backtest)
		}
		if j.Update != nil {
			t.record(&audit.UpdateSettled{Job: j.Name, Withdrawn: true, Spec: sha256.Sum256(j.Spec)})
		}
		j.Update = nil
		return nil
	}
	u := UpdateOf(c)
	if u.Keys = c.Keys; len(u.Keys) == 0 {
		u.Keys = j.LatestKeys()
	}
	if u.AfterBacktest, err = t.backtestRounds(c); err != nil {
		return err
	}
	next := &Job{Name: j.Name, Spec: u.Spec, parsed: parsed}
	was, terms := t.termsOf(j.Name), next.termsFor(c)
	if err := j.checkUpdate(was, terms); err != nil {
		return fmt.Errorf("update job %s: %w: %w", j.Name, ErrState, err)
	}
	if err := t.permitRounds(next, c.Spec); err != nil {
		return err
	}
	u.Terms, u.Beyond, u.Narrows = terms.Digest(), !was.Covers(terms), was.NarrowedBy(terms)
	u.Interrupts = u.Restarts || j.Update != nil && j.Update.Interrupts
	if protocol.SwitchToMasking.In(t.Speaks()) && !was.Masks.Meets(terms.Masks) {
		u.Interrupts = true
		u.NeedsRegrouping = !j.Declared().Guarded() && !j.Declared().Devices &&
			len(t.Tables[j.Table].Plain) > 0
	}
	j.Update = u
	t.record(&audit.JobUpdated{Terms: *terms})
	return nil
}

// checkUpdate returns an error if the job's terms cannot be changed from the current ones (`was`)
// to the new ones (`terms`). `was` is nil if the audit log has no terms for the job.
func (j *Job) checkUpdate(was, terms *audit.JobTerms) error {
	switch spec := j.MustSpec(); {
	case j.Final != "":
		return fmt.Errorf("the job has ended permanently: %s", j.Final)
	case spec.EveryMs == 0:
		return fmt.Errorf("only a recurring job can be updated; submit a job with a new name, and set "+
			"model: %s in its job file", spec.Model)
	case was == nil:
		return fmt.Errorf("the job was submitted by an older version of choir and has no recorded "+
			"terms; submit a job with a new name, and set model: %s in its job file",
			spec.Model)
	case terms.Scope.Model != spec.Model:
		return fmt.Errorf("an update cannot change the job's model; keep model: %s, or submit a job "+
			"with a new name", spec.Model)
	}
	return cmp.Or(was.CheckUpdate(terms), terms.Check())
}

// termsOf returns a job's current terms, or nil if the audit log has none.
func (s *State) termsOf(job string) (terms *audit.JobTerms) {
	var pending *audit.JobTerms
	for _, record := range s.TermRecords(job) {
		switch r := record.(type) {
		case *audit.JobTerms:
			terms = r
		case *audit.JobUpdated:
			pending = &r.Terms
		case *audit.UpdateSettled:
			if !r.Withdrawn {
				terms = pending
			}
		}
	}
	return terms
}

// termsNamed returns the digest of the job terms against which an officer's decision is checked. A
// job with pending new settings has both current and pending terms. The pending terms are used if
// the decision refers to them, and the current terms otherwise.
func (j *Job) termsNamed(d *audit.Decision) Digest {
	if j.Update != nil && d.Terms == j.Update.Terms {
		return d.Terms
	}
	return j.Terms
}

// applyDecisionToUpdate records whether an officer's decision approves the job's pending update.
func (j *Job) applyDecisionToUpdate(d *audit.Decision) {
	if j.Update != nil {
		u := *j.Update
		u.Approved = d.Action == audit.DecideApprove && d.Terms == u.Terms
		j.Update = &u
	}
}

// interruptForUpdate is called when an operator continues a stopped job. If the job stopped in the
// middle of a run, any pending new settings are marked to take effect without waiting for that run
// to finish.
func (j *Job) interruptForUpdate() {
	if j.Update != nil && j.Wakes == 0 {
		u := *j.Update
		u.Interrupts = true
		j.Update = &u
	}
}

// UpdateAwaitsApproval reports whether the job's pending new settings need an officer's approval.
// Until they are approved, the job continues under its current terms.
func (s *State) UpdateAwaitsApproval(j *Job) bool {
	return j.Update != nil && j.Update.Beyond && !j.Update.Approved && j.Approved != "" &&
		audit.NeedsApproval(s.Policy.Required, s.Ledger, j.Name)
}

// WhyUpdateWaits describes what a job's pending update is waiting for, other than the next run, and
// what to do about it. The result completes a sentence that starts with "the update waits". It is
// empty if nothing blocks the update.
func (s *State) WhyUpdateWaits(j *Job) (why string, fix advice.Text) {
	resume := advice.Choir("job resume JOB", j.Name)
	switch why, fix = s.whyUpdateIsBlocked(j); {
	case why != "" && j.State == JobPaused:
		return why, advice.New(fix, "; then run ", resume)
	case why != "":
		return why, fix
	case j.State == JobPaused:
		return "until the job is resumed", advice.New("run ", resume)
	case j.State != JobRunning || j.Stopping:
		return "until the job is continued", advice.New("run ", advice.Choir("job continue JOB", j.Name))
	}
	return "", nil
}

// UpdateWaits reports whether a job's pending update waits for more than the next run.
func (s *State) UpdateWaits(j *Job) bool {
	why, _ := s.WhyUpdateWaits(j)
	return why != ""
}

// whyUpdateIsBlocked is like WhyUpdateWaits, but assumes that the job is running.
func (s *State) whyUpdateIsBlocked(j *Job) (why string, fix advice.Text) {
	smallest := max(secagg.MinGroup, (&Job{Spec: j.Update.Spec}).Declared().Masks.LeastSum())
	regroup := advice.Choir("job regroup JOB", j.Name)
	switch {
	case j.Update.AwaitsRegrouping():
		return "for a regrouping, because earlier unmasked reports could be subtracted from masked " +
			"sums", advice.New("run ", regroup)
	case s.UpdateAwaitsApproval(j):
		why = "for an officer's approval, because it exceeds the approved terms; the approved terms " +
			"stay in force in the meantime"
		return why, advice.New("ask an officer to run ", advice.Choir("job approve JOB", j.Name))
	case smallest > j.SmallestSet() &&
		slices.ContainsFunc(j.Fixed, func(set []string) bool { return len(set) < smallest }):
		why = fmt.Sprintf("for fixed sets of at least %d nodes, but the job has smaller ones", smallest)
		return why, advice.New("between runs, use ", regroup)
	case j.Update.Binds() && j.Active() == nil && !j.BetweenRuns():
		return "for the job's first round, which loads the external trainer's initial model",
			advice.New("to allow that round, ask an officer to run ",
				advice.Choir("job approve JOB --without-update", j.Name))
	}
	return "", nil
}

// BetweenRuns reports whether a job's settings can be replaced now. Normally, the current run must
// finish first. A run that has not closed any round is an exception, because it might never make
// progress under the old settings.
func (j *Job) BetweenRuns() bool {
	if j.Active() != nil || j.Wakes > 0 {
		return j.Wakes > 0
	}
	// No round has closed yet. If the job uses an external trainer, the new settings must wait for
	// the first round, because that round produces the job's initial model.
	if j.LastClosed() == nil {
		return !j.Declared().Family.Has(capability.Trainer) || !j.Statistics.IsZero()
	}
	return !j.runHasClosedRound() || j.Update.Binds() || j.Update != nil && j.Update.Interrupts
}

// runHasClosedRound reports whether a job's latest run has closed a round.
func (j *Job) runHasClosedRound() bool {
	spec, closed, first := j.MustSpec(), j.LastClosed(), j.firstRound()
	if first == 0 && spec.Rounds > spec.EveryRounds {
		first = spec.Rounds - spec.EveryRounds + 1
	}
	return closed != nil && closed.Number >= first
}

// LastClosed returns the job's last closed round, or nil if it has none.
func (j *Job) LastClosed() *Round {
	for _, r := range slices.Backward(j.Rounds) {
		if r.Phase == PhaseClosed && !r.isPartial() {
			return r
		}
	}
	return nil
}

// UpdateNeedsPlan reports whether the first run under a job's pending new settings needs a run plan
// (review.Plan). A plan makes nodes discard the local state that they kept for the old strategy. A
// plan also lets the round numbering continue from an unfinished run. Plans require nodes with
// protocol version 4 or later.
func (j *Job) UpdateNeedsPlan() bool {
	var was, now struct{ Strategy, Compression json.RawMessage }
	// Decoding errors are ignored. If a specification cannot be decoded, its strategy and
	// compression are compared as if they were unset.
	_ = json.Unmarshal(j.MustSpec().Algorithm, &was)
	_ = json.Unmarshal(j.Update.MustSpec().Algorithm, &now)
	return j.Wakes == 0 || j.Update.Reshapes || !bytes.Equal(was.Strategy, now.Strategy) ||
		!bytes.Equal(was.Compression, now.Compression)
}

// actionUpdate is the ControlJob action that makes a job's pending new settings take effect. Only
// the leader can propose it.
const actionUpdate = "update"

// BeginUpdate returns the command that applies a job's pending new settings. The command also marks
// the job's next run as due. `time` is the leader's current time in Unix milliseconds.
func BeginUpdate(job string, time int64, term uint64) *choirv1.Command {
	return &choirv1.Command{Body: &choirv1.Command_ControlJob{ControlJob: &choirv1.ControlJob{
		Job: job, Action: actionUpdate, TimeMs: time, Term: term,
	}}}
}

// beginUpdate applies a job's pending new settings, replacing its specification and terms.
//
// A private job must not gain an extra run from a change of settings. If the change interrupts a
// run that has already closed a round, a private job waits a full interval (every_ms) before its
// next run.
func (t *transition) beginUpdate(j *Job, c *choirv1.ControlJob) error {
	u := j.Update
	if u == nil || c.Term != t.term || t.UpdateWaits(j) || !j.BetweenRuns() ||
		j.Declared().Privacy.Protects() && c.TimeMs < j.Wakes {
		return fmt.Errorf("apply the update of job %s: %w", j.Name, ErrStale)
	}
	if err := checkTime(c.TimeMs); err != nil {
		return err
	}
	t.updateBacktest(j, u)
	was, spec := j.MustSpec(), u.MustSpec()
	spent := j.Declared().Privacy.Protects() && (j.Wakes == 0 || j.Ending.Resumes) &&
		j.runHasClosedRound()
	served, _ := t.Baseline(spec)
	var catchUp CatchUp
	if protocol.ValueProposals.In(t.Speaks()) && served.Version > 0 {
		catchUp = j.nextCatchUp(spec, served, u.Reshapes && schemaDigest(was) != schemaDigest(spec))
	}
	if u.Restarts {
		j.Restarts++
	}
	j.Updated = &Updated{Over: served.Version, CatchUp: catchUp,
		Restarts:  u.Restarts || j.Updated != nil && j.Updated.Restarts,
		NeedsPlan: j.UpdateNeedsPlan() || j.Updated != nil && j.Updated.NeedsPlan}
	spec.Rounds = was.Rounds
	if err := j.storeRounds(spec); err != nil {
		return err
	}
	j.parsed, j.Terms, j.Renews, j.Update = parseSpec(spec), u.Terms, u.Renews, nil
	j.Shareable = u.Shareable
	j.Keys = u.Keys
	if spec.KeepModels != was.KeepModels {
		j.Keep = t.modelsToKeep(spec)
	}
	if j.Routine.At != "" && spec.EveryMs != was.EveryMs { // the new interval counts from this run
		j.Routine.Earliest = c.TimeMs - timetable.Day/2
	}
	record := &audit.UpdateSettled{Job: j.Name, Spec: sha256.Sum256(j.Spec),
		EndsApproval: u.Beyond && !u.Approved}
	if record.EndsApproval {
		j.dropApproval()
	}
	if j.restsAsPlanned() {
		j.Ending.Owed = c.TimeMs
	}
	j.Wakes, j.Replaces = c.TimeMs, 0
	t.setReason(j, nil)
	if spent {
		j.Wakes = j.scheduleAfter(spec, c.TimeMs)
		t.setReason(j, reasons.New(reasons.AwaitsPeriod))
	}
	j.Runs.MayTry, j.Runs.Due, j.Ending.Resumes = false, 0, false
	j.leaveSpec(was, spec, served)
	if u.Reshapes {
		j.dropModel(spec)
	}
	t.inheritSets(j)
	t.record(record)
	return nil
}
