package masking

import (
	"context"
	"errors"
	"fmt"
	"math"
	"time"

	"choir.example/internal/job/jobspec"
	"choir.example/privacy/secagg"
	choirv1 "choir.example/proto/choir/v1"

	"google.golang.org/protobuf/proto"
)

// setupTTL is how long a setup that was prepared in advance (see nextSetup) waits for its task
// after it has joined a group. After that, the setup expires.
const setupTTL = 10 * time.Minute

// nextSetup prepares a job's next round in advance, while the current round is still running. It
// performs the first two protocol steps, which exchange keys and secret shares. The secrets stay in
// the setup's goroutine, which either hands them to one session or erases them.
type nextSetup struct {
	key   *choirv1.RoundKey // the attempt being prepared
	work  [32]byte          // the digest that is signed together with the keys
	end   context.CancelFunc
	ready chan groupState // unbuffered
	done  chan struct{}   // closed once the goroutine holds no secrets
	err   error           // why no session received the setup; valid once done is closed

	validates bool // see Work.Validates
}

// groupState is the protocol state of a node that has decrypted the shares from its group.
type groupState struct {
	node    *secagg.Node
	sharers secagg.Set
	set     secagg.Set // the fixed set that the coordinators chose for the evaluation; 0 means none
}

// announcement is the public information about its update that a node announces to its peers.
type announcement struct {
	weight    uint64
	evaluated bool
}

// prepareNext starts to prepare the next attempt, if the task names one.
func (all *Sessions) prepareNext(w *Work) {
	t := w.Task
	if t.Next.GetJob() != t.Key.Job || t.Next.Round != t.Key.Round+1 || w.Withheld ||
		!all.isStable(w) {
		return
	}
	c := all.config(w)
	c.Work, c.Ahead = jobspec.PreparedKeysDigest(t, t.Next), true
	a := &nextSetup{key: t.Next, work: c.Work, validates: w.Validates, ready: make(chan groupState),
		done: make(chan struct{})}
	all.spawnSetup(a, func(ctx context.Context) error { return all.runSetup(ctx, a, t.Key, c) })
}

// startSetup registers the given setup for its job and cancels any earlier one. It returns the
// function that the setup's goroutine must run.
func (all *Sessions) startSetup(
	ctx context.Context, a *nextSetup, steps func(context.Context) error,
) func() {
	ctx, a.end = context.WithCancel(ctx)
	all.locked(func() {
		if old := all.setups[a.key.Job]; old != nil {
			old.end()
		}
		all.setups[a.key.Job] = a
	})
	return func() {
		defer close(a.done)
		defer all.drop(a)
		a.err = steps(ctx)
	}
}

// isStable reports whether the node is likely to announce the same weight and evaluation status in
// the next round. If they change after a round was prepared in advance, the node misses that round.
// isStable then returns false until two consecutive rounds have the same announcement. A node whose
// rows change constantly therefore misses one round rather than every second round.
func (all *Sessions) isStable(w *Work) (steady bool) {
	all.locked(func() {
		job, now := w.Task.Key.Job, announcement{w.Weight, w.Evaluated}
		was, changed := all.changed[job]
		if steady = !changed || was == now; steady {
			delete(all.changed, job)
		} else {
			all.changed[job] = now
		}
	})
	return steady
}

func (all *Sessions) recordChange(w *Work) {
	all.locked(func() {
		if len(all.changed) >= maxSessions { // most entries belong to finished jobs
			clear(all.changed)
		}
		all.changed[w.Task.Key.Job] = announcement{w.Weight, w.Evaluated}
	})
}

// drop cancels a setup, unless a task has claimed it.
func (all *Sessions) drop(a *nextSetup) {
	all.locked(func() {
		if all.setups[a.key.Job] == a {
			delete(all.setups, a.key.Job)
			a.end()
		}
	})
}

// runSetup joins a group for the next round while the current attempt runs, and then waits for a
// session to adopt the result.
func (all *Sessions) runSetup(
	ctx context.Context, a *nextSetup, during *choirv1.RoundKey, c secagg.Config,
) error {
	// The timer starts only after the first response, because the current round may take hours.
	expiry := time.AfterFunc(math.MaxInt64, func() { all.drop(a) })
	defer expiry.Stop()
	step := choirv1.Step_STEP_KEYS
	j, err := all.join(c, func(message []byte) (*choirv1.ExchangeReply, error) {
		reply, err := all.deps.Exchange(ctx,
			&choirv1.ExchangeRequest{Key: during, Step: step, Message: message, Ahead: true,
				Validates: a.validates && step == choirv1.Step_STEP_KEYS})
		expiry.Reset(setupTTL)
		switch step++; {
		case err != nil:
			return nil, err
		case reply.Over:
			return nil, &ExcludedError{reply.Reason}
		case reply.Step != step:
			return nil, &Refusal{fmt.Errorf("the coordinators requested an unexpected secure aggregation "+
				"step (%s) while the node was preparing the next round", StepName(reply.Step))}
		}
		return reply, nil
	})
	// A fault can be reported at once: peers' shares arrive only after the prepared round has
	// started.
	if _, isFault := errors.AsType[*secagg.Fault](err); isFault {
		all.report(a.key, err)
		return errReported
	}
	if err != nil {
		return err
	}
	select {
	case a.ready <- j:
		return nil
	case <-ctx.Done():
		j.node.Erase()
		return ctx.Err()
	}
}

// Claim matches a task with the setup that the node prepared in advance. Call it for each task
// before working on it.
//
// If the task uses the prepared groups, Claim clears t.Grouped, because the node has not done the
// task yet. The session that Begin starts then adopts the setup. If the job's setup does not match
// the task, Claim erases the setup. The returned function erases a matching setup that no session
// has adopted.
func (all *Sessions) Claim(t *choirv1.Task) (release func()) {
	var a *nextSetup
	all.locked(func() {
		a = all.setups[t.Key.GetJob()]
		delete(all.setups, t.Key.GetJob())
	})
	if a == nil {
		return func() {}
	}
	if !t.Grouped || !proto.Equal(t.Key, a.key) || jobspec.PreparedKeysDigest(t, t.Key) != a.work {
		a.end()
		return func() {}
	}
	t.Grouped, all.claimed = false, a
	return func() {
		if all.claimed == a {
			all.claimed = nil
			a.end()
		}
	}
}

// adopt completes the keys and shares steps by using the setup that was prepared for the session.
func (s *session) adopt(ctx context.Context, w *Work) (j groupState, err error) {
	if err := s.enter(ctx, choirv1.Step_STEP_SHARES); err != nil {
		return j, err
	}
	select {
	case j = <-s.setup.ready:
	case <-s.setup.done:
		return j, s.setup.err
	case <-ctx.Done():
		return j, ctx.Err()
	}
	if err = j.node.Adopt(s.all.config(w)); err != nil {
		s.all.recordChange(w)
		return j, &Refusal{err}
	}
	return j, s.enter(ctx, choirv1.Step_STEP_INPUT)
}
