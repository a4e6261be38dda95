package rounds

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"choir.example/coordinator/state"
	"choir.example/internal/eval/review"
	"choir.example/internal/job"
	"choir.example/internal/job/capability"
	"choir.example/internal/job/jobspec"
	"choir.example/internal/reasons"
	"choir.example/model"
	choirv1 "choir.example/proto/choir/v1"
)

// PrepareUpdate compares an update with its job. It writes into the command what follows, and into
// its specification what the job was given at its submission.
func (rs *Rounds) PrepareUpdate(
	ctx context.Context, j *state.Job, cmd *choirv1.SubmitJob, req *choirv1.SubmitJobRequest,
) error {
	was, err := rs.ParsedJob(j)
	if err != nil {
		return err
	}
	now, err := ParseJob(cmd.Spec, &rs.Config)
	if err != nil {
		return err
	}
	if err := cmp.Or(was.checkSameTask(now), was.checkShape(now)); err != nil {
		return err
	}
	if !was.Declared.Guarded() && now.Declared.NeedsSets() { // the switch cannot be undone
		if why := whyNoSet(rs.Replica.State(), j, now.spec); why != "" {
			return errors.New(why + "; " + FixForNoSet)
		}
	}
	if err := now.keepStart(was); err != nil {
		return err
	}
	cmd.Update, cmd.Terms, cmd.Reshapes = true, j.Terms[:], was.reshapedBy(now)
	changes, err := job.Changes(was.spec, now.spec)
	if err != nil {
		return err
	}
	if len(changes) > 0 && !req.Narrow { // without changes it withdraws a pending update
		if err := rs.checkNotNarrower(ctx, j, now); err != nil {
			return err
		}
	}
	b, err := rs.baseline(ctx, now, true)
	if err != nil {
		return err
	}
	s := rs.Replica.State()
	served, ok := s.Baseline(cmd.Spec)
	mustRenew := ok && s.IsRecalled(served) && len(changes) > 0 ||
		cmd.Reshapes && (len(b.GetStart()) == 0 || !b.Comparable)
	cmd.Renews = now.Declared.Guarded() && now.Schema != nil &&
		(j.MayRenew() || req.RenewStatistics || mustRenew)
	if len(changes) == 0 && cmd.Renews == j.Renews { // however another program has encoded it
		cmd.Spec = j.MustSpec()
		cmd.Spec.Rounds = cmd.Spec.EveryRounds
	}
	return nil
}

// checkNotNarrower refuses an update whose schema lacks a part of the one that the job is to run
// with. Most likely the job's file still names the schema from before an earlier update.
func (rs *Rounds) checkNotNarrower(ctx context.Context, j *state.Job, next *ParsedJob) error {
	specs := j.Specs()
	spec := specs[len(specs)-1]
	if err := rs.loadSchema(ctx, spec); err != nil {
		return err
	}
	was, err := jobspec.Schema(spec)
	lost := job.SchemaRemovals(was, next.Schema)
	if lost == "" {
		return err
	}
	return fmt.Errorf("its schema would lose %s; if an earlier update gave it a grown schema, name "+
		"that in the job's file; if you mean it, add --narrow", lost)
}

// loadSchema gives a specification its schema, if that is a blob.
func (rs *Rounds) loadSchema(ctx context.Context, spec *choirv1.JobSpec) error {
	if !jobspec.IsOutline(spec) {
		return nil
	}
	schema, err := rs.blobs.Get(ctx, state.Digest(spec.SchemaBlob))
	if err != nil {
		return fmt.Errorf("read the schema of job %s: %w", spec.Name, err)
	}
	jobspec.Fill(spec, schema)
	return nil
}

const newJobHint = "submit a job of another name"

// checkSameTask refuses an update that asks another question, or of other rows.
func (p *ParsedJob) checkSameTask(next *ParsedJob) error {
	was, now := p.Schema, next.Schema
	switch {
	case was == nil && now == nil:
	case was == nil || now == nil:
		return errors.New("a job cannot gain or lose its schema; " + newJobHint)
	case was.Name != now.Name:
		return fmt.Errorf("its table is %s, and the schema's name is %s; write name: %s in the "+
			"schema, or %s", was.Name, now.Name, was.Name, newJobHint)
	case was.Label != now.Label || was.LabelColumn().Kind != now.LabelColumn().Kind:
		return fmt.Errorf("its label is %s (%s) and not %s (%s); for another label, %s", was.Label,
			was.LabelColumn().Kind, now.Label, now.LabelColumn().Kind, newJobHint)
	case was.Unit != now.Unit:
		return fmt.Errorf("its schema's unit is %s and not %s; keep it, or %s", was.Unit, now.Unit,
			newJobHint)
	}
	return nil
}

// checkShape refuses models that no update can give a job.
func (p *ParsedJob) checkShape(next *ParsedJob) error {
	trainer := p.Declared.Family.Has(capability.Trainer) ||
		next.Declared.Family.Has(capability.Trainer)
	was, now := p.Network.Architecture().LeafRows, next.Network.Architecture().LeafRows
	switch {
	case trainer && encoded(p.Network.Spec()) != encoded(next.Network.Spec()):
		return errors.New("a trainer's model keeps its tensors, its inputs and its classes, because " +
			"only a new job can start from a file; " + newJobHint + ", with the same model")
	case p.Declared.FixedGroups && next.Declared.FixedGroups && now < was:
		return fmt.Errorf("architecture.leaf_rows %d would let masks hide fewer rows than %d; "+
			"keep it, or %s", now, was, newJobHint)
	}
	return nil
}

// keepStart gives an update the start of its job. It names the first weights only while they fit.
func (p *ParsedJob) keepStart(was *ParsedJob) error {
	named, own := p.spec.Start, was.spec.Start
	if named != nil && (named.Model != own.GetModel() ||
		named.Version != 0 && named.Version != own.GetVersion()) {
		return errors.New("start is only for a job's first run, and later ones go on from the served " +
			"release; leave it out, and choose that release with choir model rollback")
	}
	p.spec.Start, p.spec.StartModel, p.spec.StartStatistics = own, nil, nil
	if sameParameters(p.Network, was.Network) {
		p.spec.StartModel, p.spec.StartStatistics = was.spec.StartModel, was.spec.StartStatistics
	}
	return nil
}

// reshapedBy reports whether the job's model files would differ in more than their weights.
func (p *ParsedJob) reshapedBy(next *ParsedJob) bool {
	was, now := p.spec, next.spec
	return p.Schema != nil && (schemaDifference(p.Schema, next.Schema) != "" ||
		p.Schema.Inputs() != next.Schema.Inputs() ||
		encoded(p.Network.Spec()) != encoded(next.Network.Spec()) ||
		was.Unseen != now.Unseen || was.Alert != now.Alert || was.Unsure != now.Unsure)
}

// hasOutgrown reports whether the job can be compared with a model of an older schema.
func (p *ParsedJob) hasOutgrown(m *model.Model) bool {
	return p.Schema != nil && m.Schema != nil && review.Comparable(p.Schema, m.Schema)
}

// updateBegins returns when a job's pending update takes effect, in Unix milliseconds. It is 0 if
// there is none, if it waits for something, or while a run is under way.
func (rs *Rounds) updateBegins(ctx context.Context, s *state.State, j *state.Job) int64 {
	if j.Update == nil || !j.BetweenRuns() || rs.whyUpdateWaits(ctx, s, j) != "" {
		return 0
	}
	now := rs.Config.Now().UnixMilli()
	_, trial := rs.trialOf(ctx, s, j, now)
	switch {
	case j.Wakes == 0:
		return now
	case j.Declared().Privacy.Protects():
		return j.Wakes
	case j.Wakes <= j.Ending.Time: // an operator has asked for the run now, whatever the period
		return now
	case trial, j.Ending.Failed+j.Ending.Held > 0, j.Why().Is(reasons.OnHold),
		s.HeldByRecall(j):
		// the update may be the cure
		return now
	}
	return max(j.Wakes-int64(j.MustSpec().EveryMs)+int64(j.Update.MustSpec().EveryMs), 1)
}

// NextRun returns when a resting job trains again, in Unix milliseconds. A pending update may move
// that time. It is 0 if the job does not rest.
func (rs *Rounds) NextRun(ctx context.Context, s *state.State, j *state.Job) int64 {
	if j.Shown() != state.JobResting {
		return 0
	}
	return cmp.Or(rs.updateBegins(ctx, s, j), j.Wakes)
}

// updateIsDue reports whether a job's update takes effect now.
func (rs *Rounds) updateIsDue(ctx context.Context, s *state.State, j *state.Job) bool {
	at := rs.updateBegins(ctx, s, j)
	return at > 0 && at <= rs.Config.Now().UnixMilli()
}

// whyUpdateWaits is State.WhyUpdateWaits with what only the leader knows: too few of the job's
// nodes may be able to do the update's first run.
func (rs *Rounds) whyUpdateWaits(ctx context.Context, s *state.State, j *state.Job) string {
	if why := s.WhyUpdateWaits(j); why != "" || !j.BetweenRuns() || !j.UpdateNeedsPlan() {
		return why
	}
	spec := j.Update.MustSpec()
	older := olderNodes(s, spec, rs.presence.Survey(ctx, s, j.Name, SeenWindow(spec)))
	if !dependsOnNodes(s, spec, older) {
		return ""
	}
	return "for nodes that can do its first run; upgrade " + firstNames(older)
}

// isHeldByUpdate reports whether a job opens no round until its update has taken effect.
func isHeldByUpdate(j *state.Job) bool { return j.Update.Binds() || j.Update.AwaitsRegrouping() }

// WhyHeldByUpdate says that a job stands still while its update waits, if it does.
func (rs *Rounds) WhyHeldByUpdate(ctx context.Context, s *state.State, j *state.Job) string {
	if !isHeldByUpdate(j) || !HasWork(j) || j.Active() != nil {
		return ""
	}
	why := rs.whyUpdateWaits(ctx, s, j)
	switch {
	case why == "":
		return ""
	case j.Update.AwaitsRegrouping():
		return "its switch to masks waits " + why
	}
	return "opens no further round: an approved update narrows its terms, and waits " + why
}

// DescribeUpdate says what a job's pending update changes, and when. It is empty if there is none.
func (rs *Rounds) DescribeUpdate(
	ctx context.Context, s *state.State, j *state.Job,
) (*choirv1.JobUpdate, error) {
	out := &choirv1.JobUpdate{}
	if j.Update == nil {
		return out, nil
	}
	specs := j.Specs()
	for _, spec := range specs {
		if err := rs.loadSchema(ctx, spec); err != nil {
			return nil, err
		}
	}
	var err error
	if out.Changes, err = job.Changes(specs[0], specs[1]); err != nil {
		return nil, err
	}
	if j.Update.Renews && !j.MayRenew() {
		how := "the job may gather its statistics again"
		if !j.Declared().Privacy.Protects() {
			how += ", read windows of the newest rows, and run trials"
		}
		out.Changes = append(out.Changes, &choirv1.JobChange{Key: "terms", How: how})
	}
	out.Waits, out.BeginsMs = rs.whyUpdateWaits(ctx, s, j), rs.updateBegins(ctx, s, j)
	return out, nil
}

// PreviewUpdate adds to a description how the update's first run will begin, as things stand. It
// reads the served model.
func (rs *Rounds) PreviewUpdate(
	ctx context.Context, s *state.State, j *state.Job, out *choirv1.JobUpdate,
) error {
	p, err := rs.jobs.parseWithSchema(j.Update.MustSpec())
	if err != nil {
		return err
	}
	b, err := rs.baseline(ctx, p, true)
	served, ok := s.Baseline(p.spec)
	recalled := ok && s.IsRecalled(served)
	out.Replaces = ok && (recalled || !b.GetComparable())
	out.Anew = p.Schema != nil && (out.Replaces || len(b.GetStart()) == 0) &&
		(recalled || j.Update.Reshapes || ok && j.PrefersAnew())
	return err
}
