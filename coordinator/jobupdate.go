package coordinator

import (
	"bytes"
	"context"
	"slices"

	"choir.example/coordinator/internal/rounds"
	"choir.example/internal/protocol"
	"choir.example/internal/state"
	choirv1 "choir.example/proto/choir/v1"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"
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
	case j == nil:
		return nil, status.Errorf(codes.NotFound, "job %q does not exist", name)
	case j.MustSpec().EveryMs == 0:
		return nil, status.Errorf(codes.FailedPrecondition, "%s %s: only recurring jobs can be "+
			"updated; submit a job with a different name, and set model: %s in its job file",
			doing, name, j.MustSpec().Model)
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
	if req.FitDuration {
		req.Spec.LongestMs = uint64(rounds.MaxAttemptDuration.Milliseconds())
	}
	cmd := &choirv1.SubmitJob{Spec: req.Spec, TimeMs: c.deps.Now().UnixMilli(),
		Backtest: c.backtestOf(req), TableSettings: c.tableSettingsOf(req)}
	if cmd.Keys, err = keysOf(req); err != nil {
		return nil, err
	}
	if err := c.rounds.PrepareUpdate(ctx, j, cmd, req); err != nil {
		return nil, status.Errorf(codes.FailedPrecondition, "%s %s: %v", doing, name, err)
	}
	cmd.Backtests = j.IsBacktesting() && c.canBacktest(cmd, req.Spec)
	if err := c.completeSubmission(ctx, doing, cmd, req.Spec); err != nil {
		return nil, err
	}
	keepPendingProtocol(cmd, j)
	hasSettings := func(s *state.State) bool {
		j := s.Jobs[name]
		return j != nil && (j.HasUpdate(cmd) || j.Update == nil && j.HasSettings(cmd)) &&
			(len(cmd.TableSettings) == 0 || bytes.Equal(currentTableSettings(j), cmd.TableSettings))
	}
	done := func(s *state.State) bool {
		return hasSettings(s) && !s.ReplacesBacktest(s.Jobs[name], cmd) &&
			(len(cmd.Keys) == 0 || slices.Equal(s.Jobs[name].LatestKeys(), cmd.Keys))
	}
	repeated := hasSettings(s)
	if !repeated && !req.Unmask {
		running := j.MustSpec()
		if j.Update.AwaitsRegrouping() { // the job may have been resumed only for its switch to masks
			running = nil
		}
		if err := rounds.CheckUnmasking(s, j.Table, req.Spec, running); err != nil {
			return nil, unmaskingError(doing, err)
		}
	}
	if req.DryRun {
		return c.previewUpdate(ctx, s, cmd, routine, repeated)
	}
	if !done(s) {
		err = c.proposer.Commit(ctx,
			&choirv1.Command{Body: &choirv1.Command_SubmitJob{SubmitJob: cmd}}, done)
	}
	change, immediate := c.routineChange(j, routine)
	immediate = append(immediate, backtestChange(s, j, cmd)...)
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
	return &choirv1.SubmitJobReply{Name: name, Update: update}, nil
}

// keepPendingProtocol makes cmd repeat the job's pending update if the two differ only in protocol
// versions that every node supports. The update then keeps its approval.
func keepPendingProtocol(cmd *choirv1.SubmitJob, j *state.Job) {
	if j.Update == nil {
		return
	}
	pending := j.Update.MustSpec()
	if max(pending.Protocol, cmd.Spec.Protocol) > protocol.Floor {
		return
	}
	spec := proto.CloneOf(cmd.Spec)
	spec.Protocol = pending.Protocol
	if proto.Equal(spec, pending) {
		cmd.Spec = spec
	}
}

// Limits on the keys of a job file, which has fewer and shorter ones.
const (
	maxJobKeys     = 512
	maxJobKeyBytes = 64
)

// keysOf returns the validated keys of the job's file.
func keysOf(req *choirv1.SubmitJobRequest) ([]string, error) {
	tooLong := func(key string) bool { return len(key) > maxJobKeyBytes }
	if len(req.Keys) > maxJobKeys || slices.ContainsFunc(req.Keys, tooLong) {
		return nil, status.Errorf(codes.InvalidArgument, "job %s: expected at most %d keys of at most "+
			"%d bytes", req.Spec.Name, maxJobKeys, maxJobKeyBytes)
	}
	return req.Keys, nil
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
	out.Keys = j.Keys
	out.KeepReleases = j.Routine.KeepReleases
	if j.Update == nil {
		return
	}
	out.PendingSpec = j.Update.MustSpec()
	out.PendingKeys = j.Update.Keys
	var err error
	if out.Update, err = c.rounds.DescribeUpdate(ctx, s, j); err != nil {
		out.Notes = append(out.Notes, "the job has a pending update: "+err.Error())
	}
}
