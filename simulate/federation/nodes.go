package federation

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"time"

	"golang.org/x/sync/errgroup"
	"google.golang.org/grpc/codes"

	"choir.example/internal/data/datasets"
	"choir.example/internal/data/readers"
	"choir.example/internal/data/records"
	"choir.example/internal/data/schemas"
	"choir.example/internal/job/protect"
	"choir.example/internal/platform/randsource"
	"choir.example/node"
	"choir.example/node/store"
	"choir.example/privacy/seal"
	choirv1 "choir.example/proto/choir/v1"
)

// runningNode is a node with its configuration.
type runningNode struct {
	config node.Config
	deps   node.Deps
	n      *node.Node
	cancel context.CancelFunc
	done   chan error
}

// NodeName returns the name of node i, counted from 0.
func NodeName(i int) string { return fmt.Sprintf("node-%02d", i+1) }

// nodeNames returns the names of all nodes.
func (f *Federation) nodeNames() (names []string) {
	if f.cfg.Simulation != nil || f.cfg.Deployed {
		return f.cfg.Names
	}
	for i := range f.cfg.Parts {
		names = append(names, NodeName(i))
	}
	return names
}

// startNodes sets up each node by calling the `begin` callback. At most four calls run
// concurrently. If all calls succeed, it starts the nodes.
func (f *Federation) startNodes(begin func(i int, e *runningNode) error) error {
	f.names = f.nodeNames()
	var g errgroup.Group
	g.SetLimit(4)
	edges := make([]*runningNode, len(f.names))
	for i, name := range f.names {
		g.Go(func() error {
			edges[i] = f.newNode(name)
			return begin(i, edges[i])
		})
	}
	err := g.Wait()
	for i, e := range edges {
		if e.n == nil {
			continue
		}
		f.nodes[f.names[i]] = e
	}
	// Start the nodes only after all of them have been added to f.nodes, because a running node's
	// observer may read that map.
	for i := 0; err == nil && i < len(edges); i++ {
		f.runNode(edges[i])
	}
	return err
}

// runNode starts a node.
func (f *Federation) runNode(e *runningNode) {
	ctx, cancel := context.WithCancel(f.ctx)
	n, done := e.n, make(chan error, 1)
	f.mu.Lock()
	e.cancel, e.done = cancel, done
	f.mu.Unlock()
	go func() {
		err := n.Run(ctx)
		if err != nil && ctx.Err() == nil {
			f.fail(err)
		}
		done <- err
	}()
}

// StopNode stops a node without waiting for it to exit. It may be called from an observer. If it is
// called from the node's own Step callback, the node stops before it performs that step of the
// masked round. The node notifies the coordinators that it is leaving, unless its network links are
// cut.
func (f *Federation) StopNode(name string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.nodes[name].cancel()
}

// RestartNode stops a node, waits for it to exit, and starts it again from its directory. It must
// not be called from the node's observer. It must not run concurrently with Close, or with a call
// of Node or RestartNode for the same node.
func (f *Federation) RestartNode(name string) error {
	f.StopNode(name)
	e := f.nodes[name]
	if e.done != nil {
		stopped := errors.Join(<-e.done, e.n.Close())
		e.done = nil
		if ignoreClosed(stopped) != nil {
			return fmt.Errorf("stop node %s: %w", name, stopped)
		}
	}
	if err := e.open(); err != nil {
		return fmt.Errorf("restart node %s: %w", name, err)
	}
	f.runNode(e)
	return nil
}

// open opens the node's directory.
func (e *runningNode) open() error {
	n, err := node.New(e.config, e.deps)
	if err == nil {
		e.n = n
	}
	return err
}

// newNode sets up a node's configuration.
func (f *Federation) newNode(name string) *runningNode {
	config := node.DefaultConfig()
	config.Name, config.Dir = name, filepath.Join(f.cfg.Dir, name)
	if f.cfg.Serve {
		config.HTTP = "127.0.0.1:0"
	}
	if f.cfg.Variant != "" {
		config.Variant = f.cfg.Variant
	}
	if f.cfg.Poll > 0 {
		config.Poll = f.cfg.Poll
	}
	config.Control = f.cfg.Simulation == nil // nodes in an experiment need no control socket
	// Always serve the latest release, so that results are deterministic. Do not train local
	// models, because background training would distort latencies.
	config.ServeWorse, config.Alone = true, false
	if f.cfg.Deployed {
		config.Control, config.InProcess, config.ServeWorse = false, true, false
	}
	deps := node.Deps{
		Log: f.cfg.Log.With("node", name), Dial: f.cfg.Network.Dialer(name), Now: f.cfg.Now,
		Rand: randsource.Reader(f.ctx, name), Simulation: f.cfg.Simulation, Algorithm: f.cfg.Algorithm,
	}
	if f.cfg.NoiseSeed != nil {
		deps.Chance = protect.Seeded(*f.cfg.NoiseSeed, name)
	} else if randsource.Seeded(f.ctx) {
		deps.Chance = protect.FromStream(randsource.Reader(f.ctx, name))
	}
	if f.cfg.Node != nil {
		deps.Observe = f.cfg.Node(name)
	}
	if f.cfg.tuneNode != nil {
		f.cfg.tuneNode(&config, &deps)
	}
	return &runningNode{config: config, deps: deps}
}

// enrol enrols node i with a token and imports its data.
func (f *Federation) enrol(i int, e *runningNode, text string) error {
	name := e.config.Name
	token, err := seal.ParseToken(text)
	if err != nil {
		return fmt.Errorf("token for %s: %w", name, err)
	}
	if err := node.Enrol(f.ctx, e.config, e.deps, token); err != nil {
		return err
	}
	if err := e.open(); err != nil || f.cfg.Simulation != nil || f.cfg.Deployed {
		return err
	}
	if err := f.importRows(e.n.Store(), f.cfg.Parts[i], name); err != nil {
		return fmt.Errorf("import the rows of %s: %w", name, err)
	}
	return nil
}

// maxTokensPerCall is the maximum number of tokens that a coordinator creates in one call.
const maxTokensPerCall = 1000

// tokens requests n enrolment tokens, retrying until the coordinators respond.
func (f *Federation) tokens(n int) (tokens []string, err error) {
	for len(tokens) < n && err == nil {
		some := min(n-len(tokens), maxTokensPerCall)
		err = f.Retry(f.ctx, func(ctx context.Context) error {
			reply, err := f.Operator().CreateToken(ctx,
				&choirv1.CreateTokenRequest{LifetimeMs: uint64(time.Hour / time.Millisecond),
					Count: uint32(some)})
			if err == nil {
				tokens = append(tokens, reply.Tokens...)
			}
			return err
		}, codes.InvalidArgument)
	}
	return tokens, err
}

// importRows imports a node's rows as CSV.
func (f *Federation) importRows(s *store.Store, parts datasets.Parts, name string) error {
	if err := s.SetSchema(f.cfg.Schema); err != nil {
		return err
	}
	write := f.cfg.WriteCSV
	if write == nil {
		write = func(w io.Writer, rows []schemas.Row) error {
			return readers.WriteCSV(w, f.cfg.Schema, rows)
		}
	}
	for _, p := range []struct {
		part store.Part
		rows []schemas.Row
	}{{store.Train, parts.Train}, {store.Validation, parts.Validation}, {store.Held, parts.Held}} {
		if len(p.rows) == 0 && (p.part == store.Validation || f.cfg.Deployed) {
			continue
		}
		file, label := &bytes.Buffer{}, fmt.Sprintf("%s-%s.csv", name, p.part)
		if err := write(file, p.rows); err != nil {
			return fmt.Errorf("%s: %w", label, err)
		}
		// The splits are disjoint, even where their rows are equal or have the same days.
		src := node.Source{Name: label, Part: p.part, Exports: records.Rows}
		if _, err := s.Import(f.ctx, file, src); err != nil {
			return err
		}
	}
	return nil
}
