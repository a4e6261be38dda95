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
	"choir.example/privacy/seal"
	"choir.example/privacy/secagg"
	choirv1 "choir.example/proto/choir/v1"

	"google.golang.org/protobuf/proto"
)

// Work is a task that a node has done, with the update still in its memory.
type Work struct {
	Task       *choirv1.Task
	Declared   jobspec.Declared // by the task's job
	Recipients []string         // the task's verified epoch keys
	Owner      secagg.Demand    // what the node's owner wants of its group
	MaxShare   float64          // the owner's bound on its share of the sum; 0: none
	Weight     uint64
	Evaluated  bool
	Withheld   bool   // whether its evaluations were cleared for this round only
	Validates  bool   // whether it has evaluations for a fixed set
	Grouping   uint64 // see Sessions.Grouping
	Bytes      int64  // of the update and its payload
	Rows       Rows   // nil if the update may outlive them
	// Mask masks the update and saves the payload. It is called once at most. set is the one for
	// its evaluation; 0 stands for none.
	Mask func(n *secagg.Node, sharers, set secagg.Set) error
}

// Rows are what an update was computed from.
type Rows interface {
	// Err is not nil once some were erased.
	Err() error
	// AfterErase calls f then, like context.AfterFunc.
	AfterErase(f func()) (stop func() bool)
}

// Refusal is an error that says nothing about rows, so that coordinators may hear it.
type Refusal struct{ Err error }

func (e *Refusal) Error() string { return e.Err.Error() }
func (e *Refusal) Unwrap() error { return e.Err }

// ExcludedError says that a round went on, or ended, without the node's update.
type ExcludedError struct{ Reason string }

func (e *ExcludedError) Error() string {
	return fmt.Sprintf("coordinators left it out: %.200q", e.Reason)
}

// ErrStopped ends a session whose update is lost because the node stops.
var ErrStopped = &Refusal{errors.New("it was stopped")}

// session is a node's part in one attempt. Its secrets never leave its goroutine.
type session struct {
	all    *Sessions
	key    *choirv1.RoundKey
	end    context.CancelCauseFunc
	done   chan struct{}
	masked bool         // the payload has reached the spool
	reply  *unmaskReply // once it is saved
	setup  *nextSetup   // the setup that it adopts; nil if it announces fresh keys

	// written under all.mu
	step             choirv1.Step
	among, threshold int
	share            float64
	held             int64
}

// run takes all steps of a round.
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
	upload := proto.CloneOf(w.Task)
	upload.Grouped = true
	s.all.AddUpload(upload)
	question, err := s.send(ctx, nil)
	if err != nil {
		return err
	}
	if err := s.prepare(node, w, question); err != nil {
		return err
	}
	if err := s.confirm(ctx); err != nil {
		return err
	}
	return s.probe(ctx, node, w.Bytes)
}

func (all *Sessions) config(w *Work) secagg.Config {
	masks := w.Declared.Masks
	return secagg.Config{Key: all.deps.Key, Work: jobspec.WorkDigest(w.Task),
		Weight: w.Weight, Evaluated: w.Evaluated, Owner: w.Owner,
		Job: secagg.Terms{HideAmong: masks.HideAmong, Colluders: masks.Colluders}}
}

// mask takes the steps up to the masked payload, and then forgets the update. The caller erases the
// node, if there is one.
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
	s.all.prepareNext(w)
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

// join takes the steps keys and shares with fresh secrets. ask returns the reply to a message.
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
		return groupState{}, &Refusal{fmt.Errorf("it refuses its group: %w", err)}
	}
	boxes, err := ask(shares)
	if err != nil {
		return groupState{}, err
	}
	sharers, err := node.Open(boxes.Question)
	if err != nil {
		return groupState{}, &Refusal{fmt.Errorf("it refuses its peers' shares: %w", err)}
	}
	return groupState{node, sharers, secagg.Set(boxes.Set)}, nil
}

// prepare saves the answer for one set of survivors. The node's other secrets are gone afterwards.
func (s *session) prepare(node *secagg.Node, w *Work, survivors []byte) error {
	if len(survivors) != 8 {
		return &Refusal{fmt.Errorf("it got %d bytes for the survivors, want 8", len(survivors))}
	}
	p, err := node.Confirm(secagg.Set(binary.BigEndian.Uint64(survivors)))
	if err != nil {
		return &Refusal{fmt.Errorf("it refuses the survivors: %w", err)}
	}
	s.reply = &unmaskReply{key: s.key, sum: sumOf(w, p.Survivors()), model: w.Task.Model,
		to: w.Recipients, prepared: p}
	return s.all.deps.Records.saveReply(s.reply)
}

// resume goes on with a saved answer.
func (s *session) resume(ctx context.Context) error {
	if err := s.enter(ctx, choirv1.Step_STEP_CONFIRM); err != nil {
		return err
	}
	return cmp.Or(s.confirm(ctx), error(errNoProbe))
}

// writeRetryDelay is the pause after a record could not be written.
const writeRetryDelay = 5 * time.Second

// confirm signs the survivors, and returns the shares once enough others have signed them. It
// outlasts a full disk, because a round whose sum would repeat cannot end without the shares. It
// returns nil only if a probe is to follow.
func (s *session) confirm(ctx context.Context) error {
	for first := true; ; first = false {
		err := s.confirmOnce(ctx)
		if !errors.Is(err, errNotRecorded) {
			return err
		}
		if first {
			s.all.deps.Log.Error("masked round waits for this node", "job", s.key.Job, "error", err)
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
		return &Refusal{fmt.Errorf("it refuses to unmask: %w", err)}
	}
	sealed, err := seal.SealTo(shares, s.reply.to)
	clear(shares)
	if err != nil {
		return err
	}
	if err := s.all.deps.Records.markUnmasked(s.reply); err != nil {
		return err
	}
	_, err = s.send(ctx, sealed)
	return err
}

// errCounted ends a session whose update is in the round's sum.
var errCounted = errors.New("the round has counted the update")

// send sends the present step's message, enters the next step, and returns its question.
func (s *session) send(ctx context.Context, message []byte) ([]byte, error) {
	reply, err := s.exchange(ctx, message, false)
	return reply.GetQuestion(), err
}

// exchange is send with the whole reply.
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
		return nil, &Refusal{fmt.Errorf("it was asked for step %s after step %s", StepName(reply.Step),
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

// StepName returns keys, shares, input, confirm, unmask or probe.
func StepName(step choirv1.Step) string {
	return strings.ToLower(strings.TrimPrefix(step.String(), "STEP_"))
}

// finish ends a session for a reason. Only a stop of the node leaves its answer on the disk.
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
	if err := all.deps.Records.eraseReply(s.key.Job); err != nil { // Admit tries again
		all.deps.Log.Error("answer of a masked round is not erased", "job", s.key.Job, "error", err)
	}
	// After errReplaced, coordinators know how the attempt ended, and this node does not.
	if why != errReplaced && why != errReported {
		all.report(s.key, why)
	}
}

// errReported ends a session whose end is already reported.
var errReported = errors.New("the node has declined the attempt")

// report tells the node why it has left an attempt, and coordinators if they must hear it.
func (all *Sessions) report(key *choirv1.RoundKey, why error) {
	if d := all.deps.Ended(key, why); d != nil {
		all.Decline(d)
	}
}

// describe is called under all.mu.
func (s *session) describe() Round {
	return Round{Job: s.key.Job, Round: s.key.Round, Attempt: s.key.Attempt,
		Step: StepName(max(s.step, choirv1.Step_STEP_KEYS)), Among: s.among, Threshold: s.threshold,
		Share: s.share}
}
