package rounds

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"choir.example/internal/data/schemas"
	"choir.example/internal/eval/review"
	"choir.example/internal/job"
	"choir.example/internal/job/capability"
	"choir.example/internal/job/jobspec"
	"choir.example/internal/present/advice"
	"choir.example/internal/reasons"
	"choir.example/internal/state"
	"choir.example/model"
	choirv1 "choir.example/proto/choir/v1"
)

// PrepareUpdate validates a change to the settings of job j (choir job update) and fills in the
// rest of cmd. It records whether the change alters the model's shape, and whether the job may
// collect its column statistics again. It also copies the job's original starting model into
// cmd.Spec.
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
	if err := rs.checkNewCode(ctx, j, was, now); err != nil {
		return err
	}
	// The new settings enable secure aggregation with fixed sets of nodes. This cannot be undone,
	// so first check that the job's nodes can form such a set.
	if !was.Declared.Guarded() && now.Declared.NeedsSets() {
		if why := whyNoSet(rs.Replica.State(), j, now.spec); why != "" {
			return errors.New(why + "; " + FixForNoSet)
		}
	}
	if err := checkEnoughNodes(rs.Replica.State(), was, now); err != nil {
		return err
	}
	if err := now.keepStart(was); err != nil {
		return err
	}
	cmd.Update, cmd.Terms, cmd.Reshapes = true, j.Revision(), was.reshapedBy(now)
	cmd.Restarts = req.Restart
	if req.Restart && (now.Schema == nil || now.Declared.Devices || now.Declared.Privacy.Protects()) {
		return errors.New("a private job, a device job or a job without a schema cannot be restarted; " +
			newJobHint)
	}
	changes, err := job.Changes(was.spec, now.spec)
	if err != nil {
		return err
	}
	// Skip the schema check if the settings are unchanged. An operator resubmits the current
	// settings in order to withdraw a pending change.
	if len(changes) > 0 && !req.Narrow {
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
		(j.MayRenew() || req.RenewStatistics || req.Restart || mustRenew)
	// The settings are unchanged, so reuse the stored specification. Another version of choir may
	// have encoded the same settings differently.
	if len(changes) == 0 && cmd.Renews == j.Renews {
		cmd.Spec = j.MustSpec()
		cmd.Spec.Rounds = cmd.Spec.EveryRounds
	}
	return nil
}

// checkEnoughNodes refuses an update that raises a masked job's thresholds beyond the nodes that it
// has or expects. No later update could lower them, so the job would never train again.
func checkEnoughNodes(s *state.State, was, now *ParsedJob) error {
	if !was.Declared.Masks.On || now.Declared.Devices {
		return nil
	}
	needs := func(p *ParsedJob) int { return max(p.Declared.Masks.LeastSum(), int(p.spec.MinimumCohort)) }
	has := len(s.Eligible(now.spec))
	if needs(now) <= max(needs(was), has, int(now.spec.Parties)) {
		return nil
	}
	return fmt.Errorf("the new privacy.hide_among, privacy.colluders and minimum_cohort need %d "+
		"nodes, but the job has only %d, and these settings cannot be lowered again; first %s",
		needs(now), has, invite(needs(now)-has))
}

// checkNotNarrower returns an error if a job's new settings (next) omit part of its latest schema.
// The usual cause is that the schema was extended earlier, but the job file still names the old
// schema.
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
	return fmt.Errorf("the job's schema would lose %s. If an earlier update extended the schema, "+
		"make the job file refer to the extended schema. If the removal is intended, add --narrow", lost)
}

// loadSchema fills in the schema of spec if it is stored as a separate blob.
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

const newJobHint = "submit a new job with a different name"

// checkSameTask returns an error if a job's new settings (`next`) change its table, its label, its
// privacy unit or a column's scale. Adding or removing the schema is also an error.
func (p *ParsedJob) checkSameTask(next *ParsedJob) error {
	was, now := p.Schema, next.Schema
	switch {
	case was == nil && now == nil:
	case was == nil || now == nil:
		return errors.New("an update cannot add or remove a job's schema; " + newJobHint)
	case was.Name != now.Name:
		return fmt.Errorf("the job's table is %s, but the new schema is named %s; write name: %s in "+
			"the schema, or %s", was.Name, now.Name, was.Name, newJobHint)
	case was.Label != now.Label || was.LabelColumn().Kind != now.LabelColumn().Kind:
		return fmt.Errorf("the job's label is %s (%s), but the new schema's label is %s (%s); to "+
			"predict a different label, %s",
			was.Label,
			was.LabelColumn().Kind, now.Label, now.LabelColumn().Kind, newJobHint)
	case was.Unit != now.Unit:
		return fmt.Errorf("the job's schema has the privacy unit %s, but the new schema has %s; keep "+
			"the unit, or %s",
			was.Unit, now.Unit,
			newJobHint)
	case schemas.OtherScale(was, now) != "":
		return fmt.Errorf("only one of the job's schema and the new one has percent: true in column "+
			"%s, so their numbers differ a hundredfold; keep that key as it was, or %s",
			schemas.OtherScale(was, now), newJobHint)
	}
	return nil
}

// checkShape returns an error if a job's new settings (next) change the model's architecture in a
// way that requires a new job.
func (p *ParsedJob) checkShape(next *ParsedJob) error {
	trainer := p.Declared.Family.Has(capability.Trainer) ||
		next.Declared.Family.Has(capability.Trainer)
	was, now := p.Network.Architecture().LeafRows, next.Network.Architecture().LeafRows
	switch {
	case otherAdapter(p.Network, next.Network):
		return errors.New("an update cannot change an adapter's configuration or base model; " +
			newJobHint + " and the same model name")
	case trainer && encoded(p.Network.Spec()) != encoded(next.Network.Spec()):
		return errors.New("an update cannot change the tensors, inputs or classes of an external " +
			"trainer's model, because only a new job can start from " +
			"a file; " + newJobHint + " and the same model name")
	case p.Declared.FixedGroups && next.Declared.FixedGroups && now < was:
		return fmt.Errorf("architecture.leaf_rows cannot be lowered to %d from %d, because smaller "+
			"leaves would weaken the protection of secure aggregation; keep the current value, or %s",
			now, was, newJobHint)
	}
	return nil
}

// checkNewCode returns an error if an update adopts trainer code that the job's weights do not fit.
func (rs *Rounds) checkNewCode(ctx context.Context, j *state.Job, was, now *ParsedJob) error {
	if now.Declared.Code == "" || now.Declared.Code == was.Declared.Code || j.Model.IsZero() {
		return nil
	}
	m, err := rs.LoadModel(ctx, j.Model)
	switch {
	case err != nil || m.External == nil:
		return err
	case now.Code.Tensors != "" && now.Code.Tensors != m.External.TensorsDigest():
		return errors.New("the new trainer code has other tensors, so the weights do not fit; " +
			newJobHint + " and the same model name")
	}
	return now.checkImported(m)
}

// keepStart copies the starting model from the job's old settings (`was`) to its new settings (p).
// It keeps the initial weights only if they fit the new architecture.
func (p *ParsedJob) keepStart(was *ParsedJob) error {
	named, own := p.spec.Start, was.spec.Start
	if named != nil && (named.Model != own.GetModel() ||
		named.Version != 0 && named.Version != own.GetVersion()) {
		return errors.New("start applies only to a job's first run; later runs continue from the " +
			"served release. Remove start from the job file, and use choir model rollback to change the " +
			"served release")
	}
	p.spec.Start, p.spec.StartModel, p.spec.StartStatistics = own, nil, nil
	if sameParameters(p.Network, was.Network) {
		p.spec.StartModel, p.spec.StartStatistics = was.spec.StartModel, was.spec.StartStatistics
	}
	return nil
}

// reshapedBy reports whether the model files of the updated job (next) would differ from the
// current ones in more than their weights.
func (p *ParsedJob) reshapedBy(next *ParsedJob) bool {
	was, now := p.spec, next.spec
	return p.Schema != nil && (schemaDifference(p.Schema, next.Schema) != "" ||
		p.Schema.Inputs() != next.Schema.Inputs() ||
		encoded(p.Network.Spec()) != encoded(next.Network.Spec()) ||
		was.Unseen != now.Unseen || was.Alert != now.Alert || was.Unsure != now.Unsure)
}

// hasOutgrown reports whether the job's models can still be compared with model m, although m was
// trained with an older schema.
func (p *ParsedJob) hasOutgrown(m *model.Model) bool {
	return p.Schema != nil && m.Schema != nil && review.Comparable(p.Schema, m.Schema)
}

// updateBegins returns when a pending change to a job's settings takes effect, in Unix
// milliseconds. It returns 0 if there is no pending change, if the change is blocked, or while a
// run is in progress.
func (rs *Rounds) updateBegins(s *state.State, j *state.Job) int64 {
	if j.Update == nil || !j.BetweenRuns() || s.UpdateWaits(j) {
		return 0
	}
	now := rs.Config.Now().UnixMilli()
	_, trial := rs.trialOf(s, j, now)
	switch {
	case j.Wakes == 0:
		return now
	case j.Declared().Privacy.Protects():
		return j.Wakes
	// An operator has requested an immediate run, so the new settings apply now, regardless of the
	// interval between runs.
	case j.Wakes <= j.Ending.Time, j.Update.Restarts && !j.HasFixedSchedule():
		return now
	case trial, j.Ending.Failed+j.Ending.Held > 0, j.Why().Is(reasons.OnHold),
		s.HeldByRecall(j):
		// A trial is due, or the job is failing or on hold. Apply the new settings at once, because
		// they may fix the problem.
		return now
	}
	return max(j.WakesWithUpdate(), 1)
}

// NextRun returns when an idle recurring job starts its next run, in Unix milliseconds. It takes a
// pending change to the job's settings into account. It returns 0 if the job is not idle.
func (rs *Rounds) NextRun(s *state.State, j *state.Job) int64 {
	if j.Shown() != state.JobResting {
		return 0
	}
	return cmp.Or(rs.updateBegins(s, j), j.Wakes)
}

// updateIsDue reports whether a pending change to a job's settings should take effect now.
func (rs *Rounds) updateIsDue(s *state.State, j *state.Job) bool {
	at := rs.updateBegins(s, j)
	return at > 0 && at <= rs.Config.Now().UnixMilli()
}

// isHeldByUpdate reports whether a job must not open a round until a pending change to its settings
// has taken effect.
func isHeldByUpdate(j *state.Job) bool { return j.Update.Binds() || j.Update.AwaitsRegrouping() }

// WhyHeldByUpdate explains why a pending change to a job's settings prevents the job from opening a
// round. It returns nil if the job is not blocked in this way.
func (rs *Rounds) WhyHeldByUpdate(s *state.State, j *state.Job) *reasons.Reason {
	if !isHeldByUpdate(j) || !HasWork(j) || j.Active() != nil {
		return nil
	}
	why, fix := s.WhyUpdateWaits(j)
	switch {
	case why == "":
		return nil
	case j.Update.AwaitsRegrouping():
		return reasons.Advise("the job's switch to secure aggregation waits "+why, "; ", fix)
	}
	return reasons.Advise("no new round can start until an approved update that restricts the job "+
		"terms takes effect; the update waits "+why, "; ", fix)
}

// DescribeUpdate describes a pending change to a job's settings: what it changes and when it takes
// effect. The result is empty if no change is pending.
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
	if j.Update.Restarts {
		out.Changes = append(out.Changes, &choirv1.JobChange{Key: "restart",
			How: "the job ends its current run, and collects new statistics"})
	}
	if j.Update.Renews && !j.MayRenew() {
		how := "the job may collect its statistics again"
		if !j.Declared().Privacy.Protects() {
			how += ", train on recent rows only, and run trials"
		}
		out.Changes = append(out.Changes, &choirv1.JobChange{Key: "terms", How: how})
	}
	if !slices.Equal(j.Shareable, j.Update.Shareable) {
		out.Changes = append(out.Changes, &choirv1.JobChange{Key: "terms",
			How: "nodes may propose new values of " +
				cmp.Or(strings.Join(j.Update.Shareable, ", "), "no column")})
	}
	if why, fix := s.WhyUpdateWaits(j); why != "" {
		out.Waits = advice.Offer(&out.Offers, advice.New(why, "; ", fix))[0]
	}
	out.BeginsMs = rs.updateBegins(s, j)
	return out, nil
}

// PreviewUpdate loads the served model, and predicts how a job's first run with its new settings
// would start. It sets out.Replaces if the run's model would replace the served release without
// being compared to it, and out.Held if it would be held instead. It sets out.Anew if the run would train from scratch.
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
	leaves := ok && (recalled || !b.GetComparable())
	out.Replaces = leaves
	if leaves && err == nil {
		var r rival
		r, err = rs.rivalOf(ctx, s, p)
		out.Replaces = r.absent
		out.Held = r.incomparable
	}
	out.Anew = p.Schema != nil && (leaves || len(b.GetStart()) == 0) &&
		(recalled || j.Update.Reshapes || ok && j.PrefersFromScratch())
	out.Anew = out.Anew && !p.Declared.Family.Has(capability.Trainer) || j.Update.Restarts
	return err
}
