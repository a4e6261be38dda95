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

// Nodes prepare the next round beside the present one, so that it needs three exchanges in a row
// and not five. They send its keys during the step input, and the cut names its groups. Their
// shares then wait in held calls. If the next round draws the same cohort, it opens at the step
// shares and finds them there. Any other round begins with fresh keys.

// adoptionWindow is how long after a cut its groups may be adopted. Later, a node has more likely
// restarted or imported rows.
const adoptionWindow = time.Minute

// nextKeysTimeout is how long the cut waits for such keys. They leave a node before its update, but
// a small update may overtake them.
const nextKeysTimeout = 20 * time.Millisecond

// nextAttempt is the attempt that a round prepares.
type nextAttempt struct {
	key  *choirv1.RoundKey // nil if there is none
	work [32]byte          // over which nodes sign their keys for it
}

// Next returns the attempt that the nodes of an open round should prepare, or nil.
func (rs *Rounds) Next(s *state.State, job string, r *state.Round) *choirv1.RoundKey {
	if r.Masks == nil {
		return nil
	}
	return rs.setupOf(s, job, r).next().key
}

// nextOf names no attempt if it would hardly adopt the keys. Nor does it in a private job, where an
// attempt that fails for a stale setup would cost budget, or in an experiment, which draws who
// leaves in which step. Without a schema, a trainer tells its weight only after each training.
func (rs *Rounds) nextOf(s *state.State, j *state.Job, r *state.Round) (next nextAttempt) {
	spec := j.MustSpec()
	sampled := r.Fleet > state.MaxMasked || spec.Goal > 0 && spec.Goal < r.Fleet
	if r.Kind != choirv1.RoundKind_ROUND_KIND_TRAIN || r.Number >= spec.Rounds || sampled ||
		rs.Config.Available != nil || len(spec.Schema) == 0 || j.Declared().PaysAttempts {
		return next
	}
	p, err := rs.ParsedJob(j)
	if err != nil { // the round itself reports it
		return next
	}
	isTally := func(number uint64) bool { return p.Round(r.Kind, number, 0).Tally != nil }
	if isTally(r.Number) != isTally(r.Number+1) { // nodes announce other weights for a tally
		return next
	}
	next.key = &choirv1.RoundKey{Job: j.Name, Round: r.Number + 1, Attempt: j.Past + 1}
	next.work = jobspec.PreparedKeysDigest(TaskOf(s, j, r), next.key)
	return next
}

// prepare adds the next round's groups to the cut, if the whole cohort has survived, has sent keys
// for it, and finds room in them.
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

// awaitNextKeys returns the whole cohort's keys for the next round, or nil.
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

// sinceNextGroups returns how long ago a round's cut named groups for the next.
func (rs *Rounds) sinceNextGroups(r *state.Round) time.Duration {
	return rs.Config.Now().Sub(time.UnixMilli(r.Masks.AheadAt))
}

// adopt adds to a plan the groups that were prepared for it, if the log would take them.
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
		return // nodes without sets withhold a second evaluation of a model, but have announced one
	}
	ctx, cancel := context.WithTimeout(ctx, cluster.PeerTimeout)
	defer cancel()
	k, err := rs.readKeys(ctx, last.Masks.Ahead)
	if err != nil || !k.roster.SignedFor(jobspec.PreparedKeysDigest(TaskOf(s, j, last), open.Key)) {
		return // the blob is deleted, or the job was changed
	}
	open.Adopt = groupsOf(last, k)
	addShares(open.Adopt, s, j.Name, k)
	open.Adopt.Key, open.Adopt.Term, open.Adopt.Blob = open.Key, open.Term, last.Masks.Ahead[:]
	if rs.dryRunOpen(s, open) != nil {
		open.Adopt = nil
	}
}

// Adopter turns a request that a node made ahead, during round r, into an ordinary one of the round
// that has adopted the keys. It returns any other request as it is.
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

// replyAhead is Reply for a request that was made ahead, and that no round has adopted.
func (rs *Rounds) replyAhead(
	ctx context.Context, s *state.State, r *state.Round, node string, req *choirv1.ExchangeRequest,
) (*choirv1.ExchangeReply, error) {
	over := &choirv1.ExchangeReply{Step: req.Step, Over: true,
		Reason: "the next round begins with fresh keys"}
	switch j := s.Jobs[req.Key.Job]; {
	case whyUncounted(r, node) != "" || j.Current() != r:
		return over, nil
	case r.Phase == state.PhaseOpen && rs.Next(s, j.Name, r) != nil:
		return nil, nil
	case r.Masks.Ahead.IsZero() || rs.sinceNextGroups(r) > 2*adoptionWindow: // clocks differ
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
