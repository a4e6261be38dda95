package rounds

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"choir.example/coordinator/state"
	"choir.example/fedavg"
	"choir.example/internal/job/encoding"
	"choir.example/internal/job/jobspec"
	"choir.example/internal/metrics/reported"
	"choir.example/internal/platform/memory"
	"choir.example/internal/protocol"
	"choir.example/model"
	choirv1 "choir.example/proto/choir/v1"
)

// round runs one attempt at one round of a job, from the step that the log has reached: a new
// leader calls the same function and skips the committed steps. Statistics, training and evaluation
// rounds differ only in their payload.
func (rs *Rounds) round(ctx context.Context, term uint64, job string) error {
	r, err := rs.open(ctx, term, job) // 1 plan, 2 open; 3 invite: nodes learn of it from their polls
	if err != nil {
		return err
	}
	updates := rs.aggregationOf(job, r)          // plain or masked
	if err := updates.collect(ctx); err != nil { // 4: every coordinator ingests; the leader waits
		return err
	}
	if err := rs.cut(ctx, job, r, updates); err != nil { // 5
		return err
	}
	done, err := rs.reserve(ctx, job)
	if err != nil {
		return err
	}
	defer done()
	// 6: merge what was committed, charge before anything is made from it
	counted, err := updates.combine(ctx)
	if err != nil {
		return err
	}
	made, err := rs.store(ctx, job, r, counted) // 7
	if err != nil {
		return err
	}
	return rs.close(ctx, job, r, counted, made) // 8
}

// open returns the job's active round, or plans and opens one.
func (rs *Rounds) open(ctx context.Context, term uint64, job string) (*state.Round, error) {
	if r := rs.Replica.State().Jobs[job].Active(); r != nil {
		return r, nil
	}
	plan, err := rs.plan(ctx, term, job)
	if err != nil {
		return nil, err
	}
	if plan.Kind == choirv1.RoundKind_ROUND_KIND_EVALUATE {
		candidates, err := rs.candidates(ctx, job)
		if err != nil {
			return nil, err
		}
		for _, v := range candidates {
			plan.Candidates = append(plan.Candidates, v.Blob)
		}
	}
	rs.adopt(ctx, plan)
	if err := rs.ProposeAsLeader(ctx,
		&choirv1.Command{Body: &choirv1.Command_OpenRound{OpenRound: plan}}); err != nil {
		return nil, err
	}
	rs.Replica.AnnounceCommit() // other coordinators hold polls of invited nodes
	r := rs.Replica.State().Jobs[job].Active()
	if r == nil {
		return nil, fmt.Errorf("open round %d of job %s: %w", plan.Key.Round, job, state.ErrStale)
	}
	return r, nil
}

// Latest returns the latest applied version of a round.
func (rs *Rounds) Latest(job string, r *state.Round) *state.Round {
	return rs.Replica.State().Jobs[job].Find(r.Number, r.Attempt)
}

// cut ends collection. Only updates committed before this log entry count.
func (rs *Rounds) cut(ctx context.Context, job string, r *state.Round, a aggregation) error {
	if rs.Latest(job, r).Phase != state.PhaseOpen {
		return nil
	}
	c := &choirv1.CutRound{Key: r.Key(job), Term: r.Term}
	if err := a.prepare(ctx, c); err != nil {
		return err
	}
	return rs.ProposeAsLeader(ctx, &choirv1.Command{Body: &choirv1.Command_CutRound{CutRound: c}})
}

// roundUpdates are the updates of a round after its cut.
type roundUpdates struct {
	sum  *fedavg.Sum
	each []fedavg.Named // by name, if the algorithm needs each update
	// by group of a masked round: whether it is in the sum
	counted []bool
	steps   []int32 // of the adaptive codec, that follow from a masked round's sums
	erased  uint32  // see erasedMillionths
}

// merge adds up the committed batches of a round after its cut. It modifies the sums in own.
func (rs *Rounds) merge(
	ctx context.Context, s *state.State, j *state.Job, r *state.Round, own map[state.Digest]PartialSum,
) (*roundUpdates, error) {
	p, err := rs.ParsedJob(j)
	if err != nil {
		return nil, err
	}
	all := &roundUpdates{}
	shape := p.RoundShape(r)
	var each func([]byte) error
	if p.PerUpdate(r) {
		each = func(payload []byte) error {
			u, err := shape.Decode(payload)
			if err == nil {
				all.each = append(all.each, fedavg.Named{Node: u.Node, Update: &u.Update})
			}
			return err
		}
	}
	sum, err := rs.addBatches(ctx, s, r, encoding.Plain(shape), r.Batches, own, each)
	if err != nil {
		return nil, &abandonError{err.Error()}
	}
	all.sum = encoding.PlainSum(sum)
	slices.SortFunc(all.each, func(a, b fedavg.Named) int { return strings.Compare(a.Node, b.Node) })
	return all, nil
}

// roundResult holds the blobs that a round made. A field is zero if the round makes no such blob.
type roundResult struct {
	model, statistics, strategy state.Digest
	shadow                      *choirv1.Shadow
}

// store makes and stores a round's result: the next model for a training round, or the statistics
// and the initial model for a statistics round.
func (rs *Rounds) store(
	ctx context.Context, job string, r *state.Round, all *roundUpdates,
) (m roundResult, err error) {
	j := rs.Replica.State().Jobs[job]
	p, err := rs.ParsedJob(j)
	if err != nil {
		return m, err
	}
	switch r.Kind {
	case choirv1.RoundKind_ROUND_KIND_STATISTICS:
		return rs.storeStatistics(ctx, p, all.sum)
	case choirv1.RoundKind_ROUND_KIND_TRAIN:
		if m, err = rs.storeNext(ctx, j, p, r, all); err == nil {
			m.shadow, err = rs.storeShadow(ctx, p, r, m.model)
		}
	}
	return m, err
}

// storeStatistics makes and stores the federated statistics and the initial model.
func (rs *Rounds) storeStatistics(
	ctx context.Context, p *ParsedJob, sum *fedavg.Sum,
) (m roundResult, err error) {
	t, err := p.Protection.Statistics(p.Schema, sum)
	if err != nil {
		return m, &abandonError{err.Error()}
	}
	if m.statistics, err = rs.StoreBlob(ctx, t.Encode()); err != nil {
		return m, err
	}
	var given *model.Model
	if len(p.spec.StartModel) > 0 {
		if given, err = rs.LoadModel(ctx, state.Digest(p.spec.StartModel)); err != nil {
			return m, err
		}
	}
	m.model, err = rs.storeModel(ctx, p.firstModel(t, given))
	return m, err
}

// storeNext makes and stores the next model and the strategy's state.
func (rs *Rounds) storeNext(
	ctx context.Context, j *state.Job, p *ParsedJob, r *state.Round, all *roundUpdates,
) (m roundResult, err error) {
	memory.Release(4 * p.Network.Size()) // what the sum was made of
	global, err := rs.LoadModel(ctx, r.Model)
	if err != nil {
		return m, err
	}
	kept, err := rs.kept(ctx, p, r.Strategy)
	if err != nil {
		return m, err
	}
	if global.Params, err = rs.next(ctx, j, p, r, global.Params, kept, all); err != nil {
		return m, err
	}
	all.erased = erasedIn(p, r, all.sum)
	if r.Masks == nil { // masked updates have no votes; unmasking found their steps
		all.steps = p.At(r.Steps).NextSteps(r.Number, all.sum)
	}
	if m.model, err = rs.storeModel(ctx, global); err != nil || len(kept) == 0 {
		return m, err
	}
	m.strategy, err = rs.StoreBlob(ctx, fedavg.EncodeState(kept))
	return m, err
}

// close commits the round's result. The same step adds its record to the audit log.
func (rs *Rounds) close(
	ctx context.Context, job string, r *state.Round, all *roundUpdates, m roundResult,
) error {
	spec := rs.Replica.State().Jobs[job].MustSpec()
	sum := all.sum
	digest := sum.Digest()
	cmd := &choirv1.CloseRound{Key: r.Key(job), Sum: digest[:], Term: r.Term,
		Counted: state.Bitmap(all.counted), Steps: all.steps, ErasedPpm: all.erased}
	if !m.model.IsZero() {
		cmd.Model, cmd.Shadow = m.model[:], m.shadow
	}
	if !m.statistics.IsZero() {
		cmd.Statistics = m.statistics[:]
	}
	if !m.strategy.IsZero() {
		cmd.StrategyState = m.strategy[:]
	}
	for i := range sum.Evaluations {
		e := published(sum, i, spec)
		if rs.Replica.State().Speaks() >= protocol.V3 {
			e.Reported = publishedMetrics(sum.Evaluations[i].Reported, spec)
		}
		cmd.Evaluations = append(cmd.Evaluations, e)
	}
	if r.Kind == choirv1.RoundKind_ROUND_KIND_TRAIN && sum.Cut.Updates >= int64(spec.MinimumCohort) {
		// fewer updates would not hide each other
		cmd.CutPpm = sum.CutMillionths()
	}
	return rs.ProposeAsLeader(ctx,
		&choirv1.Command{Body: &choirv1.Command_CloseRound{CloseRound: cmd}})
}

// published returns the public sum of one evaluation. It is empty if fewer nodes than the minimum
// cohort had examples, as their results would not hide each other, and in a private job.
func published(sum *fedavg.Sum, i int, spec *choirv1.JobSpec) *choirv1.EvaluationSum {
	out := &choirv1.EvaluationSum{}
	if sum.Evaluated[i] >= jobspec.Declare(spec).LeastEvaluated {
		out = evaluationSum(sum.Evaluated[i], sum.Evaluations[i])
	}
	out.Updates = uint64(sum.Count)
	return out
}

// publishedMetrics returns the means of the trainers' own metrics, each under the same condition.
func publishedMetrics(sums []reported.Metric, spec *choirv1.JobSpec) (means []*choirv1.Figure) {
	least := jobspec.Declare(spec).LeastEvaluated
	for _, m := range sums {
		if m.Nodes >= least && len(means) < reported.MostInUpdate {
			means = append(means, &choirv1.Figure{Key: m.Name, Millionths: m.Millionths()})
		}
	}
	return means
}

func evaluationSum(nodes int64, e model.Evaluation) *choirv1.EvaluationSum {
	return &choirv1.EvaluationSum{
		Nodes: uint64(nodes), Examples: e.Examples, Correct: e.Correct, Loss: e.Loss,
		Positives: e.Positives, Negatives: e.Negatives, Sums: e.Sums,
	}
}

// HasWork reports whether a job has work for the leader. An open round is always finished; a new
// one begins only while the job runs.
func HasWork(j *state.Job) bool {
	return j.Active() != nil || !j.Ended() && j.State == state.JobRunning && !j.Stopping
}

// RunJob runs a job's rounds and then its release while this coordinator leads. It returns when the
// job ends, pauses or stops.
func (rs *Rounds) RunJob(ctx context.Context, term uint64, job string) {
	log, said := rs.Config.Log.With("job", job), ""
	for ctx.Err() == nil {
		j := rs.Replica.State().Jobs[job]
		if !HasWork(j) {
			return
		}
		spec := j.MustSpec()
		var err error
		tooLarge := rs.Fits(j)
		switch _, _, more := j.Next(spec); {
		case j.Wakes > 0:
			err = rs.rest(ctx, term, j)
		case tooLarge != nil && (more || j.Active() != nil || jobspec.Publishes(spec)):
			err = &abandonError{tooLarge.Error()} // the job fails, and an operator can continue it
		case more || j.Active() != nil:
			err = rs.round(ctx, term, job)
			if spent := (*spentError)(nil); errors.As(err, &spent) {
				err = rs.endSpent(ctx, term, job, spent.reason)
			}
		case jobspec.Publishes(spec):
			err = rs.publish(ctx, term, job, "")
		default:
			err = rs.ProposeAsLeader(ctx, endJob(job, state.JobFinished, "it makes no release", term))
		}
		if err == nil || ctx.Err() != nil || errors.Is(err, state.ErrStale) {
			said = ""
			continue
		}
		if text := err.Error(); text != said { // log a repeated error once
			said = text
			log.Warn("round did not complete", "error", err)
		}
		rs.handleFailure(ctx, term, job, err)
	}
}

func endJob(job, end, reason string, term uint64) *choirv1.Command {
	return &choirv1.Command{Body: &choirv1.Command_EndJob{EndJob: &choirv1.EndJob{Job: job, State: end,
		Reason: reason, Term: term}}}
}

// handleFailure abandons the active round, or ends the job, if the error is final. Otherwise it
// pauses before the next attempt.
func (rs *Rounds) handleFailure(ctx context.Context, term uint64, job string, cause error) {
	var err error
	s := rs.Today(rs.Replica.State())
	r := s.Jobs[job].Active()
	var reason *abandonError
	switch {
	case errors.Is(cause, state.ErrBudget) && HasWork(s.Jobs[job]) && s.BudgetSpent(s.Jobs[job]) != "":
		// another job took the rest of the budget; endSpent comes next
	case r != nil && errors.As(cause, &reason):
		c := &choirv1.AbandonRound{Key: r.Key(job), Reason: abandonReason(cause), Term: r.Term,
			Spent: rs.invitedSpent(ctx, s, job, r)}
		if excused := (*excusedError)(nil); errors.As(cause, &excused) {
			c.Waits, c.Skip, c.Wrapped = excused.waits, excused.skip, excused.wrapped
		}
		err = rs.ProposeAsLeader(ctx,
			&choirv1.Command{Body: &choirv1.Command_AbandonRound{AbandonRound: c}})
	case r == nil && (errors.Is(cause, state.ErrBudget) || errors.As(cause, &reason)):
		err = rs.ProposeAsLeader(ctx, endJob(job, state.JobFailed, abandonReason(cause), term))
	default:
		err = rs.Replica.Pause(ctx, 200*time.Millisecond)
	}
	if err != nil && ctx.Err() == nil {
		rs.Config.Log.Warn("failure of a round not recorded", "job", job, "error", err)
	}
}
