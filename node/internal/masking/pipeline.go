package masking

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"choir.example/internal/job/jobspec"
	"choir.example/internal/secagg"
	choirv1 "choir.example/proto/choir/v1"

	"google.golang.org/protobuf/proto"
)

// setupTTL is how long a key exchange that was prepared for a future round (see nextSetup) waits
// for that round's task. The time counts from the arrival of the peers' shares. If no task
// arrives, the secrets are erased.
const setupTTL = 10 * time.Minute

// nextSetup is a key exchange for a job's next masked round, performed while the current round is
// still running. It covers the first two protocol steps, in which a group's members exchange keys
// and secret shares. The secrets stay in the goroutine that runs the exchange. That goroutine
// either hands them to the next round's session or erases them.
type nextSetup struct {
	key *choirv1.RoundKey // the future attempt that the keys are for
	// `work` is a digest that identifies the future attempt (see jobspec.PreparedKeysDigest). The
	// node signs the digest together with its public keys.
	work [32]byte
	end  context.CancelFunc
	// announcing is closed when the node starts to send its keys, or has failed to create them.
	announcing chan struct{}
	// ready passes the result of the key exchange to the session that uses it. It is unbuffered, so
	// only one goroutine owns the secrets at a time.
	ready chan groupState
	// done is closed when the goroutine that runs the key exchange has handed over or erased its
	// secrets.
	done chan struct{}
	// err explains why the key exchange was not handed to a session. It is valid once done is
	// closed.
	err error

	validates bool // see Work.Validates
}

// groupState is a node's secure aggregation state after it has received and decrypted the secret
// shares from the other members of its group.
type groupState struct {
	node    *secagg.Node
	sharers secagg.Set
	// `set` is this node's fixed set: the nodes whose evaluations are always summed together. The
	// coordinators choose these nodes. The value is 0 if this node is in no fixed set.
	set secagg.Set
}

// announcement is what a node publishes about its update during the key exchange: the update's
// weight, and whether the update includes an evaluation.
type announcement struct {
	weight    uint64
	evaluated bool
}

// prepareNext starts the key exchange for the job's next round in the background, if the current
// task announces that round. Otherwise it returns nil.
func (all *Sessions) prepareNext(w *Work) *nextSetup {
	t := w.Task
	if t.Next.GetJob() != t.Key.Job || t.Next.Round != t.Key.Round+1 || w.Withheld ||
		!all.isStable(w) {
		return nil
	}
	c := all.config(w)
	c.Work, c.Ahead = jobspec.PreparedKeysDigest(t, t.Next), true
	a := &nextSetup{key: t.Next, work: c.Work, validates: w.Validates, ready: make(chan groupState),
		announcing: make(chan struct{}), done: make(chan struct{})}
	all.spawnSetup(a, func(ctx context.Context) error { return all.runSetup(ctx, a, t.Key, c) })
	return a
}

// startSetup registers the key exchange `a` for a job's next round, and cancels any earlier
// exchange for that job. It returns a function that performs the exchange. The caller must run that
// function in a new goroutine.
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

// isStable reports whether it is worth exchanging keys for the job's next round in advance. In that
// exchange, the node announces its update's weight and whether it will send an evaluation. If
// either has changed when the round starts, the node cannot take part in that round.
//
// After such a change, isStable returns false until both values stay the same for two consecutive
// rounds. A node whose rows change constantly therefore misses only one round, rather than every
// second round.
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
		// Keep the map from growing without limit. Clearing it loses little, because most of its
		// jobs have finished by now.
		if len(all.changed) >= maxSessions {
			clear(all.changed)
		}
		all.changed[w.Task.Key.Job] = announcement{w.Weight, w.Evaluated}
	})
}

// drop cancels a key exchange that was started for a future round. It does nothing if Claim has
// already assigned the exchange to a task.
func (all *Sessions) drop(a *nextSetup) {
	all.locked(func() {
		if all.setups[a.key.Job] == a {
			delete(all.setups, a.key.Job)
			a.end()
		}
	})
}

// runSetup exchanges keys and secret shares for the next round while the current attempt is still
// running. It then waits until the next round's session takes the result.
func (all *Sessions) runSetup(
	ctx context.Context, a *nextSetup, during *choirv1.RoundKey, c secagg.Config,
) error {
	step := choirv1.Step_STEP_KEYS
	announce := sync.OnceFunc(func() { close(a.announcing) })
	defer announce()
	j, err := all.join(c, func(message []byte) (*choirv1.ExchangeReply, error) {
		announce()
		reply, err := all.deps.Exchange(ctx,
			&choirv1.ExchangeRequest{Key: during, Step: step, Message: message, Ahead: true,
				Validates: a.validates && step == choirv1.Step_STEP_KEYS,
				Distant:   step == choirv1.Step_STEP_KEYS && all.deps.IsDistant()})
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
	// A secagg.Fault means that a peer violated the protocol. Decline the round for which the keys
	// were being exchanged. That round has started by now, because the peers' secret shares arrive
	// only after it starts.
	if _, isFault := errors.AsType[*secagg.Fault](err); isFault {
		all.report(a.key, err)
		return errReported
	}
	if err != nil {
		return err
	}
	// The time limit starts only now, because either reply can take as long as the current round.
	expiry := time.AfterFunc(setupTTL, func() { all.drop(a) })
	defer expiry.Stop()
	select {
	case a.ready <- j:
		return nil
	case <-ctx.Done():
		j.node.Erase()
		return ctx.Err()
	}
}

// Claim checks whether the node has exchanged keys for task t in advance, during the job's previous
// round. Call it before working on any task.
//
// If the prepared key exchange matches the task, Claim reserves it for the next call to Begin.
// Claim also clears t.Grouped. While that flag is set, the node can only resend a stored payload,
// and cannot compute a new one. If the exchange does not match the task, Claim erases the
// exchange's secrets.
//
// Call the returned function after working on the task. If no session has used the reserved
// exchange, that function erases its secrets.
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

// adopt takes over the keys and secret shares that were exchanged in advance for this round. The
// session then continues with masking its update, without a key exchange of its own.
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
