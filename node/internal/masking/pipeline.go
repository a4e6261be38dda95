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

// setupTTL is how long a setup that has its group waits for its task.
const setupTTL = 10 * time.Minute

// nextSetup takes the steps keys and shares of a job's next round, beside the session of the
// present one. Its secrets stay in its goroutine, which hands them to one session or erases them.
type nextSetup struct {
	key   *choirv1.RoundKey // of the attempt that it prepares
	work  [32]byte          // over which it signs its keys
	end   context.CancelFunc
	ready chan groupState // unbuffered
	done  chan struct{}   // closed when the goroutine has no secrets left
	err   error           // why it handed nothing on; valid after done

	validates bool // see Work
}

// groupState is a node that has opened the boxes of its group's sharers.
type groupState struct {
	node    *secagg.Node
	sharers secagg.Set
	set     secagg.Set // that coordinators name for its evaluation; 0: none
}

// announcement is what a node's peers know of its update.
type announcement struct {
	weight    uint64
	evaluated bool
}

// prepareNext begins to prepare the attempt that a task names as the next.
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

// startSetup makes a setup its job's, and returns what its goroutine does.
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

// isStable reports whether the node is likely to announce the same in the next round. After a
// change has cost it a round, it waits for two rounds in a row with the same announcement. So a
// node whose rows change all the time loses one round, and not every other.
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
		if len(all.changed) >= maxSessions { // most are of jobs that have ended
			clear(all.changed)
		}
		all.changed[w.Task.Key.Job] = announcement{w.Weight, w.Evaluated}
	})
}

// drop ends a setup, unless a task has claimed it.
func (all *Sessions) drop(a *nextSetup) {
	all.locked(func() {
		if all.setups[a.key.Job] == a {
			delete(all.setups, a.key.Job)
			a.end()
		}
	})
}

// runSetup joins a group during an attempt, and waits for the session that adopts it.
func (all *Sessions) runSetup(
	ctx context.Context, a *nextSetup, during *choirv1.RoundKey, c secagg.Config,
) error {
	expiry := time.AfterFunc(math.MaxInt64, func() { all.drop(a) }) // the cut may take hours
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
			return nil, &Refusal{fmt.Errorf("it was asked ahead for step %s", StepName(reply.Step))}
		}
		return reply, nil
	})
	if _, isFault := errors.AsType[*secagg.Fault](err); isFault { // boxes come only from an open round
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

// Claim is called with each task before the node works on it. If the task's groups are those that
// the node has prepared, Claim clears its Grouped, as the node has yet to do it, and the session
// that Begin starts for it adopts the setup. Any other setup of the job is erased, and so is this
// one if no session has it when release is called.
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

// adopt passes the steps keys and shares with the setup that was prepared for the session.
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
