// Package coordinator is one replica of the cluster that runs a federation's rounds. It invites
// nodes, takes their sealed updates, adds them up exactly, agrees with its peers on what counts,
// and publishes the models.
//
//	c, err := coordinator.New(cfg, deps)
//	err = c.Run(ctx) // until ctx ends
//
// This package has the table of calls (calls.go), their services (service_….go), the cluster's
// membership (membership.go, certificates.go) and the repair of blobs (blobinventory.go). Below it:
//
//	state               what all replicas agree on: pure functions of the log
//	internal/rounds     the rounds of jobs; a round is one function, (*Rounds).round
//	internal/presence   which nodes are there, and how long to wait for them
//	internal/monitor    how the models do, and what needs a person
//	internal/meter      the bytes of each job
//	internal/intake     uploads, their spool, and the verification of updates
//	internal/keyring    the epoch keys to which nodes seal updates
//	internal/cluster    the replicated log, and connections between coordinators
//	internal/blobs      models and batches on disk and on peers
//
// Any coordinator takes uploads and answers polls; only the leader opens and closes rounds. Any
// machine may die at any moment: the next leader carries on what was committed, and nodes send the
// rest again. The package does not protect against coordinators that lie
// (docs/explanation/threat-model.md).
package coordinator

import (
	"cmp"
	"context"
	"crypto/ed25519"
	"errors"
	"fmt"
	"net"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"choir.example/coordinator/internal/blobs"
	"choir.example/coordinator/internal/canary"
	"choir.example/coordinator/internal/cluster"
	"choir.example/coordinator/internal/disk"
	"choir.example/coordinator/internal/keyring"
	"choir.example/coordinator/internal/meter"
	"choir.example/coordinator/internal/monitor"
	"choir.example/coordinator/internal/presence"
	"choir.example/coordinator/internal/rounds"
	"choir.example/coordinator/internal/tasks"
	"choir.example/internal/platform/osfile"
	"choir.example/internal/telemetry/scrape"
	"choir.example/privacy/seal"
	choirv1 "choir.example/proto/choir/v1"

	"google.golang.org/grpc"
)

// Coordinator is one replica. Make it with New, start it with Run.
type Coordinator struct {
	cfg  Config
	deps Deps

	// Its directory.
	box        *seal.Box // the data key
	gate       *disk.Gate
	unlock     func()
	blobs      *blobs.Store
	blobKeeper *blobKeeper
	diskUsage  diskUsage
	blobDamage damageLog // of blobs
	logDamage  damageLog

	// Its identity, and whom it trusts.
	onDisk bool // the identity lies in the directory
	// the address in the file identity; after the start only syncIdentity uses it
	savedAddress string
	bootstraps   bool             // it starts raft's log with the founding voters
	epochs       *keyring.Keyring // open what nodes seal to this voter
	certificates atomic.Pointer[certificates]
	trustedRoots atomic.Pointer[rootCache]
	callers      seal.Known // whose certificates were verified before
	removedKeys  removedKeys

	// The other coordinators, and the log that they share.
	wire         *cluster.Wire
	replica      *cluster.Replica
	members      *cluster.Members
	peers        *cluster.Peers
	proposer     *cluster.Proposer
	freshness    *freshnessChecker
	handover     *handover
	attester     *attester
	roster       atomic.Pointer[signedRoster] // the latest that a majority has signed
	rosterOffers rosterOffers
	laterRestore atomic.Bool // a node said that it follows a later restore

	// Nodes and their rounds.
	presence      *presence.Tracker
	rounds        *rounds.Rounds
	meter         *meter.Meter
	participation rounds.Participation
	canaries      canary.Reports
	confirmations confirmationQueue
	timeline      monitor.Timeline
	assessments   *monitor.Assessments
	started       time.Time

	// Calls and background work.
	limits     *callerLimits
	enrolments chan struct{} // one slot for each enrolment under way
	metrics    *metrics
	health     net.Listener   // nil without Health
	scraped    *scrape.Server // nil without Metrics
	tasks      tasks.Group
	stopping   chan struct{} // closed when Run begins to end

	mu   sync.Mutex // guards load
	load int        // updates under way
}

// New opens the directory and everything in it, and locks it until Run has returned. It sends
// nothing to anybody. If deps has no credential, the identity is read from the directory, where
// Found or Join has put it.
func New(cfg Config, deps Deps) (*Coordinator, error) {
	if cfg.Address == "" && deps.Listener != nil {
		cfg.Address = deps.Listener.Addr().String()
	}
	if deps.Dial == nil {
		deps.Dial = dialDirect
	}
	check := cfg.Validate
	if deps.Credential == nil {
		check = cfg.checkSelf // the other fields are on disk
	}
	if err := check(); err != nil {
		return nil, err
	}
	if deps.Credential == nil && !Furnished(cfg.Dir) { // only looks, and creates nothing
		return nil, fmt.Errorf("open coordinator %s: %w", cfg.Name, noIdentityError(cfg.Dir))
	}
	if err := osfile.MkdirAll(cfg.Dir); err != nil {
		return nil, fmt.Errorf("open coordinator %s: %w", cfg.Name, err)
	}
	unlock, err := disk.Lock(cfg.Dir)
	if err != nil {
		return nil, fmt.Errorf("open coordinator %s: %w", cfg.Name, err)
	}
	c, err := open(cfg, deps)
	if err != nil {
		unlock()
		return nil, err
	}
	c.unlock = unlock
	return c, nil
}

// open opens a locked directory. If the caller gives no identity, it is read from there.
func open(cfg Config, deps Deps) (*Coordinator, error) {
	box, err := deps.dataKey(cfg.Dir)
	if err != nil {
		return nil, fmt.Errorf("open coordinator %s: %w", cfg.Name, err)
	}
	id, onDisk := &identity{Founder: true, Address: cfg.Address}, deps.Credential == nil
	if onDisk {
		if id, err = openIdentity(&cfg, &deps, box); err != nil {
			return nil, fmt.Errorf("open coordinator %s: %w", cfg.Name, err)
		}
	}
	if err := cfg.Validate(); err != nil {
		return nil, err
	}
	c := &Coordinator{
		cfg: cfg, deps: deps, box: box, bootstraps: id.Founder, started: deps.Now(),
		savedAddress: id.Address,
		replica:      cluster.NewReplica(), assessments: monitor.NewAssessments(),
		gate: &disk.Gate{}, limits: newCallerLimits(), diskUsage: diskUsage{dir: cfg.Dir},
		blobDamage: damageLog{kind: "blobs"},
		logDamage:  damageLog{kind: "parts of its log"},
		metrics:    newMetrics(),
		enrolments: make(chan struct{}, 4),
		stopping:   make(chan struct{}),
	}
	own, err := newCertificates(deps.Root, deps.Credential, deps.Issuer, id.Since)
	if err != nil {
		return nil, fmt.Errorf("open coordinator %s: %w", cfg.Name, err)
	}
	c.certificates.Store(own)
	c.onDisk = onDisk
	c.prepareCluster()
	if err := c.openDir(); err != nil {
		return nil, fmt.Errorf("open coordinator %s: %w", cfg.Name, err)
	}
	return c, nil
}

// prepareCluster makes the parts that talk to other coordinators. They call nobody before Run.
func (c *Coordinator) prepareCluster() {
	c.peers = cluster.NewPeers(c.cfg.Name,
		func(name, address string) (*grpc.ClientConn, error) { return c.wire.DialPeer(name, address) },
		c.tasks.Spawn)
	c.proposer = &cluster.Proposer{Name: c.cfg.Name, Replica: c.replica, Peers: c.peers,
		Now: c.deps.Now}
	name, log := c.cfg.Name, c.deps.Log
	c.freshness = newFreshnessChecker(name, log, c.replica, c.peers)
	c.handover = &handover{name: name, address: c.cfg.Address, log: log, replica: c.replica,
		peers: c.peers}
	c.attester = &attester{name: name, log: log, replica: c.replica, peers: c.peers,
		stopping: c.stopping, key: func() ed25519.PrivateKey { return c.certificates.Load().key() }}
	c.attester.latest.Store(newAttestedHead())
	c.confirmations = confirmationQueue{proposer: c.proposer, added: make(chan struct{}, 1)}
}

// openDir opens what lies on disk.
func (c *Coordinator) openDir() (err error) {
	if c.epochs, err = keyring.Open(filepath.Join(c.cfg.Dir, "keys"), c.box, c.gate,
		c.deps.Now); err != nil {
		return err
	}
	c.blobs = &blobs.Store{
		Gate: c.gate, Dir: filepath.Join(c.cfg.Dir, "blobs"), Self: c.cfg.Name, Box: c.box.Sub("blobs"),
		Log:       c.deps.Log,
		PutFailed: disk.RateLimitedWarning(c.deps.Log, "blob of a peer not kept"),
		Damaged: func(id [32]byte) {
			c.blobDamage.add(describeBlob(c.replica.State(), id), c.deps.Now())
		},
		Peers: c.blobPeers, Spawn: c.tasks.Spawn,
	}
	c.blobKeeper = &blobKeeper{
		log: c.deps.Log, now: c.deps.Now, replica: c.replica, blobs: c.blobs, freshness: c.freshness,
		warnMissing: disk.RateLimitedWarning(c.deps.Log,
			"a model or batch that is still needed is not here"),
		inventory: newInventory(),
	}
	return c.openRounds()
}

// foundingVoters are the voters with which raft's empty log begins. It is nil for a coordinator
// that joined, which gets the log from the others.
func (c *Coordinator) foundingVoters() []cluster.Voter {
	if !c.bootstraps {
		return nil
	}
	return c.cfg.Voters
}

// blobPeers are the other voters.
func (c *Coordinator) blobPeers() []blobs.Peer {
	var out []blobs.Peer
	for _, v := range c.voters() {
		if v.Name != c.cfg.Name {
			out = append(out,
				blobs.Peer{Name: v.Name,
					Client: func() (choirv1.PeersClient, error) { return c.peers.Client(v.Name, v.Address) }})
		}
	}
	return out
}

// start opens the port, and begins to replicate and to gossip.
func (c *Coordinator) start() (err error) {
	if c.cfg.Health != "" {
		if c.health, err = openHealth(c.cfg.Health); err != nil {
			return err
		}
		defer func() {
			if err != nil {
				_ = c.health.Close()
			}
		}()
	}
	if c.scraped, err = scrape.Listen(c.cfg.Metrics, c.metrics.registry,
		seal.ReadPrivate); err != nil {
		return err
	}
	defer func() {
		if err != nil {
			_ = c.scraped.Close()
		}
	}()
	listener := c.deps.Listener
	if listener == nil {
		if listener, err = net.Listen("tcp", cmp.Or(c.cfg.Listen, c.cfg.Address)); err != nil {
			return err
		}
	}
	c.wire = &cluster.Wire{
		Listener: listener, DialTCP: c.deps.Dial, Log: c.deps.Log, CountRefused: c.metrics.refused.Inc,
		NodeConnected: c.presence.NoteConnection,
		Address:       cluster.Address(c.cfg.Address),
		ServerTLS:     c.serverTLS(), ClientTLS: c.clientTLS, Identify: c.identifyAndNote,
		Allowed: allowed,
	}
	c.wire.Prepare()
	err = c.replica.Open(cluster.ReplicaConfig{
		Name: c.cfg.Name, Dir: c.cfg.Dir, Voters: c.foundingVoters(), Heartbeat: c.cfg.Heartbeat,
		Box:    c.box,
		Stream: c.wire.RaftStream(), Log: c.deps.Log, Gate: c.gate,
	})
	if err != nil {
		c.wire.Close()
		return err
	}
	if c.savedAddress != c.cfg.Address && len(c.replica.ConfiguredCoordinators()) > 1 {
		c.wire.Close()
		return errors.Join(addressMismatchError(c.cfg, c.savedAddress), c.replica.Close(false))
	}
	c.wire.Start() // only now: admit reads the replica's state
	if c.members, err = cluster.OpenMembers(c.cfg.Name, c.cfg.Address, c.voters, c.wire); err != nil {
		c.wire.Close()
		return errors.Join(err, c.replica.Close(false))
	}
	return nil
}

// Run takes part in the federation until ctx ends, and then stops what it started. It hands
// leadership on and loses nothing that is committed; nodes send again what was being uploaded. It
// returns nil when it stopped because ctx ended.
func (c *Coordinator) Run(ctx context.Context) error {
	defer c.unlock()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	if err := c.start(); err != nil {
		return fmt.Errorf("run coordinator %s: %w", c.cfg.Name, err)
	}
	c.tasks.Begin(ctx)
	server := c.server()
	for _, task := range []func(context.Context){c.watch, c.freshness.run, c.syncIdentity,
		c.warnOfExpiry,
		c.runEpochKeys, c.runRosterSigning, c.attester.run, c.blobKeeper.repair, c.blobKeeper.scrub,
		c.scrubLog,
		c.presence.SaveLoop, c.blobKeeper.collectGarbage, c.confirmations.run,
		c.signChain, c.members.Run, c.serveConsole, c.announceOfficer, c.handover.run,
		func(ctx context.Context) { c.replica.RunWhileLeader(ctx, c.lead) }} {
		c.tasks.Spawn(task)
	}
	if c.health != nil || c.scraped != nil {
		c.metrics.observe(c)
	}
	if c.health != nil {
		c.tasks.Spawn(func(ctx context.Context) { c.serveHealth(ctx, c.health) })
	}
	if c.scraped != nil {
		c.tasks.Spawn(func(ctx context.Context) {
			if err := c.scraped.Serve(ctx); err != nil {
				c.deps.Log.Error("metrics are not served any more", "error", err)
			}
		})
	}
	served := make(chan error, 1)
	go func() { served <- server.Serve(c.wire.ListenerFor(cluster.ProtoGRPC)) }()
	ended := make(chan error, 1)
	c.tasks.Spawn(func(ctx context.Context) { ended <- c.watchMembership(ctx) })
	var err error
	select {
	case <-ctx.Done():
	case err = <-ended:
		if err != nil {
			err = fmt.Errorf("run coordinator %s: %w", c.cfg.Name, err)
		}
	case err = <-c.replica.NewerVersion:
		err = fmt.Errorf("run coordinator %s: %w", c.cfg.Name, err)
	case err = <-served:
		err = fmt.Errorf("run coordinator %s: serve: %w", c.cfg.Name, err)
		served <- nil
	}
	// otherwise calls under way would wait for the disk, and Run for them
	c.replica.StopWaitingForDisk()
	close(c.stopping)
	cancel()
	c.tasks.Wait()
	server.Stop()
	<-served
	if c.onDisk && (errors.Is(err, ErrRemoved) || c.isRemoved(c.cfg.Name, c.publicKey())) &&
		c.gate.Check() == nil {
		err = errors.Join(err, destroyKeys(c.cfg.Dir))
	}
	return errors.Join(err, c.stop())
}

// stop ends gossip, raft and the port.
func (c *Coordinator) stop() error {
	c.peers.Close()
	err := errors.Join(c.replica.Close(c.gate.Check() == nil), c.members.Close())
	c.wire.Close()
	return err
}

// Kill makes the coordinator vanish as a power cut would: all its connections are cut, nothing more
// reaches its directory, and no peer is told. It returns once that is so. The caller then ends
// Run's context to release the memory.
func (c *Coordinator) Kill() {
	c.gate.Kill()
	c.wire.Kill()
}

// trackUpload counts an update as under way, from its first byte to its outcome. Gossip tells the
// others this load.
func (c *Coordinator) trackUpload() (done func()) {
	change := func(by int) {
		c.mu.Lock()
		defer c.mu.Unlock()
		c.load += by
		c.members.SetLoad(float64(c.load))
	}
	change(1)
	return func() { change(-1) }
}
