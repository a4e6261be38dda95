// Package rounds runs the rounds of a federation's jobs. Package coordinator creates one Rounds
// with New, calls RunJob for each job while it is the leader, and passes node requests to Ingest,
// Deliver and Reply.
//
// The leader runs each job (job.go) by calling (*Rounds).round (round.go) once per attempt. Every
// coordinator receives verified updates from package intake (receive.go) and commits them in
// batches (collect.go, commit.go, batch.go), which the leader sums (merge.go). Package presence
// tracks which nodes are online and how long to wait for them. Decisions are proposed to the Raft
// log through cluster.Proposer and applied by package state. Masked rounds, which use secure
// aggregation, have additional steps (masked.go, unmask.go), whose messages any coordinator relays
// to the leader (exchange.go).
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
	"choir.example/fedavg"
	"choir.example/internal/job/jobspec"
	"choir.example/internal/secagg"
	"choir.example/internal/state"
)

// Config configures Rounds.
type Config struct {
	Log          *slog.Logger
	Now          func() time.Time
	BatchUpdates int           // maximum number of updates in one batch
	BatchDelay   time.Duration // maximum time that an update waits for its batch to fill

	Algorithm jobspec.Builder // overrides the algorithm in the job's specification; may be nil
	// Available lets an experiment simulate nodes that are offline. It reports whether the node is
	// online in the given round. It is nil outside experiments.
	Available func(job string, round uint64, node string) bool
	// Trusted returns the reference update against which the FLTrust strategy scores the nodes'
	// updates. If Trusted is nil, the leader computes the reference by training on the job's public
	// rows.
	Trusted func(ctx context.Context, w fedavg.Work) (*fedavg.Update, error)
	// StepFailed, if not nil, is called when an attempt's updates do not yield a model.
	StepFailed func(job string, r *state.Round, err error)
	// Shared, if not nil, is called on the leader once a masked round's secret shares have been
	// committed.
	Shared func(job string, r *state.Round, roster *secagg.Roster, shares []secagg.Messages)
	// Answered, if not nil, is called each time a node's response to a request for its secret
	// shares has been verified. The leader uses these shares to unmask the sum of a masked round.
	Answered func(job string, r *state.Round, node string, answer []byte)
	Memory   int64 // bytes that the coordinator may use; 0 if unknown

	// Spooled, if not nil, is called for each verified update.
	Spooled func(job string, r *state.Round, node string)
	// CountUpdates is a callback for monitoring. It is told how many updates had a given outcome:
	// "committed", "given_up" or "refused".
	CountUpdates func(outcome string, updates int)
}

// Deps holds the coordinator's components that Rounds depends on.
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
// leader also plans rounds and computes the next model.
type Rounds struct {
	*cluster.Proposer
	Config   Config
	blobs    *blobs.Store
	epochs   *keyring.Keyring // this coordinator's epoch keys, which decrypt the nodes' updates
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
	turns        turns
	exhausted    turns // devices that have no unused rows for a masked round
	waits        waitTimes
	diskFailed   func(error) // logs a failed disk write; limits how often it logs

	// lastStored caches the digest of the most recently stored model's weights, which avoids
	// reading the model file again.
	lastStored atomic.Pointer[knownWeights]
	// lastModels maps the names of running jobs to a storedModel; see storeAndKeep.
	lastModels sync.Map
	// modelFiles and shadowFiles hold the files that each job's last training round produced.
	modelFiles, shadowFiles keptFiles
	// refusedValues maps a job to the reason why proposed values were not added before its last run.
	refusedValues sync.Map
	// progressed maps a device job to the time of its last progress, if that was after `started`.
	progressed sync.Map
	started    time.Time

	mu         sync.Mutex // guards the fields below
	collectors map[attempt.ID]*Collector
	// `leftOut` maps each job to the last log message about the nodes that are excluded from that
	// job.
	leftOut map[string]string
}

// New returns the Rounds of a coordinator. It starts no goroutines.
func New(cfg Config, deps Deps) *Rounds {
	rs := &Rounds{
		Proposer: deps.Proposer, Config: cfg, blobs: deps.Blobs, epochs: deps.Epochs, tasks: deps.Tasks,
		presence: deps.Presence, intake: deps.Intake, meter: deps.Meter, started: cfg.Now(),
		PartialSums: PartialSums{byJob: map[string]*attemptPartials{}, limit: maxPartialSumBytes},
		incidents: incidents{log: cfg.Log, proposer: deps.Proposer, tasks: deps.Tasks,
			recording: map[offence]bool{}},
		diskFailed: disk.RateLimitedError(cfg.Log,
			"cannot write a model to disk, so this coordinator is giving up leadership; check whether the "+
				"disk is full"),
		collectors: map[attempt.ID]*Collector{}, leftOut: map[string]string{},
	}
	rs.jobs = jobCache{config: &rs.Config, state: rs.Replica.State, blobs: rs.blobs,
		byJob: map[string]*cachedJob{}}
	rs.Memory = newMemory(cfg.Memory, &rs.jobs)
	return rs
}

// SetMemory sets the memory limits for cached payloads and for an attempt's partial sums. Tests use
// low limits to run small models through the code paths for large models.
func (rs *Rounds) SetMemory(bytes int) {
	rs.intake.SetMemory(int64(bytes))
	rs.PartialSums.mu.Lock()
	defer rs.PartialSums.mu.Unlock()
	rs.PartialSums.limit = bytes
}

// Forget frees all memory that this coordinator holds for a finished attempt.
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
