package coordinator

import (
	"context"

	"choir.example/coordinator/internal/rounds"
	"choir.example/internal/present/advice"
	"choir.example/internal/rpc"
	"choir.example/internal/state"
	choirv1 "choir.example/proto/choir/v1"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// checkMasks refuses a new job that cannot have the default masks, or that would undo the masks of
// other jobs without confirmation.
func checkMasks(s *state.State, req *choirv1.SubmitJobRequest, cmd *choirv1.SubmitJob) error {
	if s.Jobs[req.Spec.Name] != nil {
		return nil // the commit reports that the job exists
	}
	table := s.TableFor(cmd)
	if req.MaskedByDefault {
		if err := rounds.CheckDefaultMasks(s, table, req.Spec); err != nil {
			return rpc.WithReason(status.Errorf(codes.FailedPrecondition,
				"submit job: new jobs are masked by default, but this one cannot be: %v", err),
				rpc.CannotMask)
		}
	}
	if err := rounds.CheckUnmasking(s, table, req.Spec, nil); err != nil && !req.Unmask {
		return unmaskingError("submit job", err)
	}
	return nil
}

// unmaskingError converts an error of rounds.CheckUnmasking to a gRPC error.
func unmaskingError(doing string, err error) error {
	return rpc.WithReason(status.Errorf(codes.FailedPrecondition, "%s: %v", doing, err),
		rpc.Unmasks)
}

// pauseUnconfirmed pauses the jobs of rounds.UnconfirmedJobs, because resuming them takes the
// confirmation. It returns a warning for each job.
func (c *Coordinator) pauseUnconfirmed(ctx context.Context, jobs []string) (all []advice.Text) {
	for _, name := range jobs {
		_, err := operatorsService{Coordinator: c}.ControlJob(ctx,
			&choirv1.ControlJobRequest{Name: name, Action: state.ActionPause})
		if err != nil {
			all = append(all, advice.New("the plain updates of job ", name,
				" would undo this job's masks, ",
				"and it could not be paused; run ", advice.Choir("job pause JOB", name)))
			continue
		}
		all = append(all, advice.New("paused job ", name,
			" before its first round, because its plain ",
			"updates would undo this job's masks; if the nodes' owners accept that, run ",
			advice.Choir("job resume JOB --unmask", name)))
	}
	return all
}
