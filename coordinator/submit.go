package coordinator

import (
	"cmp"
	"context"
	"errors"

	"choir.example/coordinator/internal/blobs"
	"choir.example/coordinator/internal/rounds"
	"choir.example/internal/job"
	"choir.example/internal/job/jobspec"
	"choir.example/internal/job/mechanism"
	"choir.example/internal/platform/memory"
	"choir.example/internal/present/advice"
	"choir.example/internal/rpc"
	"choir.example/internal/state"
	choirv1 "choir.example/proto/choir/v1"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"
)

// checkMemory returns the memory in bytes that a new job needs, or an error if the job is too large
// for this coordinator.
func (c *Coordinator) checkMemory(spec *choirv1.JobSpec, file uint64) (int64, error) {
	bytes, err := c.rounds.Memory.Check(spec, int64(min(file, blobs.MaxBytes)))
	if err != nil {
		return 0, status.Errorf(codes.FailedPrecondition, "submit job: %v", err)
	}
	return bytes, nil
}

// SubmitJob commits a new job to the Raft log, after which the job starts automatically. If
// req.Update is set, it submits new settings for an existing job instead.
func (c operatorsService) SubmitJob(
	ctx context.Context, req *choirv1.SubmitJobRequest,
) (*choirv1.SubmitJobReply, error) {
	if jobspec.IsQuery(req.Spec) || jobspec.IsQuery(req.Update) {
		return nil, status.Error(codes.InvalidArgument,
			"submit job: the specification is a query; use Queries.Ask")
	}
	if req.Update != nil {
		return c.update(ctx, req)
	}
	return c.submit(ctx, req, func() error { return c.rounds.StartFromRelease(ctx, req.Spec) })
}

// submit validates and commits a job. The `start` callback sets the job's initial model, if the job
// has one.
func (c *Coordinator) submit(
	ctx context.Context, req *choirv1.SubmitJobRequest, start func() error,
) (*choirv1.SubmitJobReply, error) {
	needs, err := c.checkJob(ctx, "submit job", req, start)
	if err != nil {
		return nil, err
	}
	if req.FitDuration {
		req.Spec.LongestMs = uint64(rounds.MaxAttemptDuration.Milliseconds())
	}
	cmd := &choirv1.SubmitJob{Spec: req.Spec, TimeMs: c.deps.Now().UnixMilli(),
		Backtest: c.backtestOf(req), TableSettings: c.tableSettingsOf(req)}
	if cmd.Routine, err = c.routineOf(req); err != nil {
		return nil, err
	}
	if cmd.Keys, err = keysOf(req); err != nil {
		return nil, err
	}
	if cmd.Baseline, err = c.rounds.FirstBaseline(ctx, req.Spec); err != nil {
		return nil, rpcError("submit job", err)
	}
	gate, err := c.rounds.AnnounceGate(ctx, req.Spec)
	if err != nil {
		return nil, rpcError("submit job", err)
	}
	cmd.Backtests = req.WantsBacktest && c.canBacktest(cmd, req.Spec)
	cmd.Renews = renewsByDefault(req.Spec)
	if err := c.completeSubmission(ctx, "submit job", cmd, req.Spec); err != nil {
		return nil, err
	}
	before := c.replica.State()
	if err := checkMasks(before, req, cmd); err != nil {
		return nil, err
	}
	if err := c.requireOfficer(ctx); err != nil {
		return nil, rpcError("submit job", err)
	}
	err = c.proposer.Commit(ctx, &choirv1.Command{Body: &choirv1.Command_SubmitJob{SubmitJob: cmd},
		Weights: c.rounds.Weights(ctx, req.Spec.StartModel)},
		func(s *state.State) bool { return isSubmitted(s, cmd.Spec) })
	if errors.Is(err, state.ErrExists) && c.replica.State().Deleted[req.Spec.Name] {
		return nil, rpc.WithReason(rpcError("submit job", err), rpc.NameDeleted)
	}
	if err != nil {
		return nil, rpcError("submit job", err)
	}
	if s, err := jobspec.Settings(req.Spec); err == nil {
		c.deps.Log.Info("submitted a job with "+mechanism.Of(s.Privacy).Guarantee(s.Privacy),
			"job", req.Spec.Name, "memory", memory.FormatSize(needs))
	}
	s := c.replica.State()
	j := s.Jobs[req.Spec.Name]
	var offers []byte
	paused := c.pauseUnconfirmed(ctx, rounds.UnconfirmedJobs(before, s, j))
	warnings := advice.Offer(&offers, append(rounds.PrivacyWarnings(s, j), paused...)...)
	if gate != "" {
		warnings = append(warnings, gate)
	}
	return &choirv1.SubmitJobReply{Name: req.Spec.Name,
		Warnings: append(warnings, rounds.FleetWarnings(s, j)...), Offers: offers}, nil
}

// checkJob validates a job, stores its public datasets and returns the memory that the job needs.
func (c *Coordinator) checkJob(
	ctx context.Context, doing string, req *choirv1.SubmitJobRequest, start func() error,
) (needs int64, err error) {
	if needs, err = c.checkMemory(req.Spec, 0); err != nil {
		return 0, err
	}
	if err := c.rounds.CheckEncoders(ctx, req.Spec); err != nil {
		return 0, encoderError(doing, err)
	}
	sets, err := rounds.TakePublicSets(req)
	if err == nil {
		err = start()
	}
	if err == nil {
		err = cmp.Or(state.CheckSpec(req.Spec), job.CheckBacktest(req.Backtest))
	}
	if err == nil && !jobspec.IsQuery(req.Spec) {
		err = c.rounds.CheckPublicSets(req.Spec, sets)
	}
	if err != nil {
		return 0, status.Errorf(codes.InvalidArgument, "%s: %v", doing, err)
	}
	for _, s := range sets {
		if _, err := c.rounds.StoreBlob(ctx, s.CSV); err != nil {
			return 0, rpcError(doing, err)
		}
	}
	return needs, nil
}

// completeSubmission fills in the remaining fields of a SubmitJob command, such as the privacy
// costs. The job terms are later derived from these fields (in state.Apply). If the command is too
// large for a Raft log entry, the schema is moved into a blob. `whole` is cmd.Spec with its full
// schema.
func (c *Coordinator) completeSubmission(
	ctx context.Context, doing string, cmd *choirv1.SubmitJob, whole *choirv1.JobSpec,
) (err error) {
	cmd.By = caller(ctx).Name
	cmd.Prices, err = state.Prices(cmd.Spec)
	if err == nil {
		cmd.Reads, err = state.Reads(whole)
	}
	if err == nil {
		cmd.Reads.Shareable, err = shareableColumns(c.replica.State(), cmd)
	}
	if err != nil {
		return status.Errorf(codes.InvalidArgument, "%s: %v", doing, err)
	}
	return c.offloadSchema(ctx, cmd)
}

// renewsByDefault reports whether a new job's terms should permit later runs to collect new column
// statistics. It is true only for recurring masked jobs without differential privacy. Unprotected
// jobs do not need the permission, and private jobs never collect new statistics automatically.
func renewsByDefault(spec *choirv1.JobSpec) bool {
	return spec.EveryMs > 0 && len(spec.Schema) > 0 && jobspec.Declare(spec).NeedsSets()
}

// isSubmitted reports whether the state holds a job with exactly this specification.
func isSubmitted(s *state.State, spec *choirv1.JobSpec) bool {
	j, ok := s.Jobs[spec.Name]
	return ok && proto.Equal(j.MustSpec(), spec)
}
