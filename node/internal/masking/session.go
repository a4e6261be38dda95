package masking

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"strings"
	"time"

	"choir.example/internal/job/jobspec"
	"choir.example/internal/platform/pause"
	"choir.example/internal/secagg"
	"choir.example/privacy/seal"
	choirv1 "choir.example/proto/choir/v1"

	"google.golang.org/protobuf/proto"
)

// Work holds a task whose update the node has computed but not masked yet, along with what a
// session needs to mask it.
type Work struct {
	Task     *choirv1.Task
	Declared jobspec.Declared // the settings of the task's job
	// Recipients holds the coordinators' verified epoch keys, to which the node encrypts the secret
	// shares that it reveals.
	Recipients []string
	Owner      secagg.Demand // the node owner's requirements for the group
	// MaxShare is the node owner's limit on the node's fraction of the sum's total weight. 0 means
	// no limit.
	MaxShare  float64
	Weight    uint64
	Evaluated bool
	// Withheld is true if the evaluations were removed from this update, because an earlier round
	// may already have unmasked a sum that includes them. This affects only the current round.
	Withheld bool
	// Validates is true if the node has validation rows, and so can contribute evaluations to the
	// sum over its fixed set of nodes.
	Validates bool
	Grouping  uint64 // see Sessions.Grouping
	Bytes     int64  // memory used by the update and its payload
	// Rows tracks whether the rows from which the update was computed have been erased. It is nil
	// if the update stays valid after an erasure.
	Rows Rows
	// Unused identifies the update's rows if the round uses each row only once.
	Unused RowRange
	// Mask masks the update and saves the payload. It is called at most once. `set` is the fixed
	// set of nodes whose evaluations are summed with this node's, or 0 if there is none.
	Mask func(n *secagg.Node, sharers, set secagg.Set) error

	moves Replacements // see Sessions.FollowMoves
}

// Rows tracks whether the rows from which an update was computed still exist.
type Rows interface {
	// Err returns an error once any of the rows has been erased.
	Err() error
	// AfterErase arranges for f to be called when any of the rows is erased, like
	// context.AfterFunc.
	AfterErase(f func()) (stop func() bool)
}

// Refusal wraps an error that reveals nothing about the node's rows, and so is safe to send to the
// coordinators.
type Refusal struct{ Err error }

func (e *Refusal) Error() string { return e.Err.Error() }
func (e *Refusal) Unwrap() error { return e.Err }

// ExcludedError reports that a round continued or ended without the node's update.
type ExcludedError struct{ Reason string }

func (e *ExcludedError) Error() string {
	return fmt.Sprintf("the coordinators excluded the node's update: %.200q", e.Reason)
}

// ErrStopped ends a session whose update is lost because the node is shutting down.
var ErrStopped = &Refusal{errors.New("the node was stopped")}

// session runs the secure aggregation protocol for one attempt. Its secrets never leave its
// goroutine.
type session struct {
	all    *Sessions
	key    *choirv1.RoundKey
	end    context.CancelCauseFunc
	done   chan struct{}
	masked bool // true once the masked payload has been saved for upload
	// reply holds the secret shares that the node will reveal. It is nil until the node has
	// accepted the coordinators' list of survivors.
	reply *unmaskReply
	// setup is the key exchange that was performed in advance for this round. It is nil if the
	// session must exchange keys itself.
	setup *nextSetup
	next  *nextSetup // the key exchange that this session started for the next round, if any

	// The following fields are written with all.mu held.
	step             choirv1.Step
	among, threshold int
	share            float64
	held             int64
}

// keysHeadStart lets the next round's keys leave a distant node before its update fills the
// connection.
const keysHeadStart = 5 * time.Millisecond

// run performs all protocol steps of a round.
func (s *session) run(ctx context.Context, w *Work) error {
	if s.setup != nil {
		defer s.setup.end()
	}
	node, err := s.mask(ctx, w)
	if node != nil {
		defer node.Erase()
	}
	if err != nil {
		return err
	}
	if s.next != nil && s.all.deps.IsDistant() {
		<-s.next.announcing
		// The upload is queued even if ctx ends, because its payload is already saved.
		_ = pause.For(ctx, keysHeadStart)
	}
	upload := proto.CloneOf(w.Task)
	upload.Grouped = true
	s.all.AddUpload(upload)
	if s.repliesEarly(w, node.Group()) {
		err = s.replyEarly(ctx, node, w)
	} else {
		err = s.replyOnRequest(ctx, node, w)
	}
	if err != nil {
		return err
	}
	return s.probe(ctx, node, w.Bytes)
}

// replyOnRequest waits for the set of survivors, and helps to unmask their sum. The result is that
// of session.confirm.
func (s *session) replyOnRequest(ctx context.Context, node *secagg.Node, w *Work) error {
	survivors, err := s.send(ctx, nil)
	if err != nil {
		return err
	}
	if len(survivors) != 8 {
		return &Refusal{fmt.Errorf("the set of survivors has %d bytes; expected 8", len(survivors))}
	}
	if err := s.prepare(node, w, secagg.Set(binary.BigEndian.Uint64(survivors))); err != nil {
		return err
	}
	return s.confirm(ctx)
}

func (all *Sessions) config(w *Work) secagg.Config {
	masks := w.Declared.Masks
	return secagg.Config{Key: all.deps.Key, Work: jobspec.WorkDigest(w.Task),
		Weight: w.Weight, Evaluated: w.Evaluated, Owner: w.Owner,
		Job: secagg.Terms{HideAmong: masks.HideAmong, Colluders: masks.Colluders}}
}

// mask performs the protocol steps up to saving the masked payload, and then frees the update's
// memory. If the returned secagg.Node is not nil, the caller must erase its secrets.
func (s *session) mask(ctx context.Context, w *Work) (*secagg.Node, error) {
	defer s.all.locked(func() { s.held, w.Mask, w.Rows = 0, nil, nil })
	if rows := w.Rows; rows != nil {
		defer rows.AfterErase(func() { s.end(rows.Err()) })()
	}
	if err := s.enter(ctx, choirv1.Step_STEP_KEYS); err != nil {
		return nil, err
	}
	j, err := s.join(ctx, w)
	if err != nil {
		return j.node, err
	}
	if err := w.moves.checkGroup(j.node.Group().Members, j.sharers); err != nil {
		return j.node, err
	}
	share, err := w.share(j)
	if err != nil {
		return j.node, err
	}
	s.all.locked(func() {
		s.among, s.threshold, s.share = j.sharers.Len(), j.node.Group().Threshold(), share
	})
	if w.Rows != nil && w.Rows.Err() != nil {
		return j.node, w.Rows.Err()
	}
	if w.Declared.UsesRowsOnce(w.Task.Kind) {
		if err := s.all.deps.Records.useRows(w.Unused); err != nil {
			return j.node, err
		}
	}
	s.next = s.all.prepareNext(w)
	err = w.Mask(j.node, j.sharers, s.ownSet(j, w))
	s.masked = err == nil
	return j.node, cmp.Or(err, ctx.Err())
}

func (s *session) join(ctx context.Context, w *Work) (groupState, error) {
	if s.setup != nil {
		return s.adopt(ctx, w)
	}
	return s.all.join(s.all.config(w), func(m []byte) (*choirv1.ExchangeReply, error) {
		return s.exchange(ctx, m, w.Validates && s.step == choirv1.Step_STEP_KEYS)
	})
}

// join performs the protocol steps that exchange keys and secret shares, using fresh secrets. The
// `ask` callback sends a message to the coordinators and returns their reply.
func (all *Sessions) join(
	c secagg.Config, ask func([]byte) (*choirv1.ExchangeReply, error),
) (_ groupState, err error) {
	node, err := secagg.NewNode(c, all.deps.Rand)
	if err != nil {
		return groupState{}, err
	}
	defer func() {
		if err != nil {
			node.Erase()
		}
	}()
	group, err := ask(node.Keys())
	if err != nil {
		return groupState{}, err
	}
	shares, err := node.Share(group.Question)
	if err != nil {
		return groupState{}, &Refusal{fmt.Errorf("the node rejects its group for secure "+
			"aggregation: %w",
			err)}
	}
	boxes, err := ask(shares)
	if err != nil {
		return groupState{}, err
	}
	sharers, err := node.Open(boxes.Question)
	if err != nil {
		return groupState{}, &Refusal{fmt.Errorf("the node rejects its peers' shares: %w", err)}
	}
	return groupState{node, sharers, secagg.Set(boxes.Set)}, nil
}

// prepare computes and saves the secret shares that the node will reveal to unmask the sum of the
// given survivors' updates. The node's other secrets are erased.
func (s *session) prepare(node *secagg.Node, w *Work, survivors secagg.Set) error {
	p, err := node.Confirm(survivors)
	if err != nil {
		return &Refusal{fmt.Errorf("the node rejects the set of survivors: %w", err)}
	}
	s.reply = &unmaskReply{key: s.key, sum: s.all.deps.Records.sumOf(w, p.Survivors()),
		model: w.Task.Model, to: w.Recipients, prepared: p}
	return s.all.deps.Records.saveReply(s.reply)
}

// resume continues a session after a restart, using the secret shares that prepare saved.
func (s *session) resume(ctx context.Context) error {
	if err := s.enter(ctx, choirv1.Step_STEP_CONFIRM); err != nil {
		return err
	}
	return cmp.Or(s.confirm(ctx), error(errNoProbe))
}

// writeRetryDelay is the delay before retrying a failed write of a job's unmaskHistory.
const writeRetryDelay = 5 * time.Second

// confirm signs the set of survivors. Once enough other members have signed the same set, it sends
// the secret shares that unmask the survivors' sum.
//
// The node must record the round on disk before it sends the shares. If that write fails, for
// example on a full disk, confirm keeps retrying. It does not give up, because some rounds cannot
// be repeated: their values must not be summed twice. Such a round can end only once it has the
// shares.
//
// A nil result means that the coordinators have requested an extra protocol step (see
// session.probe).
func (s *session) confirm(ctx context.Context) error {
	for first := true; ; first = false {
		err := s.confirmOnce(ctx)
		if !errors.Is(err, errNotRecorded) {
			return err
		}
		if first {
			s.all.deps.Log.Error("cannot save the unmasking record; the masked round is waiting for "+
				"this node", "job", s.key.Job, "error", err)
		}
		s.all.locked(func() { s.step = choirv1.Step_STEP_CONFIRM })
		if err := pause.For(ctx, writeRetryDelay); err != nil {
			return err
		}
	}
}

func (s *session) confirmOnce(ctx context.Context) error {
	certificate, err := s.send(ctx, s.reply.prepared.Confirmation())
	if err != nil {
		return err
	}
	shares, err := s.reply.prepared.Unmask(certificate)
	if err != nil {
		return &Refusal{fmt.Errorf("the node refuses to unmask: %w", err)}
	}
	sealed, err := s.release(shares)
	if err != nil {
		return err
	}
	_, err = s.send(ctx, sealed)
	return err
}

// release records the round as unmasked, and returns the secret shares encrypted to the
// coordinators. It erases its argument.
func (s *session) release(shares []byte) ([]byte, error) {
	sealed, err := seal.SealTo(shares, s.reply.to)
	clear(shares)
	if err != nil {
		return nil, err
	}
	if err := s.all.deps.Records.markUnmasked(s.reply); err != nil {
		return nil, err
	}
	return sealed, nil
}

// errCounted ends a session whose update was included in the round's sum.
var errCounted = errors.New("the update was counted in the round")

// send sends the message of the current step, enters the next step, and returns the coordinators'
// input for that step.
func (s *session) send(ctx context.Context, message []byte) ([]byte, error) {
	reply, err := s.exchange(ctx, message, false)
	return reply.GetQuestion(), err
}

// exchange is like send, but returns the whole reply.
func (s *session) exchange(
	ctx context.Context, message []byte, validates bool,
) (*choirv1.ExchangeReply, error) {
	reply, err := s.all.deps.Exchange(ctx,
		&choirv1.ExchangeRequest{Key: s.key, Step: s.step, Message: message, Validates: validates})
	switch {
	case err != nil:
		return nil, err
	case reply.Over && reply.Reason == "" && s.masked:
		return nil, errCounted
	case reply.Over:
		return nil, &ExcludedError{reply.Reason}
	case reply.Step != s.step+1 || s.step == choirv1.Step_STEP_PROBE:
		return nil, &Refusal{fmt.Errorf("the coordinators requested an unexpected secure aggregation "+
			"step (%s after %s)",
			StepName(reply.Step),
			StepName(s.step))}
	}
	return reply, s.enter(ctx, reply.Step)
}

func (s *session) enter(ctx context.Context, step choirv1.Step) error {
	s.all.locked(func() { s.step = step })
	if err := s.all.deps.Step(s.key, step); err != nil {
		return err
	}
	return ctx.Err()
}

// StepName returns the name of a protocol step: keys, shares, input, confirm, unmask or probe.
func StepName(step choirv1.Step) string {
	return strings.ToLower(strings.TrimPrefix(step.String(), "STEP_"))
}

// finish cleans up after a session and reports why it ended. It normally erases the secret shares
// that were saved for unmasking. If the node is shutting down, the shares stay on disk so that the
// session can resume after a restart.
func (s *session) finish(why error, stopped bool) {
	all := s.all
	defer all.locked(func() { delete(all.byJob, s.key.Job) })
	if s.reply != nil {
		s.reply.prepared.Erase()
	}
	switch {
	case stopped && s.masked:
		return
	case stopped:
		why = ErrStopped
	case why == errCounted:
		why = nil
	}
	// A failure to erase the saved secret shares is only logged, because Admit tries again before
	// the job's next session.
	if err := all.deps.Records.eraseReply(s.key.Job); err != nil {
		all.deps.Log.Error("failed to erase the saved reply of a masked round",
			"job", s.key.Job, "error", err)
	}
	// Report the outcome, except in two cases. With errReported, it has been reported already. With
	// errReplaced, a later attempt has started, and the node cannot tell how this attempt ended.
	if why != errReplaced && why != errReported {
		all.report(s.key, why)
	}
}

// errReported ends a session whose outcome has already been reported.
var errReported = errors.New("the node has declined the attempt")

// report passes the outcome of an attempt to the Deps.Ended callback. The callback may return a
// message that declines the attempt. That message is then queued for the coordinators.
func (all *Sessions) report(key *choirv1.RoundKey, why error) {
	if d := all.deps.Ended(key, why); d != nil {
		all.Decline(d)
	}
}

// describe returns the session's status. all.mu must be held.
func (s *session) describe() Round {
	return Round{Job: s.key.Job, Round: s.key.Round, Attempt: s.key.Attempt,
		Step: StepName(max(s.step, choirv1.Step_STEP_KEYS)), Among: s.among, Threshold: s.threshold,
		Share: s.share}
}
