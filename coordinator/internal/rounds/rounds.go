// Package rounds trains the jobs of a federation, round after round.
//
// A round is one function, (*Rounds).round in round.go, which the leader runs. Every coordinator
// receives the updates of nodes (intake.go), verifies them (ingest.go) and commits them in batches
// (collect.go, commit.go, batch.go), which the leader adds up (merge.go). Decisions go into the
// shared log through cluster.Proposer; package state says what they do. Masked rounds have more
// steps (masked.go, unmask.go), whose messages any coordinator relays to the leader (exchange.go).
//
// Package coordinator uses it and answers the calls of nodes and operators. Rounds reaches its
// coordinator only through its own fields.
package rounds

import (
	"context"
	"log/slog"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"choir.example/coordinator/internal/attempt"
	"choir.example/coordinator/internal/blobs"
	"choir.example/coordinator/internal/cluster"
	"choir.example/coordinator/internal/disk"
	"choir.example/coordinator/internal/keyring"
	"choir.example/coordinator/internal/presence"
	"choir.example/coordinator/internal/tasks"
	"choir.example/coordinator/state"
	"choir.example/fedavg"
	"choir.example/internal/job/jobspec"

	"golang.org/x/sync/semaphore"
)

// Config configures Rounds.
type Config struct {
	Log          *slog.Logger
	Now          func() time.Time
	BatchUpdates int           // most updates in one batch
	BatchDelay   time.Duration // longest time that an update waits for others

	Algorithm jobspec.Builder // nil: the algorithm of the job's specification
	// Available decides which nodes are present in an experiment. It is nil otherwise.
	Available func(job string, round uint64, node string) bool
	// Trusted returns the coordinators' own update. If it is nil, they train on the job's public rows.
	Trusted func(ctx context.Context, w fedavg.Work) (*fedavg.Update, error)
	// StepFailed is called when no model could be made from an attempt's updates; may be nil.
	StepFailed     func(job string, r *state.Round, err error)
	MaxUpdateBytes int64 // bytes of an update's envelope
	Memory         int64 // bytes that the coordinator may use; 0 if that is not known
	MaxUploads     int   // verified at once

	// ReserveUpload counts the bytes that a node is sending, and refuses too many.
	ReserveUpload func(node string, bytes int64) (done func(), err error)
	CountBytes    func(bytes int) // counts
	// Spooled is called for each verified update; may be nil.
	Spooled func(job string, r *state.Round, node string)
	// CountUpdates counts updates by outcome: "committed", "given_up" or "refused".
	CountUpdates func(outcome string, updates int)

	Dir  string // the coordinator's directory
	Gate *disk.Gate
}

// Rounds runs the rounds of a federation's jobs. Every coordinator receives updates from nodes. The
// leader also plans rounds and makes the next model.
type Rounds struct {
	*cluster.Proposer
	Config   Config
	blobs    *blobs.Store
	epochs   *keyring.Keyring // decrypt what nodes seal to this coordinator
	tasks    *tasks.Group
	presence *presence.Tracker

	News        News
	Openings    Openings
	spool       *spool
	verifying   places       // one for each update being verified
	turns       atomic.Int64 // counts the updates that had their turn at that
	plainBudget plainBudget
	PartialSums PartialSums
	jobs        jobCache
	steps       *semaphore.Weighted // bytes of the steps under way
	mail        mailbox
	setups      setups
	reports     maskingReports
	diskFailed  func(error) // logs, at a limited rate, that the disk takes no blob

	mu         sync.Mutex // guards the fields below
	collectors map[attempt.ID]*Collector
	offences   map[offence]bool  // being recorded
	leftOut    map[string]string // by job: the nodes left out, as last logged
}

// New empties the spool of updates.
func New(
	cfg Config, log *cluster.Proposer, store *blobs.Store, epochs *keyring.Keyring, tasks *tasks.Group,
	nodes *presence.Tracker,
) (*Rounds, error) {
	rs := &Rounds{
		Proposer: log, Config: cfg, blobs: store, epochs: epochs, tasks: tasks,
		presence:    nodes,
		PartialSums: PartialSums{byJob: map[string]*attemptPartials{}, limit: partialBytes},
		plainBudget: plainBudget{limit: plainBytes},
		jobs:        jobCache{byJob: map[string]*cachedJob{}},
		verifying:   make(places, cfg.MaxUploads), collectors: map[attempt.ID]*Collector{},
		steps:    semaphore.NewWeighted(cfg.forSteps()),
		offences: map[offence]bool{}, leftOut: map[string]string{},
	}
	rs.diskFailed = disk.RateLimitedError(cfg.Log,
		"the disk takes no model, so this coordinator does not lead; is the disk full?")
	var err error
	rs.spool, err = openSpool(filepath.Join(cfg.Dir, "spool"), cfg.Gate, spoolQuota)
	if err != nil {
		return nil, err
	}
	return rs, nil
}

// SetMemory replaces the bounds on the payloads and on an attempt's sums in memory. Tests thus take
// the way of large models with small ones.
func (rs *Rounds) SetMemory(bytes int) {
	rs.plainBudget.mu.Lock()
	defer rs.plainBudget.mu.Unlock()
	rs.PartialSums.mu.Lock()
	defer rs.PartialSums.mu.Unlock()
	rs.plainBudget.limit, rs.PartialSums.limit = int64(bytes), bytes
}

// Forget drops what this coordinator holds in memory for an attempt that is over.
func (rs *Rounds) Forget(job string, r *state.Round) {
	rs.PartialSums.Take(attempt.Of(r.Key(job)))
	rs.mail.drop(job, r)
	rs.setups.mu.Lock()
	defer rs.setups.mu.Unlock()
	if u := rs.setups.byJob[job]; u != nil && u.opened <= r.Opened {
		delete(rs.setups.byJob, job)
	}
}
