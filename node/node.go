// Package node implements a node, the agent that runs on each machine with private data. A node
// stores its data encrypted, trains on it when a coordinator sends a task, and uploads the update.
// It also downloads released models and serves predictions on the same machine.
//
//	err := node.Enrol(ctx, cfg, deps, token)    // once
//	n, err := node.New(cfg, deps)
//	_, err = n.Store().Import(ctx, file, node.Source{Name: "sessions.csv"})
//	err = n.Run(ctx)                            // until ctx is cancelled
//
// The node initiates all connections to coordinators. Rows never leave the machine. The node sends
// only sums and model updates, which it signs and encrypts for the coordinators. In a
// differentially private job, it adds noise to them first. docs/explanation/threat-model.md
// describes what a coordinator can see.
package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"choir.example/internal/telemetry/scrape"
	"choir.example/node/internal/acceptance"
	"choir.example/node/internal/blobs"
	"choir.example/node/internal/encodercache"
	"choir.example/node/internal/erasure"
	"choir.example/node/internal/identity"
	"choir.example/node/internal/inference"
	"choir.example/node/internal/jobterms"
	"choir.example/node/internal/livemetrics"
	"choir.example/node/internal/masking"
	"choir.example/node/internal/membership"
	"choir.example/node/internal/moving"
	"choir.example/node/internal/orders"
	"choir.example/node/internal/outbox"
	"choir.example/node/internal/personalize"
	"choir.example/node/internal/recorder"
	"choir.example/node/internal/releases"
	"choir.example/node/internal/schedule"
	"choir.example/node/internal/tableoffers"
	"choir.example/node/internal/training"
	"choir.example/node/internal/transport"
	"choir.example/node/internal/witness"
	"choir.example/node/internal/worker"
	"choir.example/node/store"
	"choir.example/privacy/seal"
)

// Node is a member of a federation that trains on its own data and serves predictions. Create it
// with New and start it with Run.
type Node struct {
	cfg Config
	// deps holds the node's dependencies. Node.open replaces deps.Now with a clock that is
	// corrected if the machine's clock appears to be wrong.
	deps Deps
	env  environment
	box  *seal.Box // encrypts the identity and other small files

	// The fields in this group handle the node's membership of the federation.
	id       *identity.Identity
	officers *identity.Officers // only the goroutine that calls Run may use this field
	client   *transport.Client
	member   *membership.Member
	witness  *witness.Witness
	orders   *orders.Follower

	// The fields in this group handle the stored rows, their privacy budget and their erasure.
	tables   *store.Tables
	offers   tableoffers.Cache
	budget   *Budget
	eraser   *erasure.Eraser
	erasures *erasure.Queue

	// The fields in this group handle training rounds.
	schedule *schedule.Schedule
	trainer  *training.Trainer
	cache    *blobs.Cache
	encoders *encodercache.Cache
	outbox   *outbox.Outbox
	sessions *masking.Sessions
	worker   *worker.Worker
	terms    jobterms.Log

	// The fields in this group install releases and serve predictions.
	server          *inference.Server // nil unless Config.HTTP or Config.InProcess is set
	evaluator       *acceptance.Evaluator
	releases        *releases.Follower
	adapter         *personalize.Adapter
	permission      atomic.Pointer[reportPermission]
	labelAlertCache atomic.Pointer[[]Alert] // see refreshAlertCodes
	live            *livemetrics.Monitor
	recorder        *recorder.Recorder

	metrics       *metrics
	health        *health        // nil unless Config.Health is set
	metricsServer *scrape.Server // nil unless Config.Metrics is set

	quit atomic.Pointer[context.CancelFunc] // stops Run; nil while the node is not running

	visit      atomic.Pointer[visit]              // nil unless Work is in progress
	cancelPoll atomic.Pointer[context.CancelFunc] // interrupts the current poll
	stopTasks  atomic.Pointer[context.CancelFunc] // ends participate
	// awaitedPoll is closed after the reply to the next poll. It is nil unless SendProposals waits.
	awaitedPoll atomic.Pointer[chan struct{}]
}

// New opens the directory of an enrolled node. Call Close to release its files and ports.
func New(cfg Config, deps Deps) (_ *Node, err error) {
	n, err := newNode(cfg, deps)
	// Check while the directory is locked, so that no move can begin between the check and Run.
	if moved := moving.CheckActive(cfg.Dir); moved != nil {
		if n != nil {
			_ = n.Close() // the node has not run
		}
		return nil, moved
	}
	return n, err
}

func newNode(cfg Config, deps Deps) (_ *Node, err error) {
	if err := cfg.Validate(); err != nil {
		return nil, err
	}
	if err := erasure.CheckNotLeft(cfg.Dir); err != nil {
		return nil, err
	}
	// Check the enrolment first, because deps.dataKey creates a data encryption key if there is
	// none. Another process may be enrolling in this directory, and the two processes would then
	// create conflicting keys.
	if !identity.Exists(cfg.Dir) {
		return nil, notEnrolled(cfg)
	}
	box, err := deps.dataKey(cfg.Dir)
	if err != nil {
		return nil, err
	}
	n := &Node{cfg: cfg, deps: deps, box: box.Sub("identity"), metrics: newMetrics()}
	if deps.Simulation != nil {
		n.env = simulatedEnvironment(deps.Simulation, cfg.Name)
	} else {
		// Wrap n.deps.Now in a closure, because Node.open later replaces that field with a
		// corrected clock.
		n.env = deployedEnvironment(func() time.Time { return n.deps.Now() })
	}
	if n.id, err = identity.Load(cfg.Dir, n.box); err != nil {
		return nil, err
	}
	if n.id == nil || len(n.id.Chain) == 0 {
		return nil, notEnrolled(cfg)
	}
	if err := identity.CheckKind(cfg.Dir, n.id, cfg.Device); err != nil {
		return nil, err
	}
	if cfg.Device {
		n.cfg = cfg.asDevice(n.id.Name)
	}
	if err := n.id.CheckName(cfg.Dir, n.cfg.Name); err != nil {
		return nil, err
	}
	if err := n.id.OpenTrust(cfg.Dir, n.box, deps.Log); err != nil {
		return nil, err
	}
	if n.officers, err = identity.OpenOfficers(cfg.Dir, n.box, deps.Log); err != nil {
		return nil, err
	}
	if err := n.open(box); err != nil {
		return nil, errors.Join(err, n.Close())
	}
	return n, nil
}

// ErrNotEnrolled means that a directory does not contain an enrolled node.
var ErrNotEnrolled = errors.New("the node is not enrolled; enrol it with a token")

func notEnrolled(cfg Config) error {
	return fmt.Errorf("open node %s: %w", cmp.Or(cfg.Name, cfg.Dir), ErrNotEnrolled)
}

// Tables returns the tables that hold the node's private data.
func (n *Node) Tables() *store.Tables { return n.tables }

// Store returns the node's default table. It is meant for nodes that have only one table; see
// Tables.Main.
func (n *Node) Store() *store.Store { return n.tables.Main() }

// Address returns the address of the prediction server, or "" if there is none.
func (n *Node) Address() string {
	if n.server == nil {
		return ""
	}
	return n.server.Address()
}

// Close releases the node's files and ports. The node must not be running.
func (n *Node) Close() error {
	var errs []error
	if n.client != nil {
		n.client.Close()
	}
	if n.trainer != nil {
		errs = append(errs, n.trainer.Programs.Close())
	}
	if n.outbox != nil {
		errs = append(errs, n.outbox.Close())
	}
	if n.tables != nil {
		errs = append(errs, n.tables.Close())
	}
	if n.server != nil {
		errs = append(errs, n.server.Close())
	}
	if n.health != nil {
		errs = append(errs, inference.CloseListener(n.health.listener))
	}
	return errors.Join(append(errs, n.metricsServer.Close())...)
}
