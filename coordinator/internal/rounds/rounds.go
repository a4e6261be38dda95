// Package rounds trains the jobs of a federation, round after round.
//
// A round is one function, (*Rounds).round in round.go, which the leader runs for each job
// (job.go). Every coordinator takes verified updates from package intake (receive.go) and commits
// them in batches (collect.go, commit.go, batch.go), which the leader adds up (merge.go). Package
// presence says which nodes are there, and how long to wait for them. Decisions go into the shared
// log through cluster.Proposer; package state says what they do. Masked rounds have more steps
// (masked.go, unmask.go), whose messages any coordinator relays to the leader (exchange.go).
//
// Package coordinator uses it and answers the calls of nodes and operators.
package rounds

import (
	"context"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"choir.example/coordinator/internal/attempt"
	"choir.example/coordinator/internal/blobs"
	"choir.example/coordinator/internal/cluster"
	"choir.example/coordinator/internal/disk"
	"choir.example/coordinator/internal/intake"
	"choir.example/coordinator/internal/keyring"
	"choir.example/coordinator/internal/meter"
	"choir.example/coordinator/internal/presence"
	"choir.example/coordinator/internal/tasks"
	"choir.example/coordinator/state"
	"choir.example/fedavg"
	"choir.example/internal/job/jobspec"
	"choir.example/privacy/secagg"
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
	StepFailed func(job string, r *state.Round, err error)
	// Shared is called on the leader when a masked round's sharers are fixed; may be nil.
	Shared func(job string, r *state.Round, roster *secagg.Roster, shares []secagg.Messages)
	// Answered is called for each verified answer of the step unmask; may be nil.
	Answered func(job string, r *state.Round, node string, answer []byte)
	Memory   int64 // bytes that the coordinator may use; 0 if that is not known

	// Spooled is called for each verified update; may be nil.
	Spooled func(job string, r *state.Round, node string)
	// CountUpdates counts updates by outcome: "committed", "given_up" or "refused".
	CountUpdates func(outcome string, updates int)
}

// Deps are the parts of its coordinator that Rounds uses.
type Deps struct {
	Proposer *cluster.Proposer
	Blobs    *blobs.Store
	Epochs   *keyring.Keyring
	Tasks    *tasks.Group
	Presence *presence.Tracker
	Intake   *intake.Intake
	Meter    *meter.Meter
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
	intake   *intake.Intake
	meter    *meter.Meter

	Notifier     Notifier
	Openings     Openings
	PartialSums  PartialSums
	jobs         jobCache
	Memory       *Memory
	incidents    incidents
	mailbox      mailbox
	setups       maskedSetups
	reports      maskingReports
	vectors      publicVectors
	preparations preparations
	waits        waitTimes
	diskFailed   func(error) // logs, at a limited rate, that the disk takes no blob

	lastStored atomic.Pointer[knownWeights] // the model that this coordinator stored last

	mu         sync.Mutex // guards the fields below
	collectors map[attempt.ID]*Collector
	leftOut    map[string]string // by job: the nodes left out, as last logged
}

// New returns the rounds of a coordinator. It starts nothing.
func New(cfg Config, deps Deps) *Rounds {
	rs := &Rounds{
		Proposer: deps.Proposer, Config: cfg, blobs: deps.Blobs, epochs: deps.Epochs, tasks: deps.Tasks,
		presence: deps.Presence, intake: deps.Intake, meter: deps.Meter,
		PartialSums: PartialSums{byJob: map[string]*attemptPartials{}, limit: maxPartialSumBytes},
		incidents: incidents{log: cfg.Log, proposer: deps.Proposer, tasks: deps.Tasks,
			recording: map[offence]bool{}},
		diskFailed: disk.RateLimitedError(cfg.Log,
			"the disk takes no model, so this coordinator does not lead; is the disk full?"),
		collectors: map[attempt.ID]*Collector{}, leftOut: map[string]string{},
	}
	rs.jobs = jobCache{config: &rs.Config, state: rs.Replica.State, blobs: rs.blobs,
		byJob: map[string]*cachedJob{}}
	rs.Memory = newMemory(cfg.Memory, &rs.jobs)
	return rs
}

// SetMemory replaces the bounds on the payloads and on an attempt's sums in memory. With low
// bounds, tests run small models through the code for large ones.
func (rs *Rounds) SetMemory(bytes int) {
	rs.intake.SetMemory(int64(bytes))
	rs.PartialSums.mu.Lock()
	defer rs.PartialSums.mu.Unlock()
	rs.PartialSums.limit = bytes
}

// Forget drops what this coordinator holds in memory for an attempt that is over.
func (rs *Rounds) Forget(job string, r *state.Round) {
	rs.PartialSums.Take(attempt.Of(r.Key(job)))
	rs.mailbox.drop(job, r)
	rs.waits.forget(attempt.Of(r.Key(job)))
	rs.setups.mu.Lock()
	defer rs.setups.mu.Unlock()
	if u := rs.setups.byJob[job]; u != nil && u.opened <= r.Opened {
		delete(rs.setups.byJob, job)
	}
}
