// Package masking implements a node's side of secure aggregation. Once the node has computed its
// update for a masked round, a session holds the update and performs the remaining protocol steps
// in its own goroutine:
//
//	err := sessions.Admit(task.Key)    // before any work
//	sessions.Begin(work)               // announces keys, shares seeds, masks, saves the payload
//	task = sessions.NextUpload()       // the node uploads; the session confirms and unmasks
//
// Package secagg implements the cryptographic protocol. This package adds the state that must
// survive a restart, and the node owner's list of pinned peers. It neither trains nor uploads, and
// it contacts the coordinators only through Deps.Exchange.
package masking

import (
	"cmp"
	"context"
	"crypto/ed25519"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"slices"
	"sync"

	"choir.example/privacy/audit"
	choirv1 "choir.example/proto/choir/v1"

	"google.golang.org/protobuf/proto"
)

// maxSessions is the maximum number of masked rounds in which a node participates at once. Each job
// has at most one session.
const maxSessions = 32

// Deps holds the dependencies that the node provides to sessions. Sessions call its functions
// concurrently.
type Deps struct {
	Key     ed25519.PrivateKey
	Rand    io.Reader
	Log     *slog.Logger
	Records *Records
	// Exchange sends a step's message, and repeats it until the round is over or moves to another
	// step.
	Exchange func(context.Context, *choirv1.ExchangeRequest) (*choirv1.ExchangeReply, error)
	// Committed verifies an inclusion proof and returns its audit record. It fails unless a
	// majority of the coordinators have signed a log that contains the record.
	Committed func(ctx context.Context, proof []byte) (audit.Record, error)
	// Step is called at the start of each step, before the session does any work for it. An error
	// ends the session.
	Step func(*choirv1.RoundKey, choirv1.Step) error
	// Masked is called during a probe with the masked vector of zeros, before that vector is
	// signed.
	Masked func([]byte)
	// Ended is called with the reason why a session ended. The reason is nil if the update is in
	// the round's sum. Ended returns a decline to send to the coordinators, or nil. It is not
	// called if Admit or a shutdown ends the session while the update may still be counted.
	Ended func(key *choirv1.RoundKey, why error) *choirv1.Decline
}

// Sessions manages the masked rounds in which a node participates. It is safe for concurrent use,
// but only one goroutine at a time may call Claim, Admit and Begin.
type Sessions struct {
	deps       Deps
	spawn      func(s *session, steps func(context.Context) error)   // set by Start
	spawnSetup func(a *nextSetup, steps func(context.Context) error) // set by Start
	// the setup claimed for the current task
	claimed *nextSetup
	// signals that a task was added to waiting
	uploads chan struct{}

	mu     sync.Mutex            // guards the fields below, and each session's status fields
	byJob  map[string]*session   // running sessions
	setups map[string]*nextSetup // by job: setups that no task has claimed
	// changed holds the last announcement of each job for which the node has stopped preparing
	// rounds in advance. See isStable.
	changed  map[string]announcement
	waiting  []*choirv1.Task    // tasks whose masked payloads await upload; at most one per job
	declines []*choirv1.Decline // declines that no coordinator has acknowledged
	wake     func()             // cancels the current poll
}

// New returns a Sessions. Call Start before using it.
func New(deps Deps) *Sessions {
	return &Sessions{deps: deps, uploads: make(chan struct{}, 1), byJob: map[string]*session{},
		setups: map[string]*nextSetup{}, changed: map[string]announcement{}, wake: func() {}}
}

// Start allows sessions to run until ctx is done or stop is called. stop waits for the sessions to
// end. Start also resumes the sessions whose unmask replies were saved before a restart.
func (all *Sessions) Start(ctx context.Context) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	var wg sync.WaitGroup
	all.spawnSetup = func(a *nextSetup, steps func(context.Context) error) {
		wg.Go(all.startSetup(ctx, a, steps))
	}
	all.spawn = func(s *session, steps func(context.Context) error) {
		running, end := context.WithCancelCause(ctx)
		s.all, s.end, s.done = all, end, make(chan struct{})
		all.locked(func() { all.byJob[s.key.Job] = s })
		wg.Go(func() {
			defer close(s.done)
			defer end(nil)
			why := steps(running)
			if why != errCounted && running.Err() != nil {
				why = context.Cause(running)
			}
			s.finish(why, ctx.Err() != nil && why != errCounted)
		})
	}
	answers, err := all.deps.Records.replies()
	if err != nil {
		all.deps.Log.Error("removed a damaged saved reply of a masked round", "error", err)
	}
	for _, a := range answers {
		s := &session{key: a.key, masked: true, reply: a}
		all.spawn(s, s.resume)
	}
	return func() {
		cancel()
		wg.Wait()
	}
}

func (all *Sessions) locked(f func()) {
	all.mu.Lock()
	defer all.mu.Unlock()
	f()
}

// errReplaced ends a session because its job has started a later attempt.
var errReplaced = errors.New("a later attempt has started")

// Admit checks that the node may start a session for an attempt, and returns an error if not. It
// ends the job's previous session and erases that session's unmask reply, which could otherwise be
// used to unmask a second sum of the same round.
func (all *Sessions) Admit(key *choirv1.RoundKey) error {
	var old *session
	var running int
	all.locked(func() { old, running = all.byJob[key.Job], len(all.byJob) })
	switch {
	case old == nil && running >= maxSessions:
		return &Refusal{fmt.Errorf("the node is already in %d masked rounds, which is the maximum",
			running)}
	case old == nil:
	case key.Round < old.key.Round || key.Round == old.key.Round && key.Attempt <= old.key.Attempt:
		return &Refusal{fmt.Errorf("the node is already in round %d, attempt %d, and accepts only "+
			"later attempts",
			old.key.Round, old.key.Attempt)}
	default:
		old.end(errReplaced)
		<-old.done
	}
	r := all.deps.Records
	if err := r.check(key.Job, key.Round); err != nil {
		return err
	}
	return cmp.Or(r.create(), r.eraseReply(key.Job))
}

// Begin starts the session for a task that Admit has accepted.
func (all *Sessions) Begin(w Work) {
	s := &session{key: w.Task.Key, held: w.Bytes}
	s.setup, all.claimed = all.claimed, nil
	all.spawn(s, func(ctx context.Context) error { return s.run(ctx, &w) })
}

// Round is the status of a masked round in which a node participates.
type Round struct {
	Job     string `json:"job"`
	Round   uint64 `json:"round"`
	Attempt uint32 `json:"attempt"`
	Step    string `json:"step"` // keys, shares, input, confirm, unmask or probe
	// Among is the number of nodes whose masks cover the update, including this node. It is 0
	// before the input step, and after a restart.
	Among int `json:"among,omitempty"`
	// Threshold is the minimum number of updates that a sum must contain to be unmasked. It is 0 if
	// Among is 0.
	Threshold int `json:"threshold,omitempty"`
	// Share is the largest fraction of an unmasked sum's weight that could come from this node. The
	// weight of colluders is not counted. It is 0 if Among is 0.
	Share float64 `json:"share,omitempty"`
}

// Rounds returns the status of all sessions, sorted by job.
func (all *Sessions) Rounds() (rounds []Round) {
	all.locked(func() {
		for _, job := range slices.Sorted(maps.Keys(all.byJob)) {
			rounds = append(rounds, all.byJob[job].describe())
		}
	})
	return rounds
}

// Find returns the status of the session for an attempt, and whether there is such a session.
func (all *Sessions) Find(key *choirv1.RoundKey) (r Round, ok bool) {
	all.locked(func() {
		if s := all.byJob[key.GetJob()]; s != nil && proto.Equal(s.key, key) {
			r, ok = s.describe(), true
		}
	})
	return r, ok
}

// HeldBytes returns the memory that the sessions use for their updates, excluding the session of
// the named job. It returns 0 for a nil receiver.
func (all *Sessions) HeldBytes(except string) (bytes int64) {
	if all == nil {
		return 0
	}
	all.locked(func() {
		for job, s := range all.byJob {
			if job != except {
				bytes += s.held
			}
		}
	})
	return bytes
}
