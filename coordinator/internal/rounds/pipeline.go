package rounds

import (
	"cmp"
	"context"
	"time"

	"choir.example/coordinator/internal/cluster"
	"choir.example/coordinator/state"
	"choir.example/internal/job/jobspec"
	"choir.example/privacy/secagg"
	choirv1 "choir.example/proto/choir/v1"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// Masked rounds are pipelined: nodes prepare the next round during the current one, which reduces
// the sequential exchanges per round from five to three.
//
// Nodes send the next round's keys during the input step. The next round's groups are committed
// with the cut, the command that closes the current round to updates. Nodes then send their shares
// in calls that stay open until the next round. If that round draws the same cohort, it adopts the
// prepared groups and opens at the shares step, with the shares already available. Otherwise it
// starts with fresh keys.

// adoptionWindow is how long after groups were prepared the next round may adopt them. After that,
// a node is more likely to have restarted or imported rows.
const adoptionWindow = time.Minute

// nextKeysTimeout is how long the leader waits for the next round's keys before it closes a round
// to updates. A node sends these keys before its update, but a small update may arrive first.
const nextKeysTimeout = 20 * time.Millisecond

// nextAttempt identifies the attempt that nodes prepare during the current round.
type nextAttempt struct {
	key  *choirv1.RoundKey // nil if there is none
	work [32]byte          // digest that nodes sign together with their keys for that attempt
}

// Next returns the attempt that the nodes of an open round should prepare, or nil.
func (rs *Rounds) Next(s *state.State, job string, r *state.Round) *choirv1.RoundKey {
	if r.Masks == nil {
		return nil
	}
	return rs.setupOf(s, job, r).next().key
}

// nextOf returns the attempt to prepare during round r. It returns the zero value in these cases:
//
//   - The next round is unlikely to adopt the keys.
//   - The job is private, so an attempt that fails because of a stale setup would spend budget.
//   - The job is an experiment, which chooses at random which nodes leave in which step.
//   - The job has no schema, so its trainer reports its weight only after training.
func (rs *Rounds) nextOf(s *state.State, j *state.Job, r *state.Round) (next nextAttempt) {
	spec := j.MustSpec()
	sampled := r.Fleet > state.MaxMasked || spec.Goal > 0 && spec.Goal < r.Fleet
	if r.Kind != choirv1.RoundKind_ROUND_KIND_TRAIN || r.Number >= spec.Rounds || sampled ||
		rs.Config.Available != nil || len(spec.Schema) == 0 || j.Declared().PaysAttempts {
		return next
	}
	p, err := rs.ParsedJob(j)
	if err != nil { // the round itself reports the error
		return next
	}
	isTally := func(number uint64) bool { return p.Round(r.Kind, number, 0).Tally != nil }
	// a round with an unweighted sum announces other weights
	if isTally(r.Number) != isTally(r.Number+1) {
		return next
	}
	next.key = &choirv1.RoundKey{Job: j.Name, Round: r.Number + 1, Attempt: j.Past + 1}
	next.work = jobspec.PreparedKeysDigest(TaskOf(s, j, r), next.key)
	return next
}

// prepare adds the next round's groups to the cut, provided that every node in the cohort has
// delivered its update, has sent keys for the next round, and can be placed in a group.
func (m maskedAggregation) prepare(ctx context.Context, c *choirv1.CutRound) error {
	r := m.current()
	if m.setup.next().key == nil || len(r.Accepted) < len(r.Cohort) {
		return nil
	}
	nodes := m.awaitNextKeys(ctx, r)
	if nodes == nil {
		return ctx.Err()
	}
	k := m.formGroups(m.setup.next().work, nodes)
	if len(k.leftOut) > 0 {
		return nil
	}
	id, err := m.storeUncached(ctx, k.encode())
	c.Ahead, c.AheadMs = id[:], m.Config.Now().UnixMilli()
	return err
}

// awaitNextKeys returns the whole cohort's keys for the next round, or nil if they do not all
// arrive in time.
func (m maskedAggregation) awaitNextKeys(
	ctx context.Context, r *state.Round,
) []*secagg.Announcement {
	ctx, cancel := context.WithTimeout(ctx, nextKeysTimeout)
	defer cancel()
	for {
		mail := m.mailbox.notifier.Changed()
		if nodes := m.announcedKeys(r, func(string) bool { return false }); len(nodes) == len(r.Cohort) {
			return nodes
		}
		select {
		case <-mail:
		case <-ctx.Done():
			return nil
		}
	}
}

func (plainAggregation) prepare(context.Context, *choirv1.CutRound) error { return nil }

// sinceNextGroups returns how long ago the cut of round r committed groups for the next round.
func (rs *Rounds) sinceNextGroups(r *state.Round) time.Duration {
	return rs.Config.Now().Sub(time.UnixMilli(r.Masks.AheadAt))
}

// adopt adds the groups that the previous round prepared to an OpenRound command, if the state
// machine would accept them.
func (rs *Rounds) adopt(ctx context.Context, open *choirv1.OpenRound) {
	s := rs.Replica.State()
	j := s.Jobs[open.Key.Job]
	if j == nil {
		return
	}
	last := j.Preparer(open.Key, open.Kind)
	if last == nil || rs.sinceNextGroups(last) > adoptionWindow {
		return
	}
	if cmp.Or(j.Shadow.Blob, j.Model) == last.Start() {
		// The model has not changed since the last round. Nodes without fixed sets would withhold a
		// second evaluation of it, although their prepared keys announce an evaluation.
		return
	}
	ctx, cancel := context.WithTimeout(ctx, cluster.PeerTimeout)
	defer cancel()
	k, err := rs.readKeys(ctx, last.Masks.Ahead)
	if err != nil || !k.roster.SignedFor(jobspec.PreparedKeysDigest(TaskOf(s, j, last), open.Key)) {
		return // the blob was deleted, or the job was changed
	}
	open.Adopt = groupsOf(last, k)
	addShares(open.Adopt, s, j.Name, k)
	open.Adopt.Key, open.Adopt.Term, open.Adopt.Blob = open.Key, open.Term, last.Masks.Ahead[:]
	if rs.dryRunOpen(s, open) != nil {
		open.Adopt = nil
	}
}

// Adopter handles a request that a node sent during round r in advance of the next round. If the
// next round has adopted the prepared keys, Adopter returns that round and the request converted
// into an ordinary one. Otherwise it returns r and req unchanged.
func Adopter(
	j *state.Job, r *state.Round, req *choirv1.ExchangeRequest,
) (*state.Round, *choirv1.ExchangeRequest) {
	if !req.Ahead || r.Phase != state.PhaseClosed {
		return r, req
	}
	next := j.Find(r.Number+1, j.Past+1)
	if !next.Adopted() {
		return r, req
	}
	return next, &choirv1.ExchangeRequest{Key: next.Key(j.Name), Step: req.Step, Message: req.Message}
}

// replyAhead implements Reply for a request that was sent in advance and that no round has adopted.
func (rs *Rounds) replyAhead(
	ctx context.Context, s *state.State, r *state.Round, node string, req *choirv1.ExchangeRequest,
) (*choirv1.ExchangeReply, error) {
	over := &choirv1.ExchangeReply{Step: req.Step, Over: true,
		Reason: "the next round starts with fresh keys"}
	switch j := s.Jobs[req.Key.Job]; {
	case whyUncounted(r, node) != "" || j.Current() != r:
		return over, nil
	case r.Phase == state.PhaseOpen && rs.Next(s, j.Name, r) != nil:
		return nil, nil
	// The window is doubled to allow for clock skew.
	case r.Masks.Ahead.IsZero() || rs.sinceNextGroups(r) > 2*adoptionWindow:
		return over, nil
	case req.Step == stepShares:
		return nil, nil
	}
	k, err := rs.setupOf(s, req.Key.Job, r).ahead.get(ctx,
		func() (fixedKeys, error) { return rs.readKeys(ctx, r.Masks.Ahead) })
	if err != nil {
		return nil, status.Errorf(codes.Unavailable, "exchange: %v", err)
	}
	group, _, ok := k.roster.Find(node)
	if !ok {
		return over, nil
	}
	return &choirv1.ExchangeReply{Step: stepShares, Question: k.roster.Groups[group].Message()}, nil
}
