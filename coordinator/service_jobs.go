package coordinator

import (
	"context"
	"fmt"
	"maps"
	"math"
	"slices"

	"choir.example/coordinator/internal/cluster"
	"choir.example/coordinator/internal/rounds"
	"choir.example/internal/rpc"
	"choir.example/internal/state"
	choirv1 "choir.example/proto/choir/v1"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// ListJobs lists jobs in name order, without their rounds. It omits queries that have ended.
func (c operatorsService) ListJobs(
	ctx context.Context, req *choirv1.ListJobsRequest,
) (*choirv1.ListJobsReply, error) {
	s := c.replica.State()
	names, next := paginate(s.ListedJobs(), nameKey, req)
	var jobs []*state.Job
	for _, name := range names {
		jobs = append(jobs, s.Jobs[name])
	}
	statuses := c.statuses(ctx, s, jobs...)
	for i, j := range jobs {
		statuses[i].Runs = s.RunStatuses(j, 1)
	}
	return &choirv1.ListJobsReply{Jobs: statuses, NextPageToken: next}, nil
}

// ControlJob pauses, resumes, stops or continues a job. The action takes effect between two steps
// of a round.
func (c operatorsService) ControlJob(
	ctx context.Context, req *choirv1.ControlJobRequest,
) (*choirv1.ControlJobReply, error) {
	before := c.replica.State()
	was, ok := before.Jobs[req.Name]
	if !ok {
		return nil, status.Errorf(codes.NotFound, "job %q does not exist", req.Name)
	}
	if req.Action == state.ActionContinue {
		// Reject the request if the job is currently unable to start a run. If WhyCannotRun returns
		// an error, accept the request. The run will then fail, and the job's status will show the
		// cause.
		why, _ := c.rounds.WhyCannotRun(ctx, before, was)
		if why != "" {
			return nil, status.Errorf(codes.FailedPrecondition, "job %s cannot start a run: %s",
				req.Name, why)
		}
	}
	if err := checkRestart(before, was, req); err != nil {
		return nil, err
	}
	cmd := &choirv1.Command{Body: &choirv1.Command_ControlJob{ControlJob: &choirv1.ControlJob{
		Job: req.Name, Action: req.Action, Rounds: req.Rounds, KeepModels: req.KeepModels,
		ForProtection: req.ForProtection,
	}}}
	c.rounds.Measure(ctx, cmd)
	// proposer.Commit retries the command if the leader's response is lost. If the first try
	// restarted the job, the retry is rejected because the job is already running. The `goesOn`
	// callback lets Commit recognise this case as a success.
	goesOn := func(s *state.State) bool {
		return req.Action == state.ActionContinue && was.Ended() && !s.Jobs[req.Name].Ended()
	}
	if err := c.proposer.Commit(ctx, cmd, goesOn); err != nil {
		noRounds := cluster.IsRefusal(err) && req.Action == state.ActionContinue &&
			was.State == state.JobFinished && req.Rounds == 0
		if req.Action == state.ActionContinue && was.State == state.JobPaused {
			err = fmt.Errorf("%w; run choir job resume %s", err, req.Name)
		}
		err = rpcError("control job", err)
		if noRounds {
			err = rpc.WithReason(err, rpc.NoRounds)
		}
		return nil, err
	}
	j, ok := c.replica.State().Jobs[req.Name]
	if !ok { // the job was deleted in the meantime
		return &choirv1.ControlJobReply{}, nil
	}
	early := req.Action == state.ActionContinue && was.Shown() == state.JobResting
	return &choirv1.ControlJobReply{Rounds: j.MustSpec().Rounds, Early: early}, nil
}

// checkRestart applies rounds.CheckUnmasking to a request that lets a job open rounds again.
func checkRestart(s *state.State, j *state.Job, req *choirv1.ControlJobRequest) error {
	restarts := req.Action == state.ActionResume && j.State == state.JobPaused ||
		req.Action == state.ActionContinue && (j.Ended() || j.Stopping)
	if !restarts || req.Unmask {
		return nil
	}
	spec := j.MustSpec()
	if j.Update != nil { // no unmasked round opens while a switch to masks is pending
		spec = j.Update.MustSpec()
	}
	spec.Rounds += req.Rounds
	if err := rounds.CheckUnmasking(s, j.Table, spec, nil); err != nil {
		return unmaskingError(req.Action+" job "+j.Name, err)
	}
	return nil
}

// DeleteJob deletes a job that has ended.
func (c upkeepService) DeleteJob(
	ctx context.Context, req *choirv1.DeleteJobRequest,
) (*choirv1.DeleteJobReply, error) {
	if _, ok := c.replica.State().Jobs[req.Name]; !ok {
		return nil, status.Errorf(codes.NotFound, "job %q does not exist", req.Name)
	}
	cmd := &choirv1.Command{Body: &choirv1.Command_DeleteJob{
		DeleteJob: &choirv1.DeleteJob{Job: req.Name, TimeMs: c.deps.Now().UnixMilli()}}}
	if err := c.proposer.Commit(ctx, cmd,
		func(s *state.State) bool { return s.Deleted[req.Name] }); err != nil {
		return nil, rpcError("delete job", err)
	}
	return &choirv1.DeleteJobReply{}, nil
}

// DeleteRelease deletes the files of a release.
func (c upkeepService) DeleteRelease(
	ctx context.Context, req *choirv1.DeleteReleaseRequest,
) (*choirv1.DeleteReleaseReply, error) {
	if _, ok := c.replica.State().Release(req.Model, req.Version); !ok || req.Version == 0 {
		return nil, status.Errorf(codes.NotFound, "model %q has no release %d", req.Model, req.Version)
	}
	cmd := &choirv1.Command{Body: &choirv1.Command_DeleteRelease{DeleteRelease: &choirv1.DeleteRelease{
		Model: req.Model, Version: req.Version, TimeMs: c.deps.Now().UnixMilli()}}}
	if err := c.proposer.Commit(ctx, cmd, nil); err != nil {
		return nil, rpcError("delete release", err)
	}
	return &choirv1.DeleteReleaseReply{}, nil
}

// ListReleases lists releases by model name, with each model's newest release first.
func (c operatorsService) ListReleases(
	_ context.Context, req *choirv1.ListReleasesRequest,
) (*choirv1.ListReleasesReply, error) {
	releases := c.replica.State().Releases
	var all []*choirv1.ReleaseRequest
	for _, model := range slices.Sorted(maps.Keys(releases)) {
		for _, r := range slices.Backward(releases[model]) {
			all = append(all, &choirv1.ReleaseRequest{Model: model, Version: r.Version})
		}
	}
	part, next := paginate(all, func(r *choirv1.ReleaseRequest) string {
		return fmt.Sprintf("%s %020d", r.Model, math.MaxUint64-r.Version)
	}, req)
	reply := &choirv1.ListReleasesReply{NextPageToken: next}
	for _, named := range part {
		r, err := c.release(named)
		if err != nil {
			return nil, err
		}
		reply.Releases = append(reply.Releases, r)
	}
	return reply, nil
}
