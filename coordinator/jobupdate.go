package coordinator

import (
	"bytes"
	"context"

	"choir.example/coordinator/internal/rounds"
	"choir.example/coordinator/state"
	"choir.example/internal/job/jobspec"
	"choir.example/internal/protocol"
	choirv1 "choir.example/proto/choir/v1"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// update commits new settings for a recurring job. It commits nothing if the job already has these
// settings.
func (c *Coordinator) update(
	ctx context.Context, req *choirv1.SubmitJobRequest,
) (*choirv1.SubmitJobReply, error) {
	const doing = "update job"
	if req.Spec != nil {
		return nil, status.Error(codes.InvalidArgument, doing+
			": the request must set either spec or update, not both")
	}
	req.Spec = req.Update
	name, s := req.Spec.Name, c.replica.State()
	j := s.Jobs[name]
	switch {
	case !protocol.JobUpdates.In(s.Speaks()):
		return nil, status.Errorf(codes.FailedPrecondition, "%s: this requires protocol version %d, "+
			"but the coordinators use protocol version %d; upgrade all coordinators", doing,
			protocol.JobUpdates.Version(), s.Speaks())
	case j == nil:
		return nil, status.Errorf(codes.NotFound, "job %q does not exist", name)
	case j.MustSpec().EveryMs == 0:
		return nil, status.Errorf(codes.FailedPrecondition, "%s %s: only recurring jobs can be "+
			"updated; submit a job with a different name, and set model: %s in its job file",
			doing, name, j.MustSpec().Model)
	case !protocol.SwitchToMasking.In(s.Speaks()) && !j.Declared().Guarded() &&
		jobspec.Declare(req.Spec).NeedsSets():
		return nil, status.Errorf(codes.FailedPrecondition, "%s %s: switching to secure aggregation "+
			"requires protocol version %d, but the coordinators use protocol version %d; upgrade all "+
			"coordinators",
			doing, name,
			protocol.SwitchToMasking.Version(), s.Speaks())
	}
	if err := c.reusePublicSets(ctx, j, req); err != nil {
		return nil, rpcError(doing, err)
	}
	if _, err := c.checkJob(ctx, doing, req, func() error { return nil }); err != nil {
		return nil, err
	}
	routine, err := c.routineOf(req)
	if err != nil {
		return nil, err
	}
	inheritDefaults(req, j.MustSpec())
	cmd := &choirv1.SubmitJob{Spec: req.Spec, TimeMs: c.deps.Now().UnixMilli(),
		Backtest: c.backtestOf(req), TableSettings: c.tableSettingsOf(req)}
	if err := c.rounds.PrepareUpdate(ctx, j, cmd, req); err != nil {
		return nil, status.Errorf(codes.FailedPrecondition, "%s %s: %v", doing, name, err)
	}
	if err := c.completeSubmission(ctx, doing, cmd, req.Spec); err != nil {
		return nil, err
	}
	done := func(s *state.State) bool {
		j := s.Jobs[name]
		return j != nil && (j.HasUpdate(cmd) || j.Update == nil && j.HasSettings(cmd)) &&
			(len(cmd.TableSettings) == 0 || bytes.Equal(currentTableSettings(j), cmd.TableSettings))
	}
	repeated := done(s)
	if req.DryRun {
		return c.previewUpdate(ctx, s, cmd, routine, repeated)
	}
	if !repeated {
		err = c.proposer.Commit(ctx,
			&choirv1.Command{Body: &choirv1.Command_SubmitJob{SubmitJob: cmd}}, done)
	}
	change, immediate := c.routineChange(j, routine)
	if err == nil && change != nil {
		err = c.proposer.Commit(ctx, change, nil)
	}
	if err != nil {
		return nil, rpcError(doing, err)
	}
	update, err := c.describeCommitted(ctx, j, cmd)
	if err != nil {
		return nil, rpcError("the job was updated, but the changes cannot be listed", err)
	}
	update.Repeated = repeated
	update.Immediate = c.withNextRun(c.replica.State(), name, immediate)
	reply := &choirv1.SubmitJobReply{Name: name, Update: update}
	// The updated job may now invite additional nodes, so repeat the privacy check for jobs that
	// are neither private nor masked. Coordinators could subtract such a job's results from another
	// job's masked sums, and so expose a node's values.
	if !jobspec.Declare(cmd.Spec).Guarded() {
		reply.Warnings = rounds.PlainJobWarnings(s, j)
	}
	return reply, nil
}

// inheritDefaults fills in a job update with the settings that the coordinators chose automatically
// when the job was submitted. Otherwise an update with the unchanged job file would look like a
// change.
func inheritDefaults(req *choirv1.SubmitJobRequest, present *choirv1.JobSpec) {
	spec := req.Spec
	if req.FitDuration && (present.LongestMs > 0 || present.DurationMs != spec.DurationMs) {
		spec.LongestMs = uint64(rounds.MaxAttemptDuration.Milliseconds())
	}
	if jobspec.IsOutline(present) {
		spec.Protocol = max(spec.Protocol, protocol.LargeJobs.Version())
	}
	if len(present.StartStatistics) > 0 && protocol.ImputationValues.In(present.Protocol) &&
		// The current job requires the protocol feature ImputationValues, although its settings do
		// not need it. So the column statistics of its starting model must need it, and the updated
		// job must keep the current protocol version.
		!protocol.ImputationValues.In(state.SpecNeeds(present)) {
		spec.Protocol = max(spec.Protocol, present.Protocol)
	}
}

// describeCommitted describes a committed job update, which may already have taken effect. `before`
// is the job as it was before the update.
func (c *Coordinator) describeCommitted(
	ctx context.Context, before *state.Job, cmd *choirv1.SubmitJob,
) (*choirv1.JobUpdate, error) {
	if before.HasSettings(cmd) {
		return &choirv1.JobUpdate{}, nil
	}
	s := c.replica.State()
	j := s.Jobs[before.Name]
	begun := j == nil || !j.HasUpdate(cmd)
	if begun {
		then := *before
		j, then.Update = &then, state.UpdateOf(cmd)
	}
	out, err := c.rounds.DescribeUpdate(ctx, s, j)
	if err != nil {
		return nil, err
	}
	if begun {
		out.Waits, out.BeginsMs = "", cmd.TimeMs
	}
	return out, c.rounds.PreviewUpdate(ctx, s, j, out)
}

// addUpdate adds a job's specification, and any pending change of its settings, to the job's
// status.
func (c *Coordinator) addUpdate(
	ctx context.Context, s *state.State, j *state.Job, out *choirv1.JobStatus,
) {
	out.Spec, out.TableSettings = j.MustSpec(), currentTableSettings(j)
	if j.Update == nil {
		return
	}
	out.PendingSpec = j.Update.MustSpec()
	var err error
	if out.Update, err = c.rounds.DescribeUpdate(ctx, s, j); err != nil {
		out.Notes = append(out.Notes, "the job has a pending update: "+err.Error())
	}
}
