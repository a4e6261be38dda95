package rounds

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"choir.example/coordinator/internal/attempt"
	"choir.example/coordinator/state"
	"choir.example/fedavg"
	"choir.example/internal/job/jobspec"
	"choir.example/internal/job/updatecodec"
	"choir.example/internal/reasons"
	choirv1 "choir.example/proto/choir/v1"
)

// An aggregation is the leader's part in turning the updates of one attempt into their sum, plain
// or masked. Its methods go on from the step that the log has reached.
type aggregation interface {
	// collect returns when the round can be cut.
	collect(ctx context.Context) error
	// prepare adds to the cut what the nodes have prepared for the next round.
	prepare(ctx context.Context, c *choirv1.CutRound) error
	// combine charges a round that is cut, and only then returns its sum.
	combine(ctx context.Context) (*roundUpdates, error)
}

// aggregationOf returns the aggregation of a job's active round.
func (rs *Rounds) aggregationOf(job string, r *state.Round) aggregation {
	s := rs.Replica.State()
	a := leaderAttempt{rs, job, r, s.Jobs[job].MustSpec(), s.Jobs[job].Declared()}
	if r.Masks != nil {
		return maskedAggregation{a, rs.setupOf(s, job, r)}
	}
	return plainAggregation{a}
}

// leaderAttempt is an attempt that this coordinator leads.
type leaderAttempt struct {
	*Rounds
	job      string
	initial  *state.Round // as it was when this leader took it up
	spec     *choirv1.JobSpec
	declared jobspec.Declared
}

func (a leaderAttempt) key() *choirv1.RoundKey { return a.initial.Key(a.job) }

// current returns the attempt as the log has it now.
func (a leaderAttempt) current() *state.Round {
	if r := a.Latest(a.job, a.initial); r != nil {
		return r
	}
	return a.initial // a later leader has deleted the job; the log refuses what follows
}

// charge commits the charge, whose fields about groups the caller sets.
func (a leaderAttempt) charge(ctx context.Context, c *choirv1.Charge) error {
	c.Key, c.Mechanism, c.Term = a.key(), a.declared.Protection.Noise, a.initial.Term
	return a.ProposeAsLeader(ctx, &choirv1.Command{Body: &choirv1.Command_Charge{Charge: c}})
}

// tooFewError abandons an attempt that misses the minimum cohort. have says what it has.
func (a leaderAttempt) tooFewError(ctx context.Context, have string) *abandonError {
	why := reasons.New(reasons.TooFewUpdates, have, a.spec.MinimumCohort)
	return &abandonError{reasons.Join(why,
		a.presence.WhyDeclined(ctx, a.Replica.State(), attempt.Of(a.key())))}
}

// plainAggregation adds updates that coordinators can read.
type plainAggregation struct{ leaderAttempt }

// collect waits until the goal is reached, no node is left to wait for, or the time is over.
func (p plainAggregation) collect(ctx context.Context) error {
	r := p.current()
	if r.Phase != state.PhaseOpen {
		return nil
	}
	end, err := p.gather(ctx, p.job, r, stepRequest{
		nodes: r.Cohort, fresh: p.initial.Count == 0, answered: accepted,
		evaluate: func(r *state.Round, _, pending []string) ([]string, bool) {
			if r.Full() {
				pending = nil
			}
			return pending, r.Count >= p.spec.MinimumCohort
		},
	})
	if err != nil {
		return err
	}
	switch n := p.current().Count; {
	case n >= p.spec.MinimumCohort:
		return nil
	case p.declared.Query:
		return p.tooFewAnswers(ctx, n, end.within)
	default:
		return p.tooFewError(ctx, fmt.Sprintf("%d of %d updates%s", n, r.Goal, end.within))
	}
}

func accepted(r *state.Round, node string) bool {
	_, ok := r.Accepted[node]
	return ok
}

// combine merges the committed batches and charges the round.
func (p plainAggregation) combine(ctx context.Context) (*roundUpdates, error) {
	s, r := p.Replica.State(), p.current()
	all, err := p.merge(ctx, s, s.Jobs[p.job], r, p.takeLocalSums(ctx, attempt.Of(p.key())))
	if err == nil && r.Phase == state.PhaseCut {
		err = p.charge(ctx, &choirv1.Charge{})
	}
	return all, err
}

// roundUpdates are the updates of a round after its cut.
type roundUpdates struct {
	sum    *fedavg.Sum
	digest [32]byte       // of the sum; store sets it
	byNode []fedavg.Named // by name, if the algorithm needs each update
	// by group of a masked round: whether it is in the sum
	counted      []bool
	steps        []int32 // of the adaptive codec, that follow from a masked round's sums
	underflowPPM uint32  // see underflowPPM
	// fixed sets whose evaluations are in the sum
	sets []*choirv1.SetEvaluation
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
				all.byNode = append(all.byNode, fedavg.Named{Node: u.Node, Update: &u.Update})
			}
			return err
		}
	}
	sum, err := rs.addBatches(ctx, s, r, updatecodec.Plain(shape), r.Batches, own, each)
	if err != nil {
		return nil, abandon(err)
	}
	all.sum = updatecodec.PlainSum(sum)
	slices.SortFunc(all.byNode, func(a, b fedavg.Named) int { return strings.Compare(a.Node, b.Node) })
	return all, nil
}

// adder returns what checks and adds the updates of a round that takes them.
func (rs *Rounds) adder(
	ctx context.Context, s *state.State, j *state.Job, r *state.Round,
) (updatecodec.Adder, error) {
	if r.Masks != nil {
		return rs.setupOf(s, j.Name, r).maskedAdder(ctx, r)
	}
	shape, err := rs.Shape(j, r)
	return updatecodec.Plain(shape), err
}
