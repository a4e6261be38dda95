package rounds

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	"choir.example/coordinator/internal/cluster"
	"choir.example/internal/job/jobspec"
	"choir.example/internal/protocol"
	"choir.example/internal/secagg"
	"choir.example/internal/state"
	choirv1 "choir.example/proto/choir/v1"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// Masked rounds are pipelined: nodes exchange the keys for the next round during the current one.
// This reduces the number of sequential exchanges per round from five to three.
//
// Nodes send their keys for the next round in the step in which they upload their updates. The
// leader forms the next round's groups, and commits them with the command that closes the current
// round to updates (CutRound). Nodes then send their secret shares, in calls that stay open until
// the next round starts.
//
// For a node with a long round trip, the leader commits the groups as soon as it has all keys
// (PrepareGroups). The node's shares then follow its update without a pause.
//
// If the next round invites the same nodes, it reuses ("adopts") the prepared groups. It then
// starts at the shares step, and the shares are already available. Otherwise it starts with fresh
// keys.

// adoptionWindow is how long masking groups that were prepared in advance remain usable for the
// next round. As time passes, it becomes more likely that a node has restarted or imported rows
// since it prepared its keys.
const adoptionWindow = time.Minute

// nextKeysTimeout is how long the leader waits for the next round's masking keys before it stops
// accepting updates for the current round. A node sends these keys before its update, but a small
// update may arrive first.
const nextKeysTimeout = 20 * time.Millisecond

// nextAttempt identifies the first attempt at the next round. Nodes exchange their masking keys for
// that attempt in advance, during the current round.
type nextAttempt struct {
	// `key` identifies the attempt. It is nil if no masking keys are exchanged in advance.
	key *choirv1.RoundKey
	// `work` is a digest that each node signs together with its masking keys, so that the keys are
	// valid only for this attempt.
	work [32]byte
}

// Next returns the attempt whose masking keys the nodes should exchange in advance, while round r
// is open. It returns nil if no keys should be exchanged in advance.
func (rs *Rounds) Next(s *state.State, job string, r *state.Round) *choirv1.RoundKey {
	if r.Masks == nil {
		return nil
	}
	return rs.setupOf(s, job, r).next().key
}

// nextOf returns the attempt whose keys the nodes should exchange in advance, during masked round
// r. It returns the zero value in these cases:
//
//   - The next round is unlikely to use the keys, for example because it samples different nodes.
//   - The job is private. Outdated keys could make the attempt fail, and a failed attempt still
//     spends privacy budget.
//   - The job is an experiment, which simulates nodes dropping out at random steps.
//   - The job has no schema, and so uses an external trainer. A node must announce its update's
//     weight together with its keys, but the trainer reports that weight only after training.
func (rs *Rounds) nextOf(s *state.State, j *state.Job, r *state.Round) (next nextAttempt) {
	spec := j.MustSpec()
	sampled := j.Declared().Devices || r.Fleet > state.MaxMasked ||
		spec.Goal > 0 && spec.Goal < r.Fleet
	if r.Kind != choirv1.RoundKind_ROUND_KIND_TRAIN || r.Number >= spec.Rounds || sampled ||
		rs.Config.Available != nil || len(spec.Schema) == 0 || j.Declared().PaysAttempts {
		return next
	}
	p, err := rs.ParsedJob(j)
	// Prepare nothing if the job's specification cannot be loaded. The current round fails with the
	// same error and reports it.
	if err != nil {
		return next
	}
	isTally := func(number uint64) bool { return p.Round(r.Kind, number, 0).Tally != nil }
	// Do not prepare keys if one of this round and the next sums counts, while the other sums
	// weighted updates. A node announces its weight together with its keys, and the weight has a
	// different meaning in each kind of round.
	if isTally(r.Number) != isTally(r.Number+1) {
		return next
	}
	next.key = &choirv1.RoundKey{Job: j.Name, Round: r.Number + 1, Attempt: j.Past + 1}
	next.work = jobspec.PreparedKeysDigest(TaskOf(s, j, r), next.key)
	return next
}

// prepare adds the next round's masking groups to the command c, which stops the current round from
// accepting updates. It adds nothing unless every invited node has delivered its update, has sent
// keys for the next round, and can be placed in a group.
func (m maskedAggregation) prepare(ctx context.Context, c *choirv1.CutRound) error {
	r := m.current()
	if m.setup.next().key == nil || len(r.Accepted) < len(r.Cohort) {
		return nil
	}
	id := r.Masks.Ahead
	if id.IsZero() {
		waiting, cancel := context.WithTimeout(ctx, nextKeysTimeout)
		defer cancel()
		nodes := m.awaitNextKeys(waiting, r)
		if nodes == nil {
			return ctx.Err()
		}
		var err error
		id, err = m.storeNextGroups(ctx, nodes)
		if err != nil || id.IsZero() {
			return err
		}
	}
	c.Ahead = id[:]
	c.AheadMs = m.Config.Now().UnixMilli()
	return nil
}

// prepareForDistantNodes commits the next round's groups as soon as all keys have arrived, if a
// node with a long round trip asks for that. It works in the background until stop is called.
func (m maskedAggregation) prepareForDistantNodes(
	ctx context.Context, r *state.Round,
) (stop func()) {
	if m.setup.next().key == nil || !protocol.DistantNodes.In(r.Protocol) || !r.Masks.Ahead.IsZero() {
		return func() {}
	}
	// stop ends only the wait for keys. It lets a commit finish, so that the cut sees its result.
	waiting, cancel := context.WithCancel(ctx)
	isDistant := func(node string) bool {
		l, _ := m.mailbox.get(m.job, r, node)
		return l.distant
	}
	var wg sync.WaitGroup
	wg.Go(func() {
		nodes := m.awaitNextKeys(waiting, r)
		if nodes == nil || !slices.ContainsFunc(r.Cohort, isDistant) {
			return
		}
		id, err := m.storeNextGroups(ctx, nodes)
		if err == nil && !id.IsZero() {
			c := &choirv1.PrepareGroups{Key: m.key(), Term: r.Term, Ahead: id[:]}
			err = m.commit(ctx, &choirv1.Command{Body: &choirv1.Command_PrepareGroups{PrepareGroups: c}})
		}
		if err != nil { // the cut tries again
			m.Config.Log.Debug("cannot prepare the next round's groups", "job", m.job, "error", err)
		}
	})
	return func() {
		cancel()
		wg.Wait()
	}
}

// storeNextGroups forms the next round's groups, and returns the id of their blob. The id is zero
// if a node fits in no group.
func (m maskedAggregation) storeNextGroups(
	ctx context.Context, nodes []*secagg.Announcement,
) (state.Digest, error) {
	k := m.formGroups(m.setup.next().work, nodes)
	if len(k.leftOut) > 0 {
		return state.Digest{}, nil
	}
	return m.storeUncached(ctx, k.encode())
}

// awaitNextKeys returns the whole cohort's keys for the next round, or nil if ctx ends before they
// have all arrived.
func (m maskedAggregation) awaitNextKeys(
	ctx context.Context, r *state.Round,
) []*secagg.Announcement {
	nodes := make([]*secagg.Announcement, 0, len(r.Cohort))
	for len(nodes) < len(r.Cohort) {
		mail := m.mailbox.notifier.Changed()
		if l, ok := m.mailbox.get(m.job, r, r.Cohort[len(nodes)]); ok {
			nodes = append(nodes, l.keys)
			continue
		}
		select {
		case <-mail:
		case <-ctx.Done():
			return nil
		}
	}
	return nodes
}

func (plainAggregation) prepare(context.Context, *choirv1.CutRound) error { return nil }

// sinceNextGroups returns how long ago round r prepared the next round's masking groups.
func (rs *Rounds) sinceNextGroups(r *state.Round) time.Duration {
	return rs.Config.Now().Sub(time.UnixMilli(r.Masks.AheadAt))
}

// adopt makes a new masked round reuse the keys and groups that the nodes prepared during the
// previous round. It adds the groups to the OpenRound command, unless they are too old or the state
// machine would reject them.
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
		// The model has not changed since the last round, so do not reuse the prepared keys. With
		// those keys, each node announced that it would send an evaluation. But a node outside a
		// fixed set never evaluates the same model twice.
		return
	}
	ctx, cancel := context.WithTimeout(ctx, cluster.PeerTimeout)
	defer cancel()
	k, err := rs.readKeys(ctx, last.Masks.Ahead)
	if err != nil || !k.roster.SignedFor(jobspec.PreparedKeysDigest(TaskOf(s, j, last), open.Key)) {
		// The prepared keys cannot be used, because their blob was deleted or the job's settings
		// have changed. The round starts with fresh keys.
		return
	}
	open.Adopt = groupsOf(last, k)
	addShares(open.Adopt, s, j.Name, k)
	open.Adopt.Key, open.Adopt.Term, open.Adopt.Blob = open.Key, open.Term, last.Masks.Ahead[:]
	if rs.dryRunOpen(s, open) != nil {
		open.Adopt = nil
	}
}

// Adopter returns the round that should handle a node's request, and the request to pass to that
// round. Normally it returns r and req unchanged.
//
// The exception is a request with keys or secret shares that were sent in advance for the next
// round. If the next round has already opened with the prepared keys, Adopter returns that round,
// and converts req to an ordinary request.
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

// replyAhead is like [Rounds.Reply], but for keys or secret shares that a node has sent in advance
// for the next round. It is used if that round has not opened yet, or has opened without the
// prepared keys.
func (rs *Rounds) replyAhead(
	ctx context.Context, s *state.State, r *state.Round, node string, req *choirv1.ExchangeRequest,
) (*choirv1.ExchangeReply, error) {
	over := &choirv1.ExchangeReply{Step: req.Step, Over: true,
		Reason: "the next round starts with fresh keys"}
	switch j := s.Jobs[req.Key.Job]; {
	case whyUncounted(r, node) != "" || j.Current() != r:
		return over, nil
	case r.Phase == state.PhaseOpen && rs.Next(s, j.Name, r) != nil:
		if r.Masks.Ahead.IsZero() || req.Step == stepShares {
			return nil, nil
		}
	// No groups were prepared for the next round, or they have expired. The limit here is twice
	// adoptionWindow, because the groups' timestamp comes from the leader's clock, which may differ
	// from this coordinator's.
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
