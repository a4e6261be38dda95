package coordinator

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"choir.example/coordinator/internal/rounds"
	"choir.example/internal/job/jobspec"
	"choir.example/internal/present/advice"
	"choir.example/internal/reasons"
	"choir.example/internal/reasons/reasonpb"
	"choir.example/internal/state"
	"choir.example/model/task"
	"choir.example/privacy/audit"
	choirv1 "choir.example/proto/choir/v1"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// GetJob returns the status of a job.
func (c operatorsService) GetJob(
	ctx context.Context, req *choirv1.GetJobRequest,
) (*choirv1.JobStatus, error) {
	s := c.replica.State()
	j, ok := s.Jobs[req.Name]
	if !ok {
		return nil, status.Errorf(codes.NotFound, "job %q does not exist", req.Name)
	}
	out := c.statuses(ctx, s, j)[0]
	addRounds(out, j, requestedAttempts(req, j), c.deps.Now())
	// A job's rounds are returned in pages, and req.Before is 0 for the first page. Only that page
	// includes the details below.
	if req.Before == 0 {
		c.addSchemaFit(ctx, s, j, out)
		c.addUpdate(ctx, s, j, out)
		out.Runs = s.RunStatuses(j, req.Runs)
		out.SetCandidates = rounds.SetCandidates(s, j)
		out.TrainerFailures = c.trainerFailures(ctx, s, j)
		for _, r := range s.TermRecords(j.Name) {
			out.TermRecords = append(out.TermRecords, audit.Encode(r))
		}
	}
	return out, nil
}

// WatchJob streams a job's status until the job ends. It sends a new status whenever the job or its
// reason for waiting changes, but combines the changes within a progressInterval.
func (c operatorsService) WatchJob(
	req *choirv1.GetJobRequest, stream choirv1.Operators_WatchJobServer,
) error {
	var sent *state.Job
	var sentAt time.Time
	lastReported, due := "", false
	tick := time.NewTicker(rounds.WaitReasonInterval)
	defer tick.Stop()
	for {
		freshnessChanged, staleErr := c.freshness.status()
		if staleErr != nil {
			return status.Errorf(codes.Unavailable, "watch job: %v", staleErr)
		}
		changed := c.replica.Changed()
		s := c.replica.State()
		j, ok := s.Jobs[req.Name]
		if !ok {
			return status.Errorf(codes.NotFound, "job %q does not exist", req.Name)
		}
		// `wake` fires when a change that was held back is due.
		var wake <-chan time.Time
		if wait := progressInterval(sent, j) - time.Since(sentAt); j != sent && wait > 0 {
			wake = time.After(wait)
		}
		heldBack := wake != nil
		if j != sent && !heldBack || due {
			now := c.statuses(stream.Context(), s, j)[0]
			if j != sent || now.Reason != lastReported || len(now.Slow) > 0 {
				attempts := requestedAttempts(req, j)
				if req.Changes && sent != nil {
					var err error
					if attempts, err = unsentAttempts(sent, j); err != nil {
						return err
					}
				}
				addRounds(now, j, attempts, c.deps.Now())
				if j.Ended() || now.State == state.JobResting {
					c.addSchemaFit(stream.Context(), s, j, now)
				}
				if err := stream.Send(now); err != nil {
					return err
				}
			}
			sent, sentAt, lastReported, due = j, time.Now(), now.Reason, false
		}
		if j.Ended() {
			return nil
		}
		select {
		case <-changed:
		case <-wake:
		case <-freshnessChanged:
		case <-tick.C:
			due = rounds.WaitsForNodes(j) || j.Active() != nil || j.Ending.Outcome == state.RunHeld ||
				len(j.Fixed) > 0 && j.Wakes <= c.deps.Now().UnixMilli()
		case <-stream.Context().Done():
			return stream.Context().Err()
		case <-c.stopping:
			return status.Error(codes.Unavailable, "this coordinator is stopping")
		}
	}
}

// largeCohort is the cohort size at which WatchJob reports progress less often. Building a status
// is expensive, because it queries all coordinators about all nodes.
const largeCohort = 100

// progressInterval returns how long after its last status WatchJob may hold back a change to a job.
// Only changes during an attempt are held back, because a fast round makes several in milliseconds.
func progressInterval(was, now *state.Job) time.Duration {
	switch r := now.Active(); {
	case was == nil || was.Attempts() != now.Attempts() || now.Ended() || r == nil:
		return 0
	case r.Phase == state.PhaseOpen && r.Invited >= largeCohort:
		return rounds.WaitReasonInterval
	}
	return 100 * time.Millisecond
}

// attemptRange is the half-open range [from, to) of a job's attempts.
type attemptRange struct{ from, to int }

// requestedAttempts returns the range of attempts that req selects.
func requestedAttempts(req *choirv1.GetJobRequest, j *state.Job) attemptRange {
	to := len(j.Rounds)
	if req.Before > 0 {
		to = int(min(uint64(to), req.Before))
	}
	if req.Last == 0 {
		return attemptRange{0, to}
	}
	return attemptRange{max(0, to-int(req.Last)), to}
}

// maxResentAttempts is the maximum number of attempts in a WatchJob message that resends a job's
// whole history. Such a message is then at most about 1 MB.
const maxResentAttempts = 8192

// unsentAttempts returns the range of a job's attempts that WatchJob must send next. `sent` is the
// version of the job that the client last received. The range covers the attempts that were still
// open in that version, and all newer attempts.
//
// Attempts are identified by their index in the job's history. Dropping old attempts from the
// history shifts the indexes, so in that case the range covers all attempts.
func unsentAttempts(sent, j *state.Job) (attemptRange, error) {
	switch {
	case sent.Dropped == j.Dropped:
		return attemptRange{settledAttempts(sent.Rounds), len(j.Rounds)}, nil
	case len(j.Rounds) > maxResentAttempts:
		return attemptRange{}, status.Error(codes.Unavailable,
			"old rounds were dropped from the job's history; start watching the job again")
	}
	return attemptRange{0, len(j.Rounds)}, nil
}

// settledAttempts returns how many of the attempts that WatchJob has sent to a client had already
// ended. An attempt that has ended never changes, so it need not be sent again.
func settledAttempts(sent []*state.Round) int {
	if i := slices.IndexFunc(sent, func(r *state.Round) bool { return !r.Over() }); i >= 0 {
		return i
	}
	return len(sent)
}

// jobStatus returns a job's status without its rounds.
func jobStatus(s *state.State, j *state.Job) *choirv1.JobStatus {
	out := &choirv1.JobStatus{Name: j.Name, State: j.Shown(), Round: j.Trained, EarlyRound: j.Early,
		BestRound: j.Best.Round}
	out.Release, _ = s.Result(j)
	if held, ok := s.HeldRelease(j); ok {
		out.Held = held.Version
	}
	out.FailedRuns = j.Ending.Failed
	out.Reason, out.Cause = reasonpb.Encode(reasons.Join(s.Why(j), canaryNote(s, j)))
	made, ok := s.Made(j)
	out.ReleaseRecalled = out.Release > 0 && made.Recalled > 0
	if ok && (j.State == state.JobFinished || j.Wakes > 0) {
		out.Variants, out.ReleasedRound = variantStatuses(made), made.Round
		out.Standing = s.Standing(made)
	}
	spec, terms := j.MustSpec(), j.Stated()
	out.UpdatePending = j.Update != nil
	out.ReleasesBest = jobspec.ReleasesBest(spec)
	out.Purpose, out.Terms = terms.Purpose, terms.String()
	if note := j.Declared().Protection.Start; note != "" && len(spec.StartModel) > 0 {
		out.Terms += "; " + note
	}
	out.ApprovedBy, out.Review = j.Approved, j.Review.Message()
	out.Epsilon, out.EpsilonHonestPeers = s.Epsilons(j)
	return out
}

// addRounds adds the status of the given range of a job's attempts to out.
func addRounds(out *choirv1.JobStatus, j *state.Job, part attemptRange, now time.Time) {
	kept := map[*state.Round]bool{}
	for _, r := range j.Kept() {
		kept[r] = true
	}
	out.Earlier = uint64(part.from)
	labelTask := sync.OnceValue(func() task.Task { return jobspec.Task(j.MustSpec()) })
	for _, r := range j.Rounds[part.from:part.to] {
		rs := &choirv1.RoundStatus{
			Round: r.Number, Attempt: r.Attempt, Kind: r.Kind, State: r.Phase, Reason: r.Reason,
			Invited: r.Invited, Accepted: r.Count, Refused: r.Refused, Weight: r.Weight, CutPpm: r.CutPPM,
			ErasedPpm:       r.ErasedPPM,
			Masking:         rounds.MaskingStatus(r),
			DifferenceBytes: r.DifferenceBytes,
			Time:            r.Time.Message(now.UnixMilli(), r.Over()),
		}
		if !r.Next.IsZero() {
			rs.Model, rs.Deleted = r.Next[:], r.Kind == choirv1.RoundKind_ROUND_KIND_TRAIN && !kept[r] &&
				r.Next != j.Best.Model
		}
		if !r.Sum.IsZero() {
			rs.Sum = r.Sum[:]
		}
		if len(r.Evaluation) > 0 && r.Kind == choirv1.RoundKind_ROUND_KIND_TRAIN {
			rs.Evaluation = r.TrainingStatus(labelTask())
		}
		out.Rounds = append(out.Rounds, rs)
	}
}

// statuses returns the status of each job, including what the job is waiting for and which nodes it
// excludes. If several jobs are given, these two details are filled in only for running jobs.
func (c *Coordinator) statuses(
	ctx context.Context, s *state.State, jobs ...*state.Job,
) (out []*choirv1.JobStatus) {
	for _, j := range jobs {
		status := jobStatus(s, j)
		status.Usage, status.TotalUsage = rounds.Usage(j, c.deps.Now())
		c.rounds.DescribeRun(ctx, s, j, status)
		spec := j.MustSpec()
		if len(jobs) == 1 {
			status.Algorithm, status.LastRound = spec.Algorithm, spec.Rounds
			status.Notes = slices.Concat(status.Notes, advice.Offer(&status.Offers, j.Notes()...),
				s.SchemaNotes(j), j.DroppedNotes())
			status.Patience, status.MinGainPpm = spec.Patience, spec.MinGainPpm
			status.Personalise = spec.Personalise
		}
		why := reasonpb.Of(status)
		if rounds.HasWork(j) || len(jobs) == 1 {
			all := c.presence.Survey(ctx, s, j.Name, rounds.SeenWindow(spec))
			status.LeftOut = rounds.LeftOut(c.rounds.Today(s), spec, all)
			c.rounds.Describe(ctx, s, j, status)
			notes := slices.Concat(rounds.WithoutSet(s, j, all, status.LeftOut), rounds.WhyUnplanned(s, j))
			status.Notes = append(status.Notes, advice.Offer(&status.Offers, notes...)...)
			why = reasonpb.Of(status)
			if rounds.WaitsForNodes(j) {
				why = rounds.WaitReason(c.rounds.Today(s), j, all)
			}
			held := cmp.Or(c.rounds.WhyHeldByUpdate(s, j), c.rounds.WhyNoQuorum(ctx, s, j))
			why = cmp.Or(held, c.rounds.WhyAwaitsSets(ctx, s, j), why)
		}
		why = cmp.Or(rounds.ApprovalReason(s, j, c.deps.Now()), why)
		status.Reason, status.Cause = reasonpb.Encode(why)
		out = append(out, status)
	}
	return out
}

// excludingJobs returns, for each node, the running jobs that exclude the node although it is
// online. The jobs are sorted by name.
func (c operatorsService) excludingJobs(ctx context.Context,
	s *state.State) map[string][]*choirv1.JobDecline {
	out := map[string][]*choirv1.JobDecline{}
	for _, name := range slices.Sorted(maps.Keys(s.Jobs)) {
		j := s.Jobs[name]
		if !rounds.HasWork(j) {
			continue
		}
		for _, n := range c.statuses(ctx, s, j)[0].LeftOut {
			out[n.Node] = append(out[n.Node],
				&choirv1.JobDecline{Job: name, Reason: n.Reason, Cause: n.Cause})
		}
	}
	return out
}
