package federation

import (
	"bytes"
	"context"
	"crypto/rand"
	"fmt"
	"io"
	"path/filepath"
	"time"

	"choir.example/internal/job/protect"
	"choir.example/model/data"
	"choir.example/node"
	"choir.example/privacy/seal"
	choirv1 "choir.example/proto/choir/v1"

	"golang.org/x/sync/errgroup"
	"google.golang.org/grpc/codes"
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
	if f.cfg.Lab != nil {
		return f.cfg.Names
	}
	for i := range f.cfg.Parts {
		names = append(names, NodeName(i))
	}
	return names
}

// startNodes calls begin for each node, a few at a time, and starts the nodes if all succeed.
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
		if err == nil {
			f.runNode(e)
		}
	}
	return err
}

// runNode starts a node.
func (f *Federation) runNode(e *runningNode) {
	var ctx context.Context
	ctx, e.cancel = context.WithCancel(f.ctx)
	e.done = make(chan error, 1)
	go func() {
		err := e.n.Run(ctx)
		if err != nil && ctx.Err() == nil {
			f.fail(err)
		}
		e.done <- err
	}()
}

// open opens the node's directory.
func (e *runningNode) open() (err error) {
	e.n, err = node.New(e.config, e.deps)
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
	config.Control = f.cfg.Lab == nil // nobody asks a node of an experiment for its status
	// what nodes serve shall not depend on chance, and latencies not on training in the background
	config.ServeWorse, config.Alone = true, false
	deps := node.Deps{
		Log: f.cfg.Log.With("node", name), Dial: f.cfg.Network.Dialer(name), Now: f.cfg.Now,
		Rand: rand.Reader, Lab: f.cfg.Lab, Algorithm: f.cfg.Algorithm,
	}
	if f.cfg.NoiseSeed != nil {
		deps.Chance = protect.Seeded(*f.cfg.NoiseSeed, name)
	}
	if f.cfg.Node != nil {
		deps.Observe = f.cfg.Node(name)
	}
	if f.cfg.tuneNode != nil {
		f.cfg.tuneNode(&config, &deps)
	}
	return &runningNode{config: config, deps: deps}
}

// enrol makes node i from a token and imports its data.
func (f *Federation) enrol(i int, e *runningNode, text string) error {
	name := e.config.Name
	token, err := seal.ParseToken(text)
	if err != nil {
		return fmt.Errorf("token for %s: %w", name, err)
	}
	if err := node.Enrol(f.ctx, e.config, e.deps, token); err != nil {
		return err
	}
	if err := e.open(); err != nil || f.cfg.Lab != nil {
		return err
	}
	if err := f.fill(e.n.Store(), f.cfg.Parts[i], name); err != nil {
		return fmt.Errorf("fill the store of %s: %w", name, err)
	}
	return nil
}

// tokensAtOnce is the most tokens that a coordinator makes in one call.
const tokensAtOnce = 1000

// tokens asks for n tokens, and repeats that until the coordinators answer.
func (f *Federation) tokens(n int) (tokens []string, err error) {
	for len(tokens) < n && err == nil {
		some := min(n-len(tokens), tokensAtOnce)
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

// fill imports a node's rows as CSV.
func (f *Federation) fill(s *node.Store, parts data.Parts, name string) error {
	if err := s.SetSchema(f.cfg.Schema); err != nil {
		return err
	}
	write := f.cfg.WriteCSV
	if write == nil {
		write = func(w io.Writer, rows []data.Row) error { return data.WriteCSV(w, f.cfg.Schema, rows) }
	}
	for _, p := range []struct {
		part node.Part
		rows []data.Row
	}{{node.Train, parts.Train}, {node.Validation, parts.Validation}, {node.Held, parts.Held}} {
		file, label := &bytes.Buffer{}, fmt.Sprintf("%s-%s.csv", name, p.part)
		if err := write(file, p.rows); err != nil {
			return fmt.Errorf("%s: %w", label, err)
		}
		if _, err := s.Import(f.ctx, file, node.Source{Name: label, Part: p.part}); err != nil {
			return err
		}
	}
	return nil
}
