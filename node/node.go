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
// them first. docs/threat-model.md says what a coordinator can see.
package node

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	"choir.example/fedavg"
	"choir.example/internal/pause"
	"choir.example/internal/protocol"
	"choir.example/internal/scrape"
	"choir.example/node/inference"
	"choir.example/node/store"
	"choir.example/privacy/seal"
	choirv1 "choir.example/proto/choir/v1"

	"google.golang.org/protobuf/proto"
)

// Node is an edge agent. Create it with New, start it with Run.
type Node struct {
	cfg     Config
	deps    Deps // Now is the clock's
	clock   *clock
	id      *identity
	box     *seal.Box // seals id
	store   *store.Store
	spool   *spool
	client  *client
	trainer *trainer
	server  *inference.Server // nil without HTTP
	health  *health           // nil without Health
	scraped *scrape.Server    // nil without Metrics

	journal    *journal
	worths     *worths
	progress   progress
	metrics    *metrics
	officers   officers
	renewal    renewal            // only for Run's goroutine, like all fields below
	unanswered bool               // the spool has updates to ask about
	declined   []*choirv1.Decline // declines to send with the next poll
	unfitJobs  []dataNeeds        // jobs that the node's data do not suit, at most maxUnfit

	// newest known version of each model, if there is no prediction server
	passedReleases map[string]uint64
	complaints     map[string]bool // warnings about releases that were logged
	trust
}

// New opens the directory of an enrolled node. Close releases what it opened.
func New(cfg Config, deps Deps) (_ *Node, err error) {
	if err := cfg.Validate(); err != nil {
		return nil, err
	}
	// Check first, without creating keys: another process may be enrolling here now, with its own
	// keys.
	if _, err := os.Stat(filepath.Join(cfg.Dir, identityFile)); errors.Is(err, os.ErrNotExist) {
		return nil, notEnrolled(cfg)
	}
	box, err := deps.dataKey(cfg.Dir)
	if err != nil {
		return nil, err
	}
	n := &Node{cfg: cfg, deps: deps, box: box.Sub("identity"), passedReleases: map[string]uint64{}}
	if n.id, err = loadIdentity(cfg.Dir, n.box); err != nil {
		return nil, err
	}
	if n.id == nil || len(n.id.chain) == 0 {
		return nil, notEnrolled(cfg)
	}
	if err := n.id.checkName(cfg); err != nil {
		return nil, err
	}
	n.id.known = &seal.Known{}
	if n.id.roster, err = openRoster(cfg.Dir, n.box); err != nil {
		return nil, err
	}
	if n.id.roots, err = openRoots(cfg.Dir, n.id.root, n.box, deps.Log); err != nil {
		return nil, err
	}
	if n.officers, err = loadOfficers(cfg.Dir, n.box); err != nil {
		return nil, err
	}
	if err := n.open(box); err != nil {
		return nil, errors.Join(err, n.Close())
	}
	return n, nil
}

// open opens files and ports. It opens the store first, because only one process can: from then on
// the directory belongs to this process.
func (n *Node) open(box *seal.Box) (err error) {
	if n.store, err = store.Open(n.cfg.Dir, box); err != nil {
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
	}
	if err := n.openClock(); err != nil {
		return err
	}
	n.client = newClient(n.id, n.deps)
	n.trainer = &trainer{store: n.store, fetch: n.client.fetch, name: n.id.name, testbed: n.deps.Lab,
		algorithm: n.deps.Algorithm, policy: n.cfg.Policy, chance: n.deps.Chance}
	if n.trainer.ledger, err = openLedger(n.cfg.Dir, n.box); err != nil {
		return err
	}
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
	n.metrics = newMetrics()
	if n.cfg.Health != "" || n.cfg.Metrics != (scrape.Config{}) {
		n.metrics.observe(n)
	}
	if n.cfg.HTTP != "" {
		n.server, err = inference.New(n.cfg.server(), inference.Deps{Log: n.deps.Log, Now: n.deps.Now,
			Rand: n.deps.Rand, Store: n.store, Metrics: n.metrics.predictions,
			Replies: n.deps.Replies})
		if err != nil {
			return err
		}
		n.trainer.pause = n.server.Pauser()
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

// Store returns the node's private data.
func (n *Node) Store() *store.Store { return n.store }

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
		n.client.close()
	}
	if n.trainer != nil {
		errs = append(errs, n.trainer.programs.close())
	}
	if n.journal != nil {
		errs = append(errs, n.journal.close())
	}
	if n.store != nil {
		errs = append(errs, n.store.Close())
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
		control, err := n.startControl()
		if err != nil {
			return nil, err
		}
		stops = append(stops, control.serve(n))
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

// Run works until ctx ends. It first finishes interrupted work, then polls for tasks and releases.
// After ctx ends it returns nil, within half a second, in which it tells a coordinator that it
// stops. An update under way stays in the spool.
func (n *Node) Run(ctx context.Context) error {
	n.loadReleases()
	stop, err := n.serveAll()
	if err != nil {
		return fmt.Errorf("run node %s: %w", n.id.name, err)
	}
	defer stop()
	defer n.beside(ctx)()
	n.client.renewIfDue = n.renewIfDue
	n.renewIfDue(ctx)
	if err := n.resume(ctx); err != nil && ctx.Err() == nil {
		return fmt.Errorf("run node %s: %w", n.id.name, err)
	}
	// coordinators that replay their log offer old rounds again
	finished := n.journal.finished(n.id.root.NotBefore)
	for ctx.Err() == nil {
		n.renewIfDue(ctx)
		n.warnOfRootExpiry()
		reply, err := n.poll(ctx, finished)
		if err != nil {
			// ctx ended, the certificate is due or the data changed; poll retries all other errors
			continue
		}
		n.updateRoster(ctx, reply)
		n.updateOfficers(reply.Officers)
		n.client.setAddresses(reply.Addresses)
		if err := n.settleStrategyState(reply.Ended); store.IsDiskFull(err) {
			// coordinators report the end of the attempt again
			n.deps.Log.Warn("state of a strategy not saved", "error", err)
		} else if err != nil {
			return fmt.Errorf("run node %s: %w", n.id.name, err)
		}
		busy := n.follow(ctx, reply.Releases)
		n.measure(reply.Canaries)
		if reply.Task != nil {
			busy = n.handleTask(ctx, reply.Task)
			finished = finish(finished, reply.Task.Key)
		}
		if !busy && len(n.declined) == 0 { // send declines at once: the round may wait for them
			_ = pause.For(ctx, idle(reply)) // ctx ends the loop
		}
	}
	n.sayGoodbye(ctx, finished)
	return nil
}

// maxFinished is the maximum number of jobs in a poll.
const maxFinished = 64

// finish records the last finished attempt of a job. The latest one is last.
func finish(finished []*choirv1.RoundKey, key *choirv1.RoundKey) []*choirv1.RoundKey {
	finished = slices.DeleteFunc(finished,
		func(k *choirv1.RoundKey) bool { return k.GetJob() == key.GetJob() })
	return append(finished[max(0, len(finished)-maxFinished+1):], key)
}

// request returns a poll request with the node's state.
func (n *Node) request(finished []*choirv1.RoundKey) *choirv1.PollRequest {
	req := &choirv1.PollRequest{
		Finished: finished, WaitMs: uint64(n.cfg.Poll / time.Millisecond), Versions: n.releaseVersions(),
		Resting:   n.rests() != "",
		Declined:  n.declined,
		Uncertain: n.trainer.strategyState.unsettledKeys(),
		Protocol:  protocol.Current,
		Serving:   n.serving(),
	}
	n.tellRoster(req)
	n.unfitJobs, req.Unfit = n.checkUnfitJobs()
	if len(finished) > 0 {
		req.Done = finished[len(finished)-1]
	}
	return req
}

// poll asks for work until there is an answer, the node's data change so that the request is no
// longer true, the certificate is due for renewal, or ctx ends.
func (n *Node) poll(ctx context.Context, finished []*choirv1.RoundKey) (*choirv1.PollReply, error) {
	req := n.request(finished)
	ctx, cancel := context.WithTimeout(ctx, max(n.renewal.due.Sub(n.deps.Now()), time.Second))
	defer cancel()
	ctx, stop := n.untilDataChange(ctx, req.Unfit)
	defer stop()
	reply, err := n.client.poll(ctx, req)
	if err == nil {
		n.declined = nil
	}
	return reply, err
}

// idle returns how long to wait after a poll without finished work: as long as the coordinator
// asked, but at least firstBackoff, so that the node does not spin.
func idle(reply *choirv1.PollReply) time.Duration {
	wish := time.Duration(min(reply.ComeBackMs, 30_000)) * time.Millisecond
	if len(reply.Releases) > 0 { // the node could not fetch them
		wish = max(wish, lastBackoff)
	}
	return max(wish, firstBackoff)
}

// handleTask does a task and reports whether it succeeded. If earlier updates have no answer yet,
// it asks for them afterwards.
func (n *Node) handleTask(ctx context.Context, t *choirv1.Task) bool {
	defer n.progress.begin(t)()
	err := n.perform(ctx, t)
	if err != nil && ctx.Err() != nil {
		n.decline(t, stopped)
	}
	if err == nil {
		n.keepJob(t.Job)
	}
	if err == nil && n.unanswered {
		err = n.resume(ctx)
	}
	n.client.worked = n.deps.Now()
	n.metrics.task(t.Kind, err)
	if err != nil && ctx.Err() == nil {
		n.progress.decline(t, n.deps.Now(), err)
		n.deps.Log.Warn("task not done", "job", t.Key.GetJob(), "round", t.Key.GetRound(), "attempt",
			t.Key.GetAttempt(), "error", err)
	}
	return err == nil
}

// perform does a task.
func (n *Node) perform(ctx context.Context, t *choirv1.Task) error {
	h, err := headerOf(t, n.id)
	if err != nil {
		return err
	}
	to, err := recipients(n.id, t.Cluster, t.Keys, n.deps)
	if err != nil {
		return err
	}
	payload, err := n.payload(ctx, t, h)
	if err != nil {
		n.declineBecause(ctx, t, err)
		return err
	}
	defer freeIfLarge(len(payload))
	got, err := n.deliver(ctx, t, h, payload, to)
	if err != nil {
		n.unanswered = true
		if store.IsDiskFull(err) {
			n.declineBecause(ctx, t, err)
		}
		return fmt.Errorf("deliver update; it stays in the spool: %w", err)
	}
	return n.answered(h, payload, got)
}

// payload returns the attempt's signed payload. It uses the one in the spool, so that the same
// bytes are sent after a restart. If there is none, it makes one and saves it first.
func (n *Node) payload(ctx context.Context, t *choirv1.Task, h fedavg.Header) ([]byte, error) {
	payload, err := n.spool.get(h)
	if err != nil || payload != nil {
		return payload, err
	}
	if why := n.rests(); why != "" {
		return nil, &unfitError{why, "it rests"}
	}
	if err := n.awaitStrategyState(ctx, t); err != nil {
		return nil, err
	}
	err = n.trainer.work(ctx, t, func(u *fedavg.Update) error {
		payload = (&fedavg.Payload{Header: h, Update: *u}).Encode()
		return nil
	})
	if err != nil {
		return nil, err
	}
	freeIfLarge(len(payload))
	defer freeIfLarge(len(payload))
	return payload, n.spool.put(h, payload)
}

// settleStrategyState handles the ends of attempts. It commits or discards the strategy state of
// the node's update. If the node has no receipt for the update yet, it waits for that.
func (n *Node) settleStrategyState(ended []*choirv1.RoundEnd) error {
	for _, e := range ended {
		k := n.trainer.strategyState.unsettled[e.Key.GetJob()]
		if !proto.Equal(k, e.Key) {
			continue
		}
		payload, err := n.spool.get(fedavg.Header{Job: k.Job, Round: k.Round, Attempt: k.Attempt})
		switch {
		case err != nil:
			return err
		case payload != nil:
			n.unanswered = true
		case e.Closed:
			err = n.trainer.strategyState.commit(k.Job)
		default:
			err = n.trainer.strategyState.discard(k.Job)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// awaitStrategyState makes sure that the outcome of the node's last update in the job is known,
// because it decides the strategy state for the next one.
func (n *Node) awaitStrategyState(ctx context.Context, t *choirv1.Task) error {
	k := n.trainer.strategyState.unsettled[t.Key.Job]
	if k == nil || proto.Equal(k, t.Key) {
		return nil
	}
	if n.unanswered {
		if err := n.resume(ctx); err != nil {
			return err
		}
	}
	if n.trainer.strategyState.unsettled[t.Key.Job] == nil {
		// the update was refused, and its state discarded
		return nil
	}
	return fmt.Errorf("the strategy needs the outcome of the update of round %d attempt %d, which is not known yet", k.Round, k.Attempt)
}

// answered handles a signed answer: it informs the observer, updates the journal and removes the
// payload.
func (n *Node) answered(h fedavg.Header, payload []byte, a *answer) error {
	switch {
	case a.receipt != nil:
		n.deps.Log.Debug("update counted", "round", h.Round, "attempt", h.Attempt, "index",
			a.receipt.Index)
		if f := n.deps.Observe.Receipt; f != nil {
			f(*a.receipt, payload)
		}
	case a.refusal != nil:
		n.deps.Log.Info("update not counted", "round", h.Round, "attempt", h.Attempt, "reason",
			a.refusal.Reason)
		if k := n.trainer.strategyState.unsettled[h.Job]; k.GetRound() == h.Round &&
			k.GetAttempt() == h.Attempt {
			if err := n.trainer.strategyState.discard(h.Job); err != nil {
				return err
			}
		}
		if f := n.deps.Observe.Refused; f != nil {
			f(*a.refusal)
		}
	}
	n.metrics.answered(a)
	if err := n.journal.answered(h, a.update(), a); err != nil {
		return err
	}
	return n.spool.drop(h)
}

// resume asks for the outcomes of updates in the spool. Pending ones stay there, and are sent again
// with the next task of their attempt.
func (n *Node) resume(ctx context.Context) error {
	n.unanswered = false
	names, err := n.spool.names()
	if err != nil {
		return err
	}
	for _, name := range names {
		p, payload, err := n.spooled(name)
		if err != nil {
			return err
		}
		if p == nil {
			continue
		}
		got, err := n.settle(ctx, p.Header, payload)
		switch final := (*finalError)(nil); {
		case ctx.Err() != nil:
			return ctx.Err()
		case errors.As(err, &final): // the coordinators do not know the round yet
		case err != nil:
			n.unanswered = true
			n.deps.Log.Warn("no answer yet about a spooled update", "job", p.Job, "round", p.Round,
				"attempt", p.Attempt, "error", err)
		case got != nil:
			if err := n.answered(p.Header, payload, got); err != nil {
				return err
			}
		}
	}
	return nil
}

// spooled reads a payload from the spool. It returns nil if the payload cannot be read, and removes
// it if it is damaged.
func (n *Node) spooled(name string) (*fedavg.Payload, []byte, error) {
	payload, err := n.spool.read(name)
	if err != nil && !errors.Is(err, seal.ErrSealed) {
		n.deps.Log.Error("spooled update cannot be read", "file", name, "error", err)
		return nil, nil, nil
	}
	var p *fedavg.Payload
	if err == nil && payload != nil {
		p, err = fedavg.DecodePayload(payload)
	}
	if err == nil && (p == nil || p.Node == n.id.name && spoolName(p.Header) == name) {
		return p, payload, nil
	}
	n.deps.Log.Error("spooled update is damaged and is removed", "file", name, "error", err)
	return nil, nil, n.spool.remove(name)
}
