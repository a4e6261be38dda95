package coordinator

import (
	"bytes"
	"context"

	"choir.example/internal/state"
	choirv1 "choir.example/proto/choir/v1"
)

// previewUpdate describes a job update without committing it.
func (c *Coordinator) previewUpdate(
	ctx context.Context, s *state.State, cmd *choirv1.SubmitJob, routine *choirv1.JobRoutine,
	repeated bool,
) (_ *choirv1.SubmitJobReply, err error) {
	const doing = "check job update"
	change, immediate := c.routineChange(s.Jobs[cmd.Spec.Name], routine)
	backtest := backtestChange(s, s.Jobs[cmd.Spec.Name], cmd)
	immediate = append(immediate, backtest...)
	if !repeated || backtest != nil {
		s, err = c.proposer.Preview(ctx, s,
			&choirv1.Command{Body: &choirv1.Command_SubmitJob{SubmitJob: cmd}})
	}
	if err == nil && change != nil {
		s, err = c.proposer.Preview(ctx, s, change)
	}
	if err != nil {
		return nil, rpcError(doing, err)
	}
	j := s.Jobs[cmd.Spec.Name]
	update, err := c.rounds.DescribeUpdate(ctx, s, j)
	if err == nil && j.Update != nil {
		err = c.rounds.PreviewUpdate(ctx, s, j, update)
	}
	if err != nil {
		return nil, rpcError(doing, err)
	}
	update.Repeated, update.Immediate = repeated, c.withNextRun(s, j.Name, immediate)
	return &choirv1.SubmitJobReply{Name: j.Name, Update: update}, nil
}

// reusePublicSets lets a job update refer to the job's own public datasets by their blob ids, so
// that an operator does not need the files. It puts those datasets into the request.
func (c *Coordinator) reusePublicSets(
	ctx context.Context, j *state.Job, req *choirv1.SubmitJobRequest,
) error {
	reuse := func(stored []byte, id, set *[]byte) (err error) {
		if len(stored) > 0 && bytes.Equal(stored, *id) {
			*id = nil
			*set, err = c.blobs.Get(ctx, state.Digest(stored))
		}
		return err
	}
	specs := j.Specs()
	latest := specs[len(specs)-1]
	if err := reuse(latest.Validation, &req.Spec.Validation, &req.Validation); err != nil {
		return err
	}
	return reuse(latest.Public, &req.Spec.Public, &req.Public)
}
