// Package node is the edge agent. It keeps private data encrypted, trains on it when a coordinator
// asks, delivers the update, fetches released models and serves predictions on this machine.
//
//	err := node.Enrol(ctx, cfg, deps, token)    // once
//	n, err := node.New(cfg, deps)
//	_, err = n.Store().Import(ctx, file, node.Source{Name: "sessions.csv"})
//	err = n.Run(ctx)                            // until ctx ends
//
// The node opens all connections to coordinators itself. No row leaves the machine, only sums and
// model updates, signed by the node and encrypted for the coordinators. In a private job it noises
// them first. docs/explanation/threat-model.md says what a coordinator can see.
package node

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"choir.example/internal/telemetry/scrape"
	"choir.example/node/inference"
	"choir.example/node/internal/acceptance"
	"choir.example/node/internal/blobs"
	"choir.example/node/internal/encodercache"
	"choir.example/node/internal/erasure"
	"choir.example/node/internal/identity"
	"choir.example/node/internal/livemetrics"
	"choir.example/node/internal/masking"
	"choir.example/node/internal/membership"
	"choir.example/node/internal/orders"
	"choir.example/node/internal/outbox"
	"choir.example/node/internal/personalize"
	"choir.example/node/internal/releases"
	"choir.example/node/internal/schedule"
	"choir.example/node/internal/training"
	"choir.example/node/internal/transport"
	"choir.example/node/internal/witness"
	"choir.example/node/internal/worker"
	"choir.example/node/store"
	"choir.example/privacy/seal"
)

// Node is an edge agent. Create it with New, start it with Run.
type Node struct {
	cfg  Config
	deps Deps // Now is the identity's clock
	env  environment
	box  *seal.Box // seals the identity and the other small files

	// membership
	id       *identity.Identity
	officers *identity.Officers // for Run's goroutine
	client   *transport.Client
	member   *membership.Member
	witness  *witness.Witness
	orders   *orders.Follower

	// rows
	tables   *store.Tables
	budget   *Budget
	eraser   *erasure.Eraser
	erasures *erasure.Queue

	// rounds
	schedule *schedule.Schedule
	trainer  *training.Trainer
	cache    *blobs.Cache
	encoders *encodercache.Cache
	outbox   *outbox.Outbox
	sessions *masking.Sessions
	worker   *worker.Worker

	// predictions
	server     *inference.Server // nil without HTTP and InProcess
	evaluator  *acceptance.Evaluator
	releases   *releases.Follower
	adapter    *personalize.Adapter
	permission atomic.Pointer[reportPermission]
	live       *livemetrics.Monitor

	metrics       *metrics
	health        *health        // nil without Health
	metricsServer *scrape.Server // nil without Metrics

	quit atomic.Pointer[context.CancelFunc] // ends Run; nil unless the node runs
}

// New opens the directory of an enrolled node. Close releases what it opened.
func New(cfg Config, deps Deps) (_ *Node, err error) {
	if err := cfg.Validate(); err != nil {
		return nil, err
	}
	if err := erasure.CheckNotLeft(cfg.Dir); err != nil {
		return nil, err
	}
	// Check first, without creating keys: another process may be enrolling here now, with its own
	// keys.
	if !identity.Exists(cfg.Dir) {
		return nil, notEnrolled(cfg)
	}
	box, err := deps.dataKey(cfg.Dir)
	if err != nil {
		return nil, err
	}
	n := &Node{cfg: cfg, deps: deps, box: box.Sub("identity"), metrics: newMetrics()}
	if deps.Lab != nil {
		n.env = simulatedEnvironment(deps.Lab, cfg.Name)
	} else {
		n.env = deployedEnvironment(func() time.Time { return n.deps.Now() }) // open replaces deps.Now
	}
	if n.id, err = identity.Load(cfg.Dir, n.box); err != nil {
		return nil, err
	}
	if n.id == nil || len(n.id.Chain) == 0 {
		return nil, notEnrolled(cfg)
	}
	if err := n.id.CheckName(cfg.Dir, cfg.Name); err != nil {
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

// ErrNotEnrolled says that a directory has no enrolled node.
var ErrNotEnrolled = errors.New("it is not enrolled; enrol it with a token")

func notEnrolled(cfg Config) error {
	return fmt.Errorf("open node %s: %w", cfg.Name, ErrNotEnrolled)
}

// Tables returns the node's private data.
func (n *Node) Tables() *store.Tables { return n.tables }

// Store returns the private data of a node with one table. See Tables.Main.
func (n *Node) Store() *store.Store { return n.tables.Main() }

// Address returns the address of the prediction server, empty if there is none.
func (n *Node) Address() string {
	if n.server == nil {
		return ""
	}
	return n.server.Address()
}

// Close releases files and ports of a node that does not run.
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
