// Package federation starts whole federations in one process: real coordinators and nodes, each
// with its own directory and keys, that speak mutual TLS over a network with faults. The demo,
// tests and experiments use it, so they show what a deployment does. Only the wire and the data
// differ.
//
//	f, err := federation.Start(ctx, federation.FederationConfig{
//		Dir: dir, Coordinators: 3, Schema: schema, Parts: parts, …
//	})
//	defer f.Close()
//	_, err = f.Operator().SubmitJob(ctx, &choirv1.SubmitJobRequest{Spec: spec})
//	status, err := f.WaitJob(ctx, spec.Name, nil)
package federation

import (
	"context"
	"crypto/ed25519"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"sync"
	"time"

	"choir.example/coordinator"
	"choir.example/fedavg"
	"choir.example/internal/data/datasets"
	"choir.example/internal/data/schemas"
	"choir.example/internal/job/jobspec"
	"choir.example/internal/platform/osfile"
	"choir.example/internal/platform/randsource"
	"choir.example/node"
	"choir.example/privacy/seal"
	choirv1 "choir.example/proto/choir/v1"
)

// FederationConfig describes a federation in one process.
type FederationConfig struct {
	NoiseSeed *uint64 // of private jobs; nil: crypto/rand
	// holds everything; must be empty or new, unless the federation is Lasting
	Dir          string
	Cluster      string // name of the federation
	Coordinators int
	Schema       *schemas.Schema
	Parts        []datasets.Parts // the data of each node, one entry for each
	// writes rows of Parts as a file that nodes import; nil: readers.WriteCSV, which cannot write
	// texts
	WriteCSV  func(w io.Writer, rows []schemas.Row) error
	Heartbeat time.Duration // of raft; 0: the value of coordinator.DefaultConfig
	// most updates that a coordinator commits together; 0: the value of coordinator.DefaultConfig
	BatchUpdates int
	Variant      string // model variant that nodes serve; empty: the value of node.DefaultConfig
	Serve        bool   // nodes run a prediction server on a free port
	// longest time that a node waits for work in one call; 0: the value of node.DefaultConfig
	Poll    time.Duration
	Log     *slog.Logger
	Network *Network
	// wall clock of all nodes and coordinators, safe for concurrent use; nil: time.Now
	Now         func() time.Time
	Coordinator coordinator.Observer
	Node        func(name string) node.Observer // may be nil

	// Deployed makes a federation that lasts for years of Now. Its nodes have these Names and no
	// rows. They answer through Node.Handler, and refuse releases that do worse on their rows.
	Deployed bool

	// For experiments: nodes with these Names train in Lab instead of on Parts. If Algorithm is not
	// nil, nodes and coordinators use it instead of the job's algorithm. Available says which nodes
	// can take part in a round; nil: all of them.
	Names     []string
	Lab       node.Simulation
	Algorithm jobspec.Builder
	Available func(job string, round uint64, node string) bool
	Trusted   func(context.Context, fedavg.Work) (*fedavg.Update, error)

	// Lasting identifies the experiment and its seed. If it is not empty, Start resumes the federation
	// that it created in Dir before, even if that was killed, and refuses one with another identity.
	// Dir then holds all that a restart needs, including the keys of coordinators and operator in
	// files of mode 0600, but not the root's key. The caller must keep others out of Dir.
	Lasting string

	tuneNode func(*node.Config, *node.Deps) // lets tests change a node; may be nil
}

// Federation is a running federation.
type Federation struct {
	cfg       FederationConfig
	root      *x509.Certificate
	authority *seal.Root       // nil after a restart, because the root's key is not kept
	operator  *seal.Credential // credential of an operator

	identities []*coordinatorIdentity
	voters     []coordinator.Voter
	mu         sync.Mutex // guards running, killed, and the cancel of each node
	running    map[string]*runningCoordinator
	killed     map[string]coordinatorSetup // for Restart
	nodes      map[string]*runningNode
	names      []string // of nodes
	ctx        context.Context
	cancel     context.CancelFunc
	// cancelled, with the reason as cause, when a coordinator or node stops unexpectedly
	healthy context.Context
	fail    context.CancelCauseFunc
}

// Start creates a federation: its own root, coordinators, and nodes that enrol with tokens and
// import their data as CSV into encrypted stores. It returns when all nodes are running. If the
// federation is Lasting and exists, Start restarts it.
func Start(ctx context.Context, cfg FederationConfig) (_ *Federation, err error) {
	if cfg.Now == nil {
		cfg.Now = time.Now
	}
	f := &Federation{cfg: cfg, running: map[string]*runningCoordinator{},
		killed: map[string]coordinatorSetup{}, nodes: map[string]*runningNode{}}
	f.ctx, f.cancel = context.WithCancel(ctx)
	f.healthy, f.fail = context.WithCancelCause(context.WithoutCancel(ctx))
	defer func() {
		if err != nil {
			err = errors.Join(err, f.Close())
		}
	}()
	if err := osfile.MkdirAll(cfg.Dir); err != nil {
		return nil, fmt.Errorf("start federation: %w", err)
	}
	if cfg.Lasting == "" {
		return f, f.create()
	}
	kept, err := f.load()
	if err != nil {
		return nil, err
	}
	if kept != nil {
		return f, f.restart(kept)
	}
	if err := f.create(); err != nil {
		return nil, err
	}
	return f, f.save()
}

// create makes all keys, and starts coordinators and nodes.
func (f *Federation) create() (err error) {
	f.authority, err = seal.NewRoot(f.cfg.Cluster, f.cfg.Now(), randsource.Reader(f.ctx, "root"))
	if err != nil {
		return err
	}
	f.root = f.authority.Certificate()
	if f.operator, err = f.issueKey(seal.RoleOperator, "operator"); err != nil {
		return err
	}
	for i := range f.cfg.Coordinators {
		s, err := f.newIdentity(CoordinatorName(i))
		if err != nil {
			return err
		}
		f.identities = append(f.identities, s)
	}
	if err := f.startCoordinators(); err != nil {
		return err
	}
	if err := f.awaitBootstrap(); err != nil {
		return fmt.Errorf("wait for the coordinators: %w", err)
	}
	tokens, err := f.tokens(len(f.nodeNames()))
	if err != nil {
		return fmt.Errorf("tokens for %d nodes: %w", len(f.nodeNames()), err)
	}
	return f.startNodes(func(i int, e *runningNode) error { return f.enrol(i, e, tokens[i]) })
}

// awaitBootstrap returns when the federation is founded. Until then, the call is unavailable.
func (f *Federation) awaitBootstrap() error {
	return f.Retry(f.ctx, func(ctx context.Context) error {
		_, err := f.Operator().ListCertificates(ctx, &choirv1.ListCertificatesRequest{})
		return err
	})
}

// issueKey makes a key, certified by the root.
func (f *Federation) issueKey(role seal.Role, name string) (*seal.Credential, error) {
	key, err := seal.NewKey(randsource.Reader(f.ctx, name))
	if err != nil {
		return nil, err
	}
	if f.authority == nil {
		return nil, fmt.Errorf("certify %s %s: the root's key was not kept", role, name)
	}
	chain, err := f.authority.Certify(role, name, key.Public().(ed25519.PublicKey), f.cfg.Now(),
		f.certificateLifetime())
	if err != nil {
		return nil, err
	}
	return &seal.Credential{Chain: chain, Key: key}, nil
}

// Fingerprint returns the root's fingerprint.
func (f *Federation) Fingerprint() string { return seal.Fingerprint(f.root.Raw) }

// Nodes returns the names of the nodes.
func (f *Federation) Nodes() []string { return f.names }

// Node returns a running node.
func (f *Federation) Node(name string) *node.Node { return f.nodes[name].n }

// Coordinators returns the names of the first coordinators.
func (f *Federation) Coordinators() []string {
	var out []string
	for _, v := range f.voters {
		out = append(out, v.Name)
	}
	return out
}

// ClockChanged tells the coordinators that Now has jumped, so that they act on it at once.
func (f *Federation) ClockChanged() {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, m := range f.running {
		m.c.ClockChanged()
	}
}

// Healthy returns a context that is cancelled, with the reason as its cause, when a coordinator or
// node stops unexpectedly.
func (f *Federation) Healthy() context.Context { return f.healthy }

// Close stops all nodes and coordinators and waits for them. Further calls do nothing.
func (f *Federation) Close() error {
	f.cancel()
	f.fail(nil)
	var errs []error
	for _, e := range f.nodes {
		if e.done != nil {
			errs = append(errs, <-e.done)
		}
		errs = append(errs, e.n.Close())
	}
	f.nodes = map[string]*runningNode{}
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, m := range f.running {
		errs = append(errs, <-m.done)
	}
	for _, m := range f.killed {
		<-m.done // the error of a killed coordinator does not matter
	}
	f.running, f.killed = map[string]*runningCoordinator{}, map[string]coordinatorSetup{}
	return ignoreClosed(errors.Join(errs...))
}

// ignoreClosed drops the error of a port that was closed already.
func ignoreClosed(err error) error {
	if errors.Is(err, net.ErrClosed) {
		return nil
	}
	return err
}
