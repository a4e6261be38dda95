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
	"os"
	"path/filepath"
	"sync/atomic"
	"time"

	"choir.example/internal/metrics/scrape"
	"choir.example/internal/platform/sockets"
	"choir.example/node/inference"
	"choir.example/node/internal/erasures"
	"choir.example/node/internal/examples"
	"choir.example/node/internal/heads"
	"choir.example/node/internal/identity"
	"choir.example/node/internal/leaving"
	"choir.example/node/internal/masking"
	"choir.example/node/internal/membership"
	"choir.example/node/internal/orders"
	"choir.example/node/internal/partial"
	"choir.example/node/internal/retention"
	"choir.example/node/internal/transport"
	"choir.example/node/store"
	"choir.example/privacy/seal"
	choirv1 "choir.example/proto/choir/v1"
)

// Node is an edge agent. Create it with New, start it with Run.
type Node struct {
	cfg  Config
	deps Deps // Now is the clock's

	id       *identity.Identity
	box      *seal.Box // seals id
	tables   *store.Tables
	spool    *spool
	partials partial.Dir
	client   *transport.Client
	trainer  *trainer
	server   *inference.Server // nil without HTTP and InProcess
	health   *health           // nil without Health
	scraped  *scrape.Server    // nil without Metrics

	budget   *Budget
	keeper   *retention.Keeper
	erasures *erasures.Clerk
	orders   *orders.Follower
	witness  *heads.Witness
	sessions *masking.Sessions
	journal  *journal
	worths   *worths
	progress progress
	metrics  *metrics
	offers   offers
	duty     duty
	quit     atomic.Pointer[context.CancelFunc] // ends Run; nil unless the node runs

	// for the goroutine of a task while there is one, otherwise for Run's
	unanswered bool // the spool has updates to ask about
	// Masked updates that had no answer at the start. No task comes for one that was accepted, yet
	// its round waits for the node's shares. So the node declines them after a poll without a task.
	inDoubt   []*choirv1.RoundKey
	declined  []*choirv1.Decline // declines to send with the next poll
	unfitJobs []dataNeeds        // jobs that the node's data do not suit, at most maxUnfit
	task      *choirv1.Task      // the task under way, once it has its schema
	outlined  *choirv1.Task      // the last task, if its schema is a blob
	paused    *choirv1.Progress  // the task that the node's stop interrupted, if it can resume

	// for the goroutine that follows releases
	complaints map[string]bool   // warnings about releases that were logged
	fetched    map[string][]byte // by model: a release that could not be installed yet

	// for Run's goroutine, which polls
	officers *identity.Officers
	member   *membership.Member
}

// New opens the directory of an enrolled node. Close releases what it opened.
func New(cfg Config, deps Deps) (_ *Node, err error) {
	if err := cfg.Validate(); err != nil {
		return nil, err
	}
	if err := leaving.Check(cfg.Dir); err != nil {
		return nil, err
	}
	// Check first, without creating keys: another process may be enrolling here now, with its own
	// keys.
	if _, err := os.Stat(filepath.Join(cfg.Dir, identity.File)); errors.Is(err, os.ErrNotExist) {
		return nil, notEnrolled(cfg)
	}
	box, err := deps.dataKey(cfg.Dir)
	if err != nil {
		return nil, err
	}
	n := &Node{cfg: cfg, deps: deps, box: box.Sub("identity"), offers: newOffers(cfg.serves),
		fetched: map[string][]byte{}}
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

// open opens files and ports. It opens the tables first, because only one process can: from then on
// the directory belongs to this process.
func (n *Node) open(box *seal.Box) (err error) {
	if n.tables, err = store.OpenTablesLogged(n.cfg.Dir, box, n.deps.Log); err != nil {
		return err
	}
	if n.spool, err = openSpool(filepath.Join(n.cfg.Dir, "spool"), box.Sub("spool")); err != nil {
		return err
	}
	if n.journal, err = openJournal(n.cfg.Dir); err != nil {
		return err
	}
	n.worths = openWorths(n.cfg.Dir, n.box, n.deps.Log)
	if n.deps.Lab != nil {
		n.spool.keepInMemory()
		n.journal.noSync = true
	} else {
		n.partials = partial.In(n.cfg.Dir, n.box)
	}
	machine := n.deps.Now
	if err := n.openClient(); err != nil {
		return err
	}
	budget, err := n.cfg.budget()
	if err != nil {
		return err
	}
	n.trainer = &trainer{tables: n.tables, fetch: n.fetchForTask, name: n.id.Name, testbed: n.deps.Lab,
		algorithm: n.deps.Algorithm, policy: n.cfg.Policy, chance: n.deps.Chance,
		examples: examples.NewPool(budget), key: n.id.Public(), now: n.deps.Now}
	if n.trainer.ledger, err = openLedger(n.cfg.Dir, n.box); err != nil {
		return err
	}
	n.budget = newBudget(n.id, n.trainer.ledger, n.cfg.Policy, n.tables, n.deps.Now)
	n.budget.ask = n.askSuccession
	n.trainer.ledger.journal = n.journal
	if n.deps.Lab == nil {
		n.trainer.epochTimes.now = n.deps.Now
	}
	if n.trainer.strategyState, err = openStrategyState(filepath.Join(n.cfg.Dir, "carry"),
		box.Sub("carry")); err != nil {
		return err
	}
	if n.trainer.programs, err = openPrograms(n.deps.Trainer, n.cfg.Dir); err != nil {
		return err
	}
	if err := n.openSessions(box); err != nil {
		return err
	}
	if err := n.openWitness(); err != nil {
		return err
	}
	if err := n.openOrders(); err != nil {
		return err
	}
	return n.openServers(budget, machine)
}

// openServers opens what serves predictions, health and metrics, and what keeps the rows behind
// them.
func (n *Node) openServers(budget examples.Budget, machine func() time.Time) (err error) {
	n.metrics = newMetrics()
	if n.cfg.Health != "" || n.cfg.Metrics != (scrape.Config{}) {
		n.metrics.observe(n)
	}
	if n.cfg.HTTP != "" || n.cfg.InProcess {
		n.server, err = inference.New(n.cfg.server(), inference.Deps{Log: n.deps.Log, Now: n.deps.Now,
			Rand: n.deps.Rand, Tables: n.tables, Metrics: n.metrics.predictions,
			Replies: n.deps.Replies, Listener: n.deps.Listener,
			HistoryRows: budget.HistoryRows(), RememberedBytes: budget.RememberedBytes()})
		if err != nil {
			return err
		}
		n.trainer.pause = n.server.Pauser()
	}
	if err := n.openKeeper(machine); err != nil {
		return err
	}
	if n.cfg.Health != "" {
		if n.health, err = n.newHealth(n.cfg.Health); err != nil {
			return err
		}
	}
	n.scraped, err = scrape.Listen(n.cfg.Metrics, n.metrics.registry, seal.ReadPrivate)
	return err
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
		errs = append(errs, n.trainer.programs.close())
	}
	if n.journal != nil {
		errs = append(errs, n.journal.close())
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
	return errors.Join(append(errs, n.scraped.Close())...)
}

// serveAll serves on all ports and sockets until the returned function is called.
func (n *Node) serveAll() (stop func(), err error) {
	var stops []func()
	if n.cfg.Control {
		switch control, err := n.startControl(); {
		case sockets.LacksUnix(err):
			n.deps.Log.Warn("this Windows has no Unix sockets, so commands cannot reach the running " +
				"node; stop it for them, or upgrade to Windows 10 version 1803")
		case err != nil:
			return nil, err
		default:
			stops = append(stops, control.serve(n))
		}
	}
	if n.server != nil {
		stops = append(stops, n.server.Start())
	}
	if n.health != nil {
		stops = append(stops, n.health.start(n.deps.Log))
	}
	if n.scraped != nil {
		stops = append(stops, n.startScraped())
	}
	return func() {
		for _, stop := range stops {
			stop()
		}
	}, nil
}

// Run works until ctx ends or the node leaves. It first finishes interrupted work, then polls for
// tasks and releases. After ctx ends it returns nil, within half a second, in which it tells a
// coordinator that it stops. An update under way stays in the spool.
func (n *Node) Run(ctx context.Context) error {
	if p := n.cfg.Policy; p.protects() && p.Epsilon == 0 {
		n.deps.Log.Warn("the policy admits private jobs of any epsilon; policy.epsilon sets a limit")
	}
	n.checkPower()
	if err := n.checkPeers(); err != nil {
		return fmt.Errorf("run node %s: %w", n.id.Name, err)
	}
	ctx, quit := context.WithCancel(ctx)
	defer quit()
	n.quit.Store(&quit)
	defer n.quit.Store(nil)
	defer context.AfterFunc(ctx, n.trainer.programs.stopStarting)()
	defer n.keepRows(ctx)()
	n.finishRecalls()
	n.loadReleases()
	stop, err := n.serveAll()
	if err != nil {
		return fmt.Errorf("run node %s: %w", n.id.Name, err)
	}
	defer stop()
	if f := n.deps.Observe.Started; f != nil {
		f()
	}
	defer n.beside(ctx)()
	defer n.startFollowing(ctx)()
	defer n.followOrders(ctx)()
	n.client.OnPollFailure = transport.PollFailure{Recover: n.member.RenewIfDue,
		IsStranded: n.member.IsStranded, Revoked: n.orders.Inquire}
	n.member.RenewIfDue(ctx)
	defer n.settleClaims(ctx)()
	stopSessions := n.sessions.Start(ctx)
	finished, err := n.takeTasks(ctx)
	stopSessions()
	if err != nil {
		return fmt.Errorf("run node %s: %w", n.id.Name, err)
	}
	n.sayGoodbye(ctx, finished)
	return nil
}

// takeTasks polls and works until ctx ends. It returns the last finished attempt of each job.
func (n *Node) takeTasks(ctx context.Context) (finished []*choirv1.RoundKey, _ error) {
	if err := n.resume(ctx); err != nil && ctx.Err() == nil {
		return nil, err
	}
	n.declineLost(n.journal.latestMasked(OutcomeReceived)...)
	n.inDoubt = n.journal.latestMasked(OutcomePending)
	// coordinators that replay their log offer old rounds again
	finished = n.journal.finished(n.id.Root.NotBefore)
	for ctx.Err() == nil {
		if t := n.sessions.Upload(); t != nil {
			n.work(ctx, t, finished)
			n.sessions.Uploaded(t)
			continue
		}
		sameDuty := n.duty.unchanged()
		reply, err := n.poll(ctx, finished)
		if err != nil {
			continue // ctx ended, or the request is out of date; poll retries all other errors
		}
		if err := n.settleStrategyState(reply.Ended); store.IsDiskFull(err) {
			// coordinators report the end of the attempt again
			n.deps.Log.Warn("state of a strategy not saved", "error", err)
		} else if err != nil {
			return nil, err
		}
		n.settleDoubts(reply.Task)
		busy := false
		if reply.Task != nil {
			finished = finish(finished, reply.Task.Key)
			release := n.sessions.Claim(reply.Task)
			busy = n.work(ctx, reply.Task, finished)
			release()
		}
		if !busy {
			n.rest(ctx, sameDuty, reply)
		}
	}
	return finished, nil
}

// openClient makes the node tell the time by its identity's clock, and prepares its calls.
func (n *Node) openClient() error {
	if err := n.id.OpenClock(n.cfg.Dir, n.box, n.deps.Now); err != nil {
		return err
	}
	if n.id.Clock.IsDoubted() {
		n.deps.Log.Warn("this machine's clock must be wrong; using a later time", "clock", n.deps.Now(),
			"taken", n.id.Clock.Now())
	}
	n.deps.Now = n.id.Clock.Now
	bandwidth, err := transport.ParseBandwidth(n.cfg.Bandwidth)
	if err != nil {
		return err
	}
	n.client = transport.New(n.id, transport.Options{Log: n.deps.Log, Dial: n.deps.Dial,
		Now: n.deps.Now, Bandwidth: bandwidth, IgnoreSilence: n.deps.Lab != nil})
	n.member, err = membership.Open(n.id, n.client, n.deps.membership(n.cfg.Dir, n.box))
	return err
}
