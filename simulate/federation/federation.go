// Package federation runs a complete federation in one process. It starts real coordinators and
// nodes, each with its own directory and keys, which communicate over mutual TLS on a network that
// supports fault injection. The demo, tests and experiments use it to reproduce the behaviour of a
// deployment; only the network and the data differ.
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

// FederationConfig configures an in-process federation.
type FederationConfig struct {
	NoiseSeed *uint64 // seed for the noise of private jobs; nil means crypto/rand
	// Dir holds all of the federation's files. It must be empty or not exist, unless Lasting is
	// set.
	Dir          string
	Cluster      string // name of the federation
	Coordinators int
	Schema       *schemas.Schema
	Parts        []datasets.Parts // one entry per node, with that node's data
	// WriteCSV writes a node's rows to the CSV file that the node imports. If this field is nil,
	// the default is readers.WriteCSV, which cannot write text columns.
	WriteCSV  func(w io.Writer, rows []schemas.Row) error
	Heartbeat time.Duration // Raft heartbeat; 0 means the value in coordinator.DefaultConfig
	// BatchUpdates is the maximum number of updates that a coordinator commits together. 0 means
	// the value in coordinator.DefaultConfig.
	BatchUpdates int
	Variant      string // model variant that nodes serve; empty means the value in node.DefaultConfig
	Serve        bool   // if true, each node runs a prediction server on a free port
	// Poll is the maximum time that a node waits for work in one poll. 0 means the value in
	// node.DefaultConfig.
	Poll    time.Duration
	Log     *slog.Logger
	Network *Network
	// Now is the wall clock of all nodes and coordinators. It must be safe for concurrent use. If
	// it is nil, time.Now is used.
	Now         func() time.Time
	Coordinator coordinator.Observer
	// Node returns the observer for the named node. This field may be nil.
	Node func(name string) node.Observer

	// If `Deployed` is true, the federation simulates a long-lived deployment, whose clock (the
	// `Now` field) may advance by years. The `Names` field lists the nodes, which start without
	// rows. The nodes serve requests through Node.Handler. Each node rejects a new release that
	// performs worse on its rows.
	Deployed bool

	// The following fields are for experiments:
	//
	//   - `Names` lists the nodes.
	//   - `Simulation` supplies their training examples, in place of the `Parts` field.
	//   - `Algorithm`, if not nil, replaces the job's algorithm on nodes and coordinators.
	//   - `Available` reports whether a node can participate in a round. If it is nil, all nodes
	//     can.
	Names      []string
	Simulation node.Simulation
	Algorithm  jobspec.Builder
	Available  func(job string, round uint64, node string) bool
	Trusted    func(context.Context, fedavg.Work) (*fedavg.Update, error)

	// Lasting makes the federation resumable. Its value identifies the experiment and seed. If it
	// is not empty, Start resumes the federation that it created earlier in Dir, even after a
	// crash, and returns an error if that federation has a different identifier.
	//
	// Dir then holds everything needed for a restart, including the coordinators' and operator's
	// keys in files with mode 0600, but not the root key. The caller must prevent other users from
	// accessing Dir.
	Lasting string

	tuneNode func(*node.Config, *node.Deps) // lets tests change a node; may be nil
}

// Federation is a running federation.
type Federation struct {
	cfg  FederationConfig
	root *x509.Certificate
	// authority holds the root key. It is nil in a restarted federation, because the root key is
	// never saved to disk.
	authority *seal.Root
	operator  *seal.Credential // credential of an operator

	identities []*coordinatorIdentity
	voters     []coordinator.Voter
	mu         sync.Mutex // guards running, killed, and each node's cancel function
	running    map[string]*runningCoordinator
	// killed holds, by name, what Restart needs to start each killed coordinator again.
	killed map[string]coordinatorSetup
	nodes  map[string]*runningNode
	names  []string // node names
	ctx    context.Context
	cancel context.CancelFunc
	// `healthy` is a context that is cancelled when a coordinator or node stops unexpectedly.
	// context.Cause then returns the error that stopped it.
	healthy context.Context
	fail    context.CancelCauseFunc
}

// Start creates a federation with its own root key, coordinators and nodes. The nodes enrol with
// tokens and import their data as CSV into encrypted stores. Start returns when all nodes are
// running. If cfg.Lasting is set and the federation already exists, Start restarts it.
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

// create generates all keys, and starts the coordinators and nodes.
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
		return fmt.Errorf("create tokens for %d nodes: %w", len(f.nodeNames()), err)
	}
	return f.startNodes(func(i int, e *runningNode) error { return f.enrol(i, e, tokens[i]) })
}

// awaitBootstrap waits until the coordinators have bootstrapped the federation. It does so by
// retrying an RPC that fails with code Unavailable until the bootstrap is complete.
func (f *Federation) awaitBootstrap() error {
	return f.Retry(f.ctx, func(ctx context.Context) error {
		_, err := f.Operator().ListCertificates(ctx, &choirv1.ListCertificatesRequest{})
		return err
	})
}

// issueKey generates a key and certifies it with the root key.
func (f *Federation) issueKey(role seal.Role, name string) (*seal.Credential, error) {
	key, err := seal.NewKey(randsource.Reader(f.ctx, name))
	if err != nil {
		return nil, err
	}
	if f.authority == nil {
		return nil, fmt.Errorf("certify %s %s: the root key is not available after a restart", role, name)
	}
	chain, err := f.authority.Certify(role, name, key.Public().(ed25519.PublicKey), f.cfg.Now(),
		f.certificateLifetime())
	if err != nil {
		return nil, err
	}
	return &seal.Credential{Chain: chain, Key: key}, nil
}

// Fingerprint returns the fingerprint of the root certificate.
func (f *Federation) Fingerprint() string { return seal.Fingerprint(f.root.Raw) }

// Nodes returns the names of the nodes.
func (f *Federation) Nodes() []string { return f.names }

// Node returns a running node.
func (f *Federation) Node(name string) *node.Node { return f.nodes[name].n }

// Coordinators returns the names of the initial coordinators.
func (f *Federation) Coordinators() []string {
	var out []string
	for _, v := range f.voters {
		out = append(out, v.Name)
	}
	return out
}

// ClockChanged notifies the coordinators that Now has jumped, so that they react immediately.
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
		<-m.done // Wait for the killed coordinator to exit, and ignore its error.
	}
	f.running, f.killed = map[string]*runningCoordinator{}, map[string]coordinatorSetup{}
	return ignoreClosed(errors.Join(errs...))
}

// ignoreClosed returns nil if err is net.ErrClosed, and err otherwise.
func ignoreClosed(err error) error {
	if errors.Is(err, net.ErrClosed) {
		return nil
	}
	return err
}
