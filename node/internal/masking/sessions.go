// Package masking is a node's side of secure aggregation. Once the node has computed its update in
// a masked round, a session holds it, and takes the round's further steps in a goroutine of its
// own:
//
//	err := sessions.Admit(task.Key)    // before any work
//	sessions.Begin(work)               // announces keys, shares seeds, masks, spools
//	task = sessions.NextUpload()       // the node uploads; the session confirms and unmasks
//
// Package secagg has the protocol. This package adds what must outlive a process, and the owner's
// pins. It does not train or upload, and reaches coordinators only by Deps.Exchange.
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

// maxSessions is the most masked rounds that a node is in at once. A job has one at most.
const maxSessions = 32

// Deps is what sessions need of the node. They call its functions concurrently.
type Deps struct {
	Key     ed25519.PrivateKey
	Rand    io.Reader
	Log     *slog.Logger
	Records *Records
	// Exchange sends a step's message until the round is over or asks for another step.
	Exchange func(context.Context, *choirv1.ExchangeRequest) (*choirv1.ExchangeReply, error)
	// Committed returns the record of a proof, if a majority of the coordinators signed a log with it.
	Committed func(ctx context.Context, proof []byte) (audit.Record, error)
	// Step is called when a step begins, before the session does anything for it. An error ends the
	// session.
	Step func(*choirv1.RoundKey, choirv1.Step) error
	// Masked gets the masked zeros of a probe before they are signed.
	Masked func([]byte)
	// Ended is told why a session ended: nil if its update is in the round's sum. It returns what
	// coordinators must hear, or nil. It is not called if Admit or a stop ends a session that may
	// still count.
	Ended func(key *choirv1.RoundKey, why error) *choirv1.Decline
}

// Sessions are the masked rounds that a node is in. It is safe for concurrent use, but only one
// goroutine at a time may call Claim, Admit and Begin.
type Sessions struct {
	deps       Deps
	spawn      func(s *session, steps func(context.Context) error)   // set by Start
	spawnSetup func(a *nextSetup, steps func(context.Context) error) // likewise
	claimed    *nextSetup                                            // for the task under way
	uploads    chan struct{}                                         // signals that waiting has grown

	mu       sync.Mutex              // guards the fields below, and the Round and held of sessions
	byJob    map[string]*session     // that run
	setups   map[string]*nextSetup   // by job: setups that no task has claimed
	changed  map[string]announcement // by job: the last one, while the node does not prepare
	waiting  []*choirv1.Task         // whose masked payloads are in the spool, one for a job
	declines []*choirv1.Decline      // that no coordinator has heard
	wake     func()                  // ends the poll under way
}

// New returns sessions that do not run yet.
func New(deps Deps) *Sessions {
	return &Sessions{deps: deps, uploads: make(chan struct{}, 1), byJob: map[string]*session{},
		setups: map[string]*nextSetup{}, changed: map[string]announcement{}, wake: func() {}}
}

// Start lets sessions run until ctx ends or stop is called, which waits for them. It resumes those
// that had saved their answers.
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
		all.deps.Log.Error("damaged answer of a masked round is removed", "error", err)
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

// errReplaced ends a session whose job has moved on.
var errReplaced = errors.New("a later attempt has begun")

// Admit prepares for a session, or refuses it. It ends the job's earlier session and erases that
// answer, which could otherwise unmask a second sum of the same round.
func (all *Sessions) Admit(key *choirv1.RoundKey) error {
	var old *session
	var running int
	all.locked(func() { old, running = all.byJob[key.Job], len(all.byJob) })
	switch {
	case old == nil && running >= maxSessions:
		return &Refusal{fmt.Errorf("it is in %d masked rounds already", running)}
	case old == nil:
	case key.Round < old.key.Round || key.Round == old.key.Round && key.Attempt <= old.key.Attempt:
		return &Refusal{fmt.Errorf("it is in round %d, attempt %d", old.key.Round, old.key.Attempt)}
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

// Begin starts the session of a task that was admitted.
func (all *Sessions) Begin(w Work) {
	s := &session{key: w.Task.Key, held: w.Bytes}
	s.setup, all.claimed = all.claimed, nil
	all.spawn(s, func(ctx context.Context) error { return s.run(ctx, &w) })
}

// Round is a masked round that a node is in.
type Round struct {
	Job     string `json:"job"`
	Round   uint64 `json:"round"`
	Attempt uint32 `json:"attempt"`
	Step    string `json:"step"` // keys, shares, input, confirm, unmask or probe
	// nodes whose masks cover the update, the node included; 0 before the step input, and after a
	// restart
	Among int `json:"among,omitempty"`
	// the fewest updates in a sum that is unmasked; 0 when Among is
	Threshold int `json:"threshold,omitempty"`
	// its largest possible share of such a sum, colluders left out; 0 when Among is
	Share float64 `json:"share,omitempty"`
}

// Rounds returns the rounds of all sessions, sorted by job.
func (all *Sessions) Rounds() (rounds []Round) {
	all.locked(func() {
		for _, job := range slices.Sorted(maps.Keys(all.byJob)) {
			rounds = append(rounds, all.byJob[job].describe())
		}
	})
	return rounds
}

// Find returns the round of an attempt's session.
func (all *Sessions) Find(key *choirv1.RoundKey) (r Round, ok bool) {
	all.locked(func() {
		if s := all.byJob[key.GetJob()]; s != nil && proto.Equal(s.key, key) {
			r, ok = s.describe(), true
		}
	})
	return r, ok
}

// HeldBytes returns the bytes that sessions of other jobs need for their updates. It is 0 for nil.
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
