package rounds

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"choir.example/coordinator/internal/attempt"
	"choir.example/fedavg"
	"choir.example/internal/data/schemas"
	"choir.example/internal/job/jobspec"
	"choir.example/internal/job/updatecodec"
	"choir.example/internal/reasons"
	"choir.example/internal/state"
	"choir.example/internal/tiles"
	choirv1 "choir.example/proto/choir/v1"
)

// An aggregation is the leader's procedure for summing the updates of one attempt. There is one
// implementation for masked rounds and one for unmasked rounds. Its methods skip the steps that the
// Raft log has already recorded, so a new leader can resume an attempt.
type aggregation interface {
	// collect blocks until the round can be cut, that is, closed to further updates.
	collect(ctx context.Context) error
	// prepare fills in the CutRound command, which closes the round to further updates. In a masked
	// round, the nodes may already have sent their public keys for the next round. In that case,
	// prepare also adds the next round's groups to the command.
	prepare(ctx context.Context, c *choirv1.CutRound) error
	// combine charges the privacy budget for a round that is closed to updates, and only then
	// returns the sum of its updates.
	combine(ctx context.Context) (*roundUpdates, error)
}

// aggregationOf returns the aggregation of a job's active round.
func (rs *Rounds) aggregationOf(job string, r *state.Round) aggregation {
	s := rs.Replica.State()
	a := leaderAttempt{rs, job, r, s.Jobs[job].MustSpec(), s.Jobs[job].Declared()}
	if r.Masks != nil {
		return maskedAggregation{a, rs.setupOf(s, job, r)}
	}
	if a.declared.Devices {
		return checkIn{plainAggregation{a}, map[string]time.Time{}}
	}
	return plainAggregation{a}
}

// leaderAttempt is an attempt that this coordinator runs as the leader.
type leaderAttempt struct {
	*Rounds
	job      string
	initial  *state.Round // the attempt's state when this leader started running it
	spec     *choirv1.JobSpec
	declared jobspec.Declared
}

func (a leaderAttempt) key() *choirv1.RoundKey { return a.initial.Key(a.job) }

// current returns the latest replicated state of the attempt.
func (a leaderAttempt) current() *state.Round {
	if r := a.Latest(a.job, a.initial); r != nil {
		return r
	}
	// The job no longer exists, because it was deleted under a later leader. Return the initial
	// state. Any further command for this attempt will be rejected.
	return a.initial
}

// charge commits the command c, which charges the attempt to the privacy budget before its sum is
// used. In a masked round, the caller must first fill in the fields that describe the groups.
func (a leaderAttempt) charge(ctx context.Context, c *choirv1.Charge) error {
	c.Key, c.Mechanism, c.Term = a.key(), a.declared.Protection.Noise, a.initial.Term
	return a.ProposeAsLeader(ctx, &choirv1.Command{Body: &choirv1.Command_Charge{Charge: c}})
}

// transferLeadership hands over leadership if this coordinator cannot decrypt the round's secret
// shares, or the updates of its devices. It chooses a reachable coordinator that has one of
// the round's decryption keys. If there is none, it does nothing.
func (a leaderAttempt) transferLeadership(ctx context.Context, r *state.Round) error {
	s := a.Replica.State()
	if a.CanDecrypt(s, r) {
		return nil
	}
	for _, k := range s.RoundKeys(r) {
		v, _ := s.Coordinator(k.Coordinator)
		if _, alive := a.Peers.Applied(ctx, v); alive {
			return errors.Join(fmt.Errorf("%s must become the leader, because it can decrypt the "+
				"round's data", v.Name),
				a.Replica.TransferLeadership(ctx, v))
		}
	}
	return nil
}

// tooFewError returns the error that abandons an attempt with fewer nodes than the minimum cohort.
// `have` describes what was received, such as "2 of 5 updates".
func (a leaderAttempt) tooFewError(ctx context.Context, have string) *abandonError {
	return a.withDeclines(ctx, reasons.New(reasons.TooFewUpdates, have, a.spec.MinimumCohort))
}

// withDeclines returns an error with the given reason, followed by those of the declining nodes.
func (a leaderAttempt) withDeclines(ctx context.Context, why *reasons.Reason) *abandonError {
	return &abandonError{reasons.Join(why,
		a.presence.WhyDeclined(ctx, a.Replica.State(), attempt.Of(a.key())))}
}

// plainAggregation sums unmasked updates, which coordinators can decrypt individually.
type plainAggregation struct{ leaderAttempt }

// collect waits until the goal is reached, there are no more nodes to wait for, or the round times
// out.
func (p plainAggregation) collect(ctx context.Context) error {
	r := p.current()
	if r.Phase != state.PhaseOpen {
		return nil
	}
	required := uint32(p.required())
	end, err := p.gather(ctx, p.job, r, stepRequest{
		nodes: r.Cohort, fresh: p.initial.Count == 0, answered: accepted,
		evaluate: func(r *state.Round, _, pending []string) ([]string, bool) {
			if r.Full() {
				pending = nil
			}
			return pending, r.Count >= required
		},
	})
	if err != nil {
		return err
	}
	switch n := p.current().Count; {
	case n >= required:
		return nil
	case p.declared.Query:
		return p.tooFewAnswers(ctx, n, end.within)
	case p.parties() > 0:
		return p.tooFewParties(ctx, fmt.Sprintf("%d of %d updates%s", n, r.Goal, end.within))
	default:
		return p.tooFewError(ctx, fmt.Sprintf("%d of %d updates%s", n, r.Goal, end.within))
	}
}

func accepted(r *state.Round, node string) bool {
	_, ok := r.Accepted[node]
	return ok
}

// combine merges the committed batches and charges the privacy budget for the round.
func (p plainAggregation) combine(ctx context.Context) (*roundUpdates, error) {
	s, r := p.Replica.State(), p.current()
	all, err := p.merge(ctx, s, s.Jobs[p.job], r, p.takeLocalSums(ctx, attempt.Of(p.key())))
	if err == nil && r.Phase == state.PhaseCut {
		err = p.charge(ctx, &choirv1.Charge{})
	}
	return all, err
}

// roundUpdates holds the aggregated updates of a round that has been cut (closed to further
// updates).
type roundUpdates struct {
	sum    *fedavg.Sum
	digest state.Digest // digest of the `sum` field; may be zero until the round's result is stored
	// withEarlier is `sum` plus the sums of the round's earlier attempts, or nil if there are none.
	withEarlier *fedavg.Sum
	// subtotal is the blob of the total so far if the round needs another attempt, and otherwise zero.
	subtotal state.Digest
	// byNode holds the individual updates, sorted by node name. It is set only if the algorithm
	// needs more than their sum.
	byNode []fedavg.Named
	// counted[i] is true if the updates of group i of a masked round are included in the sum.
	counted []bool
	// steps holds the quantisation step sizes for the next round. They are derived from a masked
	// round's sums if the job uses the adaptive codec.
	steps []int32
	// sizes holds the sizes of a masked round's tiles, and nextTiles the next round's plan.
	sizes     tiles.Sizes
	nextTiles state.Digest
	// underflowPPM is the fraction of the summed update's values that were rounded to zero because
	// the quantisation grid was too coarse. It is in parts per million.
	underflowPPM uint32
	// `sets` lists the fixed sets of nodes whose evaluations are included in the round's sum.
	sets []*choirv1.SetEvaluation
	// statistics holds the column statistics of a training round's model.
	statistics *schemas.Statistics
}

// merge adds up the committed batches of updates, once a round accepts no more updates. `own` holds
// the batch sums that this coordinator has cached in memory. merge modifies those sums.
func (rs *Rounds) merge(
	ctx context.Context, s *state.State, j *state.Job, r *state.Round, own map[state.Digest]PartialSum,
) (*roundUpdates, error) {
	p, err := rs.ParsedJob(j)
	if err != nil {
		return nil, err
	}
	all := &roundUpdates{}
	shape, err := rs.Shape(j, r)
	if err != nil {
		return nil, abandon(err)
	}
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
	// The sum of a single batch has already been hashed, and compared with the log.
	if len(r.Batches) == 1 && !defersSum(r.Batches[0].Nodes[0]) && all.sum.Salt == [32]byte{} {
		all.digest = r.Batches[0].Sum
	}
	slices.SortFunc(all.byNode, func(a, b fedavg.Named) int { return strings.Compare(a.Node, b.Node) })
	return all, nil
}

// adder returns the Adder that validates and sums the updates of a round. The round must be ready
// to accept updates.
func (rs *Rounds) adder(
	ctx context.Context, s *state.State, j *state.Job, r *state.Round,
) (updatecodec.Adder, error) {
	if r.Masks != nil {
		return rs.setupOf(s, j.Name, r).maskedAdder(ctx, r)
	}
	shape, err := rs.Shape(j, r)
	return updatecodec.Plain(shape), err
}
