// Package coordinator implements the server side of a federation. A Coordinator is one replica of
// the Raft cluster that runs training rounds. It invites nodes, receives their encrypted updates,
// sums them exactly, agrees with its peers on which updates count, and publishes the models. The
// choir command and the simulator use this package.
//
// Prepare a directory with Found, Join or Restore, and then run the coordinator:
//
//	c, err := coordinator.New(cfg, deps)
//	err = c.Run(ctx) // blocks until ctx is cancelled
//
// This package contains the access rules for RPCs (calls.go), the gRPC services (service_….go),
// cluster membership (membership.go, certificates.go) and blob repair (blobinventory.go). The
// replicated state machine is [choir.example/internal/state]. The subpackages are:
//
//	internal/rounds     runs the rounds of jobs; see (*Rounds).round
//	internal/presence   tracks which nodes are online and how long to wait for them
//	internal/monitor    computes model metrics and alerts for the overview
//	internal/meter      counts the bytes that each job transfers
//	internal/intake     receives, spools and verifies uploaded updates
//	internal/keyring    stores the epoch keys to which nodes encrypt updates
//	internal/cluster    the Raft log and the connections between coordinators
//	internal/blobs      stores models and batches on disk and on peers
//
// Any coordinator accepts uploads and responds to polls, but only the leader opens and closes
// rounds. Any machine may crash at any time: the next leader resumes from the committed state, and
// nodes resend uncommitted updates. The package does not protect against malicious coordinators
// (see docs/explanation/threat-model.md).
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
	"choir.example/internal/rpc/dialer"
	"choir.example/internal/telemetry/scrape"
	"choir.example/privacy/seal"
	choirv1 "choir.example/proto/choir/v1"

	"google.golang.org/grpc"
)

// Coordinator is one replica of a federation's Raft cluster. Create it with New and start it with
// Run.
type Coordinator struct {
	cfg  Config
	deps Deps

	// Local storage.
	box        *seal.Box // encrypts files with the data key
	gate       *disk.Gate
	unlock     func()
	blobs      *blobs.Store
	blobKeeper *blobKeeper
	diskUsage  diskUsage
	blobDamage damageLog
	logDamage  damageLog

	// The following fields hold this coordinator's identity and the root certificates that it
	// trusts.
	//
	// onDisk is true if the keys and certificates were loaded from the directory rather than passed
	// in Deps.
	onDisk bool
	// savedAddress is this coordinator's address as stored in its identity file. It needs no lock,
	// because only the syncIdentity goroutine accesses it after startup.
	savedAddress string
	// bootstraps is true if this is one of the federation's initial coordinators. Such a
	// coordinator creates the Raft log instead of receiving it from a peer.
	bootstraps bool
	// epochs holds the epoch keys, which decrypt the updates sent to this coordinator.
	epochs       *keyring.Keyring
	certificates atomic.Pointer[certificates]
	trustedRoots atomic.Pointer[rootCache]
	callers      seal.Known // cache of verified caller certificates
	removedKeys  removedKeys

	// Peer coordinators and the replicated log.
	wire      *cluster.Wire
	replica   *cluster.Replica
	members   *cluster.Members
	peers     *cluster.Peers
	proposer  *cluster.Proposer
	freshness *freshnessChecker
	handover  *handover
	attester  *attester
	roster    atomic.Pointer[signedRoster] // newest roster signed by a majority
	// laterRestore is true once this coordinator has warned that a node rejects the federation's
	// restore from a backup. The warning is logged only once. Restores are numbered, and a node
	// rejects one if it has already seen another with the same or a higher number.
	laterRestore atomic.Bool

	// Components that track nodes and run training rounds.
	presence      *presence.Tracker
	rounds        *rounds.Rounds
	meter         *meter.Meter
	participation rounds.Participation
	canaries      canary.Reports
	confirmations confirmationQueue
	timeline      monitor.Timeline
	assessments   *monitor.Assessments
	started       time.Time

	// Limits on incoming calls, monitoring endpoints and background tasks.
	limits     *callerLimits
	enrolments chan struct{} // semaphore that limits concurrent enrolments
	metrics    *metrics
	// health is the listener for health checks. It is nil unless Config.Health is set.
	health net.Listener
	// scraped serves metrics to remote collectors. It is nil unless Config.Metrics is set.
	scraped  *scrape.Server
	tasks    tasks.Group
	stopping chan struct{} // closed when Run starts to shut down

	mu   sync.Mutex // guards load
	load int        // number of updates being processed
}

// New opens the coordinator's directory and locks it until Run returns. It does not use the
// network. If deps has no credential, New reads the identity that Found or Join stored in the
// directory. New fails without changing a file if the Raft log no longer yields the audit log that
// the coordinator had when it stopped.
func New(cfg Config, deps Deps) (*Coordinator, error) {
	if cfg.Address == "" && deps.Listener != nil {
		cfg.Address = deps.Listener.Addr().String()
	}
	if deps.Dial == nil {
		deps.Dial = dialer.Direct
	}
	check := cfg.Validate
	if deps.Credential == nil {
		// Validate only the name, directory and addresses for now. The other settings are validated
		// after the identity file has been read, because that file supplies some of them.
		check = cfg.checkSelf
	}
	if err := check(); err != nil {
		return nil, err
	}
	// Fail early if the directory was never initialised, so that no directory or lock file is
	// created.
	if deps.Credential == nil && !Furnished(cfg.Dir) {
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

// open creates a Coordinator from a directory that is already locked. If deps has no credential, it
// reads the identity from the directory.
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
		logDamage:  damageLog{kind: "Raft log entries or snapshots"},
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
	// This precedes everything that writes, so that a refusal leaves the directory unchanged.
	if err := c.replica.Load(cfg.Dir, box, deps.Log); err != nil {
		return nil, fmt.Errorf("open coordinator %s: %w", cfg.Name, err)
	}
	c.prepareCluster()
	if err := c.openDir(); err != nil {
		return nil, fmt.Errorf("open coordinator %s: %w", cfg.Name, err)
	}
	return c, nil
}

// prepareCluster creates the components that communicate with other coordinators. They do not use
// the network until Run is called.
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

// openDir opens the epoch keys, the blob store and the round data on disk.
func (c *Coordinator) openDir() (err error) {
	if c.epochs, err = keyring.Open(filepath.Join(c.cfg.Dir, "keys"), c.box, c.gate,
		c.deps.Now); err != nil {
		return err
	}
	c.blobs = &blobs.Store{
		Gate: c.gate, Dir: filepath.Join(c.cfg.Dir, "blobs"), Self: c.cfg.Name, Box: c.box.Sub("blobs"),
		Log:       c.deps.Log,
		PutFailed: disk.RateLimitedWarning(c.deps.Log, "cannot store a blob sent by another coordinator"),
		Damaged: func(id [32]byte) {
			c.blobDamage.add(describeBlob(c.replica.State(), id), c.deps.Now())
		},
		Peers: c.blobPeers, Spawn: c.tasks.Spawn, Recipe: c.shadowRecipe,
	}
	c.blobKeeper = &blobKeeper{
		log: c.deps.Log, now: c.deps.Now, replica: c.replica, blobs: c.blobs, freshness: c.freshness,
		warnMissing: disk.RateLimitedWarning(c.deps.Log,
			"a required model or batch is missing on this coordinator"),
		inventory: newInventory(),
	}
	return c.openRounds()
}

// foundingVoters returns the initial members of the Raft cluster, which are written to an empty
// Raft log. It returns nil for a coordinator that joined later, because such a coordinator receives
// the log from its peers.
func (c *Coordinator) foundingVoters() []cluster.Voter {
	if !c.bootstraps {
		return nil
	}
	return c.cfg.Voters
}

// blobPeers returns the other coordinators, to which blobs are replicated.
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

// start opens the listeners and starts Raft replication and gossip.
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
		Box: c.box, Version: c.deps.Version,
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
	// Start accepting connections only after the Raft replica is open, because authorising a
	// connection requires the replicated state.
	c.wire.Start()
	if c.members, err = cluster.OpenMembers(c.cfg.Name, c.cfg.Address, c.voters, c.wire); err != nil {
		c.wire.Close()
		return errors.Join(err, c.replica.Close(false))
	}
	return nil
}

// Run serves the federation until ctx is cancelled, and then shuts the coordinator down. On
// shutdown it transfers leadership and takes a snapshot. No committed data is lost, and nodes
// resend interrupted uploads. Run returns nil if it stopped because ctx was cancelled.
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
		c.scrubLog, c.replica.SnapshotAfterAdoptions,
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
				c.deps.Log.Error("the metrics server has stopped", "error", err)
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
	// If the disk is failing, Raft may be retrying a write indefinitely. Stop these retries, or the
	// shutdown would hang waiting for the calls that they block.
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

// stop shuts down gossip and Raft, and closes the listener.
func (c *Coordinator) stop() error {
	c.peers.Close()
	err := errors.Join(c.replica.Close(c.gate.Check() == nil), c.members.Close())
	c.wire.Close()
	return err
}

// Kill simulates a power failure: it cuts all connections and blocks all further writes to the
// directory, without notifying any peer. These effects are complete when Kill returns. The caller
// should then cancel Run's context to free memory.
func (c *Coordinator) Kill() {
	c.gate.Kill()
	c.wire.Kill()
}

// trackUpload adds one to this coordinator's load, which is the number of updates that it is
// processing. The load is gossiped to the other coordinators. Call trackUpload when an upload
// starts, and call done when the update's outcome is known.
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
