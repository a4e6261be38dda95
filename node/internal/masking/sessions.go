// Package masking implements a node's side of secure aggregation. Once the node has computed its
// update for a masked round, a session holds the update and performs the remaining protocol steps
// in its own goroutine:
//
//	err := sessions.Admit(key, false)  // before any work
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
	// Exchange sends the node's message for one protocol step to the coordinators and returns their
	// reply. It resends the message until the round is over or has moved to another step.
	Exchange func(context.Context, *choirv1.ExchangeRequest) (*choirv1.ExchangeReply, error)
	// IsDistant reports whether round trips to the coordinators are long enough to slow a job down.
	IsDistant func() bool
	// Committed verifies a proof that a record is in the audit log, and returns the record. It
	// fails unless a majority of the coordinators have signed a log that contains the record.
	Committed func(ctx context.Context, proof []byte) (audit.Record, error)
	// Replacements asks one coordinator after another for proofs, until `take` accepts them.
	Replacements func(ctx context.Context, req *choirv1.ReplacementsRequest,
		take func(proofs [][]byte) error) error
	// Step is called at the start of each protocol step, before the session does any work for that
	// step. If it returns an error, the session ends.
	Step func(*choirv1.RoundKey, choirv1.Step) error
	// Masked is called with a masked vector of zeros, before the node signs that vector. The
	// coordinators request such vectors when they search for a faulty node.
	Masked func([]byte)
	// Ended is called with the reason why a session ended. The reason is nil if the node's update
	// is in the round's sum. Ended returns a message that tells the coordinators that the node has
	// left the attempt, or nil to send nothing.
	//
	// Ended is not called if a later attempt replaces the session, or if the node shuts down after
	// masking its update. In both cases the update may still be included in the sum.
	Ended func(key *choirv1.RoundKey, why error) *choirv1.Decline
}

// Sessions manages the masked rounds in which a node participates. It is safe for concurrent use,
// but only one goroutine at a time may call Claim, Admit, FollowMoves and Begin.
type Sessions struct {
	deps Deps
	// spawn runs a session in a new goroutine. The Start method sets this field.
	spawn func(s *session, steps func(context.Context) error)
	// spawnSetup runs the key exchange for a future round in a new goroutine. The Start method sets
	// this field.
	spawnSetup func(a *nextSetup, steps func(context.Context) error)
	// claimed is the key exchange that was performed in advance for the current task, or nil.
	// Sessions.Claim sets this field, and Sessions.Begin passes it to the new session.
	claimed *nextSetup
	// moves holds the known key replacements. movesAt is the value of Task.LastReplacement for which
	// they were fetched, or nil.
	moves   Replacements
	movesAt *uint64
	// uploads wakes AwaitUpload when a task is added to the upload queue.
	uploads chan struct{}

	mu    sync.Mutex          // guards the fields below, and each session's status fields
	byJob map[string]*session // running sessions, keyed by job name
	// setups holds the key exchanges that were started for a future masked round and are not in use
	// yet, keyed by job name.
	setups map[string]*nextSetup
	// `changed` holds the jobs for which the node no longer exchanges keys ahead of a round. A job
	// is added if the node's announcement (its weight, and whether it evaluated the model) changes
	// between rounds. The map holds each job's latest announcement, keyed by job name. See
	// isStable.
	changed map[string]announcement
	// waiting is the upload queue. It holds the tasks whose masked payloads are ready, at most one
	// per job.
	waiting []*choirv1.Task
	// `declines` holds the messages that tell the coordinators that the node has left an attempt.
	// The Decline method adds them, and they stay here until a coordinator acknowledges them.
	declines []*choirv1.Decline
	wake     func() // cancels the node's current poll; see OnPending
}

// New returns a Sessions. Call Start before using it.
func New(deps Deps) *Sessions {
	return &Sessions{deps: deps, uploads: make(chan struct{}, 1), byJob: map[string]*session{},
		setups: map[string]*nextSetup{}, changed: map[string]announcement{}, wake: func() {}}
}

// Start allows sessions to run. It also resumes sessions from before a restart, if they had already
// saved their secret shares for unmasking. To end all sessions, cancel ctx or call the returned
// function, which waits until they have ended.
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

// Admit returns an error if the node may not start a session for the given attempt. If the job
// still has a session for an earlier attempt, Admit ends that session and erases its saved secret
// shares. Otherwise the old shares could be used to unmask a second sum in the same round.
//
// A round that uses each row only once may have the number of a round that was unmasked before.
func (all *Sessions) Admit(key *choirv1.RoundKey, mayUnmaskAgain bool) error {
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
	if err := r.check(key.Job, key.Round); err != nil && !mayUnmaskAgain {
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
	// protocol step: "keys", "shares", "input", "confirm", "unmask" or "probe"
	Step string `json:"step"`
	// Among is the number of nodes whose masks hide the update, including this node. It is 0 until
	// the node has exchanged secret shares with its group. It is also 0 after a restart.
	Among int `json:"among,omitempty"`
	// Threshold is the minimum number of updates that a sum must contain to be unmasked. It is 0 if
	// the `Among` field is 0.
	Threshold int `json:"threshold,omitempty"`
	// Share is the largest fraction of a sum's total weight that could come from this node. The
	// weight of colluders does not count towards the total. Share is 0 whenever the `Among` field
	// is 0.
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
