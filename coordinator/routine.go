package coordinator

import (
	"cmp"
	"fmt"
	"time"

	"choir.example/internal/job/timetable"
	"choir.example/internal/state"
	"choir.example/privacy/audit"
	choirv1 "choir.example/proto/choir/v1"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// routineOf validates a request's routine and adds its start times. A request without one, such as
// a merge of new values, keeps the job's routine. The result is nil if neither has one.
func (c *Coordinator) routineOf(req *choirv1.SubmitJobRequest) (*choirv1.JobRoutine, error) {
	r := req.Routine
	if j := c.replica.State().Jobs[req.Spec.Name]; r == nil && j != nil {
		r = &choirv1.JobRoutine{At: j.Routine.At, KeepReleases: j.Routine.KeepReleases}
	}
	if r == nil {
		return nil, nil
	}
	starts, err := timetable.New(r.At, c.deps.Now())
	if err := cmp.Or(err, timetable.Check(r.At, req.Spec.EveryMs)); err != nil {
		return nil, status.Errorf(codes.InvalidArgument, "job %s: %v", req.Spec.Name, err)
	}
	return &choirv1.JobRoutine{At: r.At, KeepReleases: r.KeepReleases, StartsMs: starts}, nil
}

// routineChange returns the command that gives a job the routine r, and the keys that it changes.
// Both are nil if r is nil or changes nothing.
func (c *Coordinator) routineChange(
	j *state.Job, r *choirv1.JobRoutine,
) (_ *choirv1.Command, changes []*choirv1.JobChange) {
	add := func(key, was, now string) {
		if r != nil && was != now {
			changes = append(changes, &choirv1.JobChange{Key: key, How: "from " + was + " to " + now})
		}
	}
	limit := func(n uint32) string {
		if n == 0 {
			return "all"
		}
		return fmt.Sprint(n)
	}
	add("at", cmp.Or(j.Routine.At, "none"), cmp.Or(r.GetAt(), "none"))
	add("keep_releases", limit(j.Routine.KeepReleases), limit(r.GetKeepReleases()))
	if changes == nil {
		return nil, nil
	}
	return &choirv1.Command{Body: &choirv1.Command_ControlJob{ControlJob: &choirv1.ControlJob{
		Job: j.Name, Action: audit.ActionRoutine, Routine: r, TimeMs: c.deps.Now().UnixMilli(),
	}}}, changes
}

// withNextRun adds the time of a job's next run in s to a change of `at`.
func (c *Coordinator) withNextRun(
	s *state.State, job string, changes []*choirv1.JobChange,
) []*choirv1.JobChange {
	if len(changes) == 0 || changes[0].Key != "at" || s.Jobs[job] == nil {
		return changes
	}
	if next := c.rounds.NextRun(s, s.Jobs[job]); next > 0 {
		changes[0].How += "; next run at " + time.UnixMilli(next).UTC().Format("2006-01-02 15:04 MST")
	}
	return changes
}
