package state

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"slices"

	"choir.example/internal/job/capability"
	"choir.example/internal/protocol"
	"choir.example/internal/reasons"
	"choir.example/privacy/audit"
	"choir.example/privacy/secagg"
	choirv1 "choir.example/proto/choir/v1"

	"google.golang.org/protobuf/proto"
)

// An update gives a recurring job another specification and other terms. It is pending until the
// leader lets it take effect, between two runs. Then the job goes on as afterupdate.go says.

// Update is an update that has not taken effect. It never changes once it is in a state.
type Update struct {
	Spec  []byte // choirv1.JobSpec, with the rounds of one run
	Terms Digest

	Renews   bool `json:",omitempty"` // as in the scope of its terms
	Reshapes bool `json:",omitempty"` // the job's models and statistics do not fit it
	Beyond   bool `json:",omitempty"` // an approval of the job's terms does not hold for it
	Narrows  bool `json:",omitempty"` // the job's terms allow something that its own do not
	Approved bool `json:",omitempty"` // the latest decision about the job approves it
	// it ends a run under way: it strengthens the masks, or an operator has continued the job in the
	// middle of a run
	Interrupts bool `json:",omitempty"`
	// it switches the job to masks, and no operator has regrouped the job since
	NeedsRegrouping bool `json:",omitempty"`
}

// UpdateOf returns the part of an update that its command states.
func UpdateOf(c *choirv1.SubmitJob) *Update {
	spec, _ := proto.MarshalOptions{Deterministic: true}.Marshal(c.Spec) // the command was encoded
	return &Update{Spec: spec, Renews: c.Renews, Reshapes: c.Reshapes}
}

// MustSpec is as Job.MustSpec.
func (u *Update) MustSpec() *choirv1.JobSpec { return (&Job{Spec: u.Spec}).MustSpec() }

// Binds reports whether an officer may have approved the job only because of this update, which may
// be nil. The wider terms must not go on under that signature. So operators cannot take the update
// back, it ends a run under way, and no round opens until it has taken effect.
func (u *Update) Binds() bool { return u != nil && u.Approved && u.Narrows }

// AwaitsRegrouping reports whether the update switches to masks, and lacks an operator's consent.
// No round opens meanwhile. u may be nil.
func (u *Update) AwaitsRegrouping() bool { return u != nil && u.NeedsRegrouping }

// Specs returns the job's specification, and that of its pending update if it has one.
func (j *Job) Specs() []*choirv1.JobSpec {
	if j.Update == nil {
		return []*choirv1.JobSpec{j.MustSpec()}
	}
	return []*choirv1.JobSpec{j.MustSpec(), j.Update.MustSpec()}
}

// HasSettings reports whether an update would leave the job as it is.
func (j *Job) HasSettings(c *choirv1.SubmitJob) bool {
	own := j.MustSpec()
	own.Rounds = c.Spec.Rounds
	return c.Renews == j.Renews && proto.Equal(own, c.Spec)
}

// HasUpdate reports whether an update is the job's pending one.
func (j *Job) HasUpdate(c *choirv1.SubmitJob) bool {
	return j.Update != nil && c.Renews == j.Update.Renews && proto.Equal(j.Update.MustSpec(), c.Spec)
}

// restsAsPlanned reports whether a job rests after a run that was judged, and not before a retry.
func (j *Job) restsAsPlanned() bool {
	return j.Wakes > 0 && j.Ending.Owed > 0 && j.Ending.Failed+j.Ending.Held == 0
}

// Owed returns when the first run was due that a recurring job still owes, in Unix milliseconds. It
// is 0 in the first run. A pending update with a longer every_ms puts that run off.
func (s *State) Owed(j *Job) int64 {
	owed := cmp.Or(j.Ending.Owed, j.Wakes)
	if j.Update == nil || !j.restsAsPlanned() || s.WhyUpdateWaits(j) != "" {
		return owed
	}
	return max(owed, j.Wakes-int64(j.MustSpec().EveryMs)+int64(j.Update.MustSpec().EveryMs))
}

// updateJob gives a job a pending update. One with the job's own settings withdraws that.
func (t *transition) updateJob(c *choirv1.SubmitJob, parsed *parsedSpec) error {
	j, err := t.editJob(c.Spec.Name)
	if err != nil {
		return err
	}
	if !bytes.Equal(c.Terms, j.Terms[:]) {
		return fmt.Errorf("update job %s: %w: an earlier update has just taken effect; try again",
			j.Name, ErrState)
	}
	if j.Update.Binds() {
		return fmt.Errorf("update job %s: %w: an officer has approved its pending update, which "+
			"narrows its terms; let that take effect first, or ask an officer to run "+
			"choir job approve %[1]s --without-update", j.Name, ErrState)
	}
	if j.HasSettings(c) {
		if j.Update != nil {
			t.record(&audit.UpdateSettled{Job: j.Name, Withdrawn: true, Spec: sha256.Sum256(j.Spec)})
		}
		j.Update = nil
		return nil
	}
	u := UpdateOf(c)
	next := &Job{Name: j.Name, Spec: u.Spec, parsed: parsed}
	was, terms := t.termsOf(j.Name), next.termsFor(c)
	if err := j.checkUpdate(was, terms); err != nil {
		return fmt.Errorf("update job %s: %w: %w", j.Name, ErrState, err)
	}
	if err := t.permitRounds(next, c.Spec); err != nil {
		return err
	}
	u.Terms, u.Beyond, u.Narrows = terms.Digest(), !was.Covers(terms), was.NarrowedBy(terms)
	u.Interrupts = j.Update != nil && j.Update.Interrupts
	if protocol.SwitchToMasking.In(t.Speaks()) && !was.Masks.Meets(terms.Masks) {
		u.Interrupts = true
		u.NeedsRegrouping = !j.Declared().Guarded() && len(t.Tables[j.Table].Plain) > 0
	}
	j.Update = u
	t.record(&audit.JobUpdated{Terms: *terms})
	return nil
}

// checkUpdate refuses terms that the job cannot get. was is nil if the log has none of it.
func (j *Job) checkUpdate(was, terms *audit.JobTerms) error {
	switch spec := j.MustSpec(); {
	case j.Final != "":
		return fmt.Errorf("it has ended for good: %s", j.Final)
	case spec.EveryMs == 0:
		return fmt.Errorf("it does not recur; submit a job of another name, with model: %s", spec.Model)
	case was == nil:
		return fmt.Errorf("it is too old to have terms; submit a job of another name, with model: %s",
			spec.Model)
	case terms.Scope.Model != spec.Model:
		return fmt.Errorf("its model is %s; keep that, or submit a job of another name", spec.Model)
	}
	return cmp.Or(was.CheckUpdate(terms), terms.Check())
}

// termsOf returns a job's present terms, nil if the log has none.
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

// termsNamed returns the terms that a decision must name: those of the pending update if it names
// them, or else the job's.
func (j *Job) termsNamed(d *audit.Decision) Digest {
	if j.Update != nil && d.Terms == j.Update.Terms {
		return d.Terms
	}
	return j.Terms
}

// applyDecisionToUpdate notes what a decision about the job means for its update.
func (j *Job) applyDecisionToUpdate(d *audit.Decision) {
	if j.Update != nil {
		u := *j.Update
		u.Approved = d.Action == audit.DecideApprove && d.Terms == u.Terms
		j.Update = &u
	}
}

// interruptForUpdate lets a pending update end the run of a job that is being continued.
func (j *Job) interruptForUpdate() {
	if j.Update != nil && j.Wakes == 0 {
		u := *j.Update
		u.Interrupts = true
		j.Update = &u
	}
}

// UpdateAwaitsApproval reports whether the job goes on under its approved terms until an officer
// approves its update.
func (s *State) UpdateAwaitsApproval(j *Job) bool {
	return j.Update != nil && j.Update.Beyond && !j.Update.Approved && j.Approved != "" &&
		audit.NeedsApproval(s.Policy.Required, s.Ledger, j.Name)
}

// WhyUpdateWaits says what a job's pending update waits for besides the next run, and the cure. It
// continues the words "the update waits", and is empty if there is nothing.
func (s *State) WhyUpdateWaits(j *Job) string {
	switch why := s.whyUpdateIsBlocked(j); {
	case why != "" && j.State == JobPaused:
		return why + "; then choir job resume " + j.Name
	case why != "":
		return why
	case j.State == JobPaused:
		return "until the job runs again: choir job resume " + j.Name
	case j.State != JobRunning || j.Stopping:
		return "until the job runs again: choir job continue " + j.Name
	}
	return ""
}

// whyUpdateIsBlocked is WhyUpdateWaits for a job that runs.
func (s *State) whyUpdateIsBlocked(j *Job) string {
	smallest := max(secagg.MinGroup, (&Job{Spec: j.Update.Spec}).Declared().Masks.LeastSum())
	switch {
	case j.Update.AwaitsRegrouping():
		return "for a regrouping, because earlier plain reports can be subtracted from masked sums: " +
			"run choir job regroup " + j.Name
	case s.UpdateAwaitsApproval(j):
		return "for an officer, because it goes beyond the approved terms, under which the job goes " +
			"on: choir job approve " + j.Name
	case smallest > j.SmallestSet() &&
		slices.ContainsFunc(j.Fixed, func(set []string) bool { return len(set) < smallest }):
		return fmt.Sprintf("for fixed sets of %d nodes, and the job keeps its smaller ones; "+
			"while it rests, see choir job regroup %s", smallest, j.Name)
	case j.Update.Binds() && j.Active() == nil && !j.BetweenRuns():
		return "for the job's first round, which must read the trainer's model; that needs " +
			"choir job approve " + j.Name + " --without-update"
	}
	return ""
}

// BetweenRuns reports whether a job has no run under way that an update must wait for. A run that
// has closed no round may wait for ever under the old settings, so it does not count.
func (j *Job) BetweenRuns() bool {
	if j.Active() != nil || j.Wakes > 0 {
		return j.Wakes > 0
	}
	if j.lastClosed() == nil { // only its own first round can name the model of a trainer's file
		return !j.Declared().Family.Has(capability.Trainer) || !j.Statistics.IsZero()
	}
	return !j.runHasClosedRound() || j.Update.Binds() || j.Update != nil && j.Update.Interrupts
}

// runHasClosedRound reports whether a job's latest run has closed a round.
func (j *Job) runHasClosedRound() bool {
	spec, closed, first := j.MustSpec(), j.lastClosed(), j.firstRound()
	if first == 0 && spec.Rounds > spec.EveryRounds {
		first = spec.Rounds - spec.EveryRounds + 1
	}
	return closed != nil && closed.Number >= first
}

// lastClosed returns the job's last closed round, nil if it has none.
func (j *Job) lastClosed() *Round {
	for _, r := range slices.Backward(j.Rounds) {
		if r.Phase == PhaseClosed {
			return r
		}
	}
	return nil
}

// UpdateNeedsPlan reports whether the first run after a job's pending update must have a plan, as
// only nodes of protocol V4 can follow. With a plan they drop what a strategy keeps on them, and
// the run's rounds follow an unfinished one's.
func (j *Job) UpdateNeedsPlan() bool {
	var was, now struct{ Strategy, Compression json.RawMessage }
	_ = json.Unmarshal(j.MustSpec().Algorithm, &was) // what is malformed differs
	_ = json.Unmarshal(j.Update.MustSpec().Algorithm, &now)
	return j.Wakes == 0 || j.Update.Reshapes || !bytes.Equal(was.Strategy, now.Strategy) ||
		!bytes.Equal(was.Compression, now.Compression)
}

// actionUpdate lets a pending update take effect. The leader proposes it; people cannot.
const actionUpdate = "update"

// BeginUpdate returns the command that lets a job's update take effect, and its next run be due.
// time is the leader's clock in Unix milliseconds.
func BeginUpdate(job string, time int64, term uint64) *choirv1.Command {
	return &choirv1.Command{Body: &choirv1.Command_ControlJob{ControlJob: &choirv1.ControlJob{
		Job: job, Action: actionUpdate, TimeMs: time, Term: term,
	}}}
}

// beginUpdate gives a job the specification and the terms of its update. A private job keeps to its
// calendar: if the update ends a run that has closed a round, that was the period's run.
func (t *transition) beginUpdate(j *Job, c *choirv1.ControlJob) error {
	u := j.Update
	if u == nil || c.Term != t.term || t.WhyUpdateWaits(j) != "" || !j.BetweenRuns() ||
		j.Declared().Privacy.Protects() && c.TimeMs < j.Wakes {
		return fmt.Errorf("begin the update of job %s: %w", j.Name, ErrStale)
	}
	if err := checkTime(c.TimeMs); err != nil {
		return err
	}
	was, spec := j.MustSpec(), u.MustSpec()
	spent := j.Declared().Privacy.Protects() && (j.Wakes == 0 || j.Ending.Resumes) &&
		j.runHasClosedRound()
	served, _ := t.Baseline(spec)
	j.Updated = &Updated{Over: served.Version,
		NeedsPlan: j.UpdateNeedsPlan() || j.Updated != nil && j.Updated.NeedsPlan}
	spec.Rounds = was.Rounds
	if err := j.storeRounds(spec); err != nil {
		return err
	}
	j.parsed, j.Terms, j.Renews, j.Update = parseSpec(spec), u.Terms, u.Renews, nil
	if spec.KeepModels != was.KeepModels {
		j.Keep = t.modelsToKeep(spec)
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
		j.Wakes += int64(spec.EveryMs)
		t.setReason(j, reasons.New(reasons.AwaitsPeriod))
	}
	j.Runs.MayTry, j.Runs.Due, j.Ending.Resumes = false, 0, false
	j.Voids, j.Unjudged, j.Steps = 0, false, nil
	j.restartFrom(j.Model)
	if old := schemaDigest(was); old != schemaDigest(spec) {
		j.Review = nil // it counts what the old schema left out
		j.OldSchemas = append(slices.Clip(j.OldSchemas), OldSchema{old, served.Version})
	}
	if u.Reshapes {
		j.dropModel(spec)
	}
	t.inheritSets(j)
	t.record(record)
	return nil
}
