package state

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"slices"
	"time"

	"choir.example/internal/job/jobspec"
	"choir.example/internal/protocol"
	"choir.example/privacy/audit"
	choirv1 "choir.example/proto/choir/v1"
)

// A schema extension adds values that nodes have proposed to a job's schema, just before a run. The
// job then continues as after a job update; see afterupdate.go. Unlike an update, an extension has
// no author, keeps the job's terms, and never lets a model be released without a comparison.

// actionExtend is the ControlJob action of a schema extension. Only the leader can propose it.
const actionExtend = "extend"

// Extend returns the command that extends a job's schema. `time` is the leader's clock in Unix
// milliseconds.
func Extend(job string, e *choirv1.SchemaExtension, time int64, term uint64) *choirv1.Command {
	return &choirv1.Command{Body: &choirv1.Command_ControlJob{ControlJob: &choirv1.ControlJob{
		Job: job, Action: actionExtend, Extension: e, TimeMs: time, Term: term,
	}}}
}

// Revision returns a digest that changes with each job update, restart, schema extension and change
// of the table settings.
func (j *Job) Revision() []byte {
	changes := j.Extensions + j.Restarts + j.TableChanges
	if changes == 0 {
		return j.Terms[:]
	}
	sum := sha256.Sum256(binary.BigEndian.AppendUint64(j.Terms[:], changes))
	return sum[:]
}

// TakesProposals reports whether nodes may propose values for the columns in j.Shareable.
func (s *State) TakesProposals(j *Job, now time.Time) bool {
	if len(j.Shareable) == 0 {
		return false
	}
	// More values would restart a model that is still catching up with the served one.
	served, _ := s.Baseline(j.MustSpec())
	if j.catchesUp(served.Version) && j.Runs.SinceScratch < j.Updated.CatchUp.Runs {
		return false
	}
	return !j.Declared().Guarded() && !j.Ended() && j.Halted == "" &&
		!(j.State == JobPaused && j.PausedForProtection) &&
		!j.Update.Binds() && !j.Update.AwaitsRegrouping() &&
		s.Policy.Epsilon == "" && s.Policy.Masks == audit.Masks{} && s.WhyUnapproved(j, now) == ""
}

// MayExtend reports whether the leader may extend a job's schema at `now`, in Unix milliseconds. It
// may do so once before each scheduled run, after any pending update has taken effect.
func (s *State) MayExtend(j *Job, now int64) bool {
	if j.State != JobRunning || j.Wakes == 0 || now < j.Wakes || j.Ending.Resumes || j.Update != nil ||
		!s.TakesProposals(j, time.UnixMilli(now)) {
		return false
	}
	return j.Updated == nil || !j.Updated.Extended
}

// CatchUp describes the release that a job with a fixed number of rounds must beat after a schema
// change. One run from scratch may be too short to beat a model that was trained for many runs.
// Later runs therefore continue the new model. Further extensions would discard it, so they wait
// until it is released or has been trained for as long.
type CatchUp struct {
	Release uint64
	Runs    int // number of runs that had continued the release's model
}

// catchesUp reports whether the job's next run continues a model that has yet to beat the release.
func (j *Job) catchesUp(served uint64) bool {
	return j.Updated != nil && served > 0 && j.Updated.CatchUp.Release == served &&
		j.Ending.Outcome != RunFailed
}

// KeepsWeights reports whether the job has weights that it could not learn again from scratch.
func (s *State) KeepsWeights(j *Job) bool { return s.keepsWeights(j, j.MustSpec()) }

func (t *transition) extendSchema(j *Job, c *choirv1.ControlJob) error {
	e := c.Extension
	if err := checkTime(c.TimeMs); err != nil {
		return err
	}
	if c.Term != t.term || !bytes.Equal(e.Revision, j.Revision()) || !t.MayExtend(j, c.TimeMs) ||
		t.AwaitsApproval(j) {
		return fmt.Errorf("extend the schema of job %s: %w", j.Name, ErrStale)
	}
	record := &audit.SchemaExtended{Job: j.Name}
	for _, a := range e.Added {
		if !slices.Contains(j.Shareable, a.Column) {
			return fmt.Errorf("extend the schema of job %s: %w: its terms allow no proposals for column %q",
				j.Name, ErrState, a.Column)
		}
		record.Added = append(record.Added,
			audit.AddedValues{Node: a.Node, Column: a.Column, Values: a.Values})
	}
	if len(e.Added) == 0 || len(e.Schema) == 0 {
		return fmt.Errorf("%w: a schema extension needs a schema and new values", ErrFormat)
	}
	was, spec := j.MustSpec(), j.MustSpec()
	spec.Schema, spec.SchemaBlob = e.Schema, e.SchemaBlob
	if len(e.SchemaBlob) > 0 {
		spec.Protocol = max(spec.Protocol, protocol.LargeJobs.Version())
	}
	if e.DropsStart {
		spec.StartModel, spec.StartStatistics = nil, nil
	}
	if err := t.checkExtended(j, spec, spec.EveryRounds); err != nil {
		return err
	}
	if err := j.storeRounds(spec); err != nil {
		return err
	}
	served, _ := t.Baseline(spec)
	j.parsed, j.Updated = parseSpec(spec), j.afterExtension(spec, served)
	j.Extensions++
	j.leaveSpec(was, spec, served)
	j.dropModel(spec)
	record.Spec = sha256.Sum256(j.Spec)
	t.record(record)
	return nil
}

// afterExtension returns the job's new Updated. It does not advance Updated.Over, which would allow
// the job to replace the served release without a comparison.
func (j *Job) afterExtension(spec *choirv1.JobSpec, served Release) *Updated {
	var u Updated
	if j.Updated != nil {
		u = *j.Updated
	}
	u.NeedsPlan, u.Extended = true, true
	u.CatchUp = j.nextCatchUp(spec, served, true)
	return &u
}

// nextCatchUp returns the job's CatchUp after a change to spec, which may discard its model.
func (j *Job) nextCatchUp(spec *choirv1.JobSpec, served Release, discards bool) CatchUp {
	switch {
	// Early stopping, or a family with its own number of rounds, trains a whole model in one run.
	case spec.MinGainPpm > 0 || jobspec.Declare(spec).Family.Rounds > 0:
	case j.Updated != nil && j.Updated.CatchUp.Release == served.Version:
		return j.Updated.CatchUp
	case discards:
		return CatchUp{Release: served.Version, Runs: j.Runs.SinceScratch}
	}
	return CatchUp{}
}
