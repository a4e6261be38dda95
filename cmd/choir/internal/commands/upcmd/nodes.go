package upcmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/clock"
	"choir.example/cmd/choir/internal/daemon"
	"choir.example/cmd/choir/internal/localnode"
	"choir.example/cmd/choir/internal/shopsfile"
	"choir.example/internal/rpc"
	"choir.example/internal/usererr"
	"choir.example/node"
	"choir.example/privacy/seal"
	"google.golang.org/grpc/codes"
)

const nodeConfig = `# A shop's node. choir %s runs it, or choir node --config.
# docs/reference/configuration.md explains all keys.
name: %q
dir: %q
http: %q
`

// writeNodeConfig writes a node's configuration unless it is there. by is the command's name.
func writeNodeConfig(path, by, name, dir string) error {
	if cli.Exists(path) {
		return nil
	}
	address, err := freeAddress()
	if err != nil {
		return err
	}
	return seal.WriteFile(path, fmt.Appendf(nil, nodeConfig, by, name, dir, address))
}

// openNode opens a node and its port. If the port has been taken, the configuration gets another.
func openNode(
	path string, file *localnode.File, deps node.Deps, talk io.Writer,
) (n *node.Node, err error) {
	moved, was := false, file.HTTP
	if was != "" {
		if deps.Listener, moved, err = listen(was); err != nil {
			return nil, daemon.StartError(err)
		}
	}
	if n, err = node.New(file.Config(), deps); err != nil {
		if deps.Listener != nil {
			_ = deps.Listener.Close()
		}
		return nil, daemon.StartError(daemon.InFile(path, *file, err))
	}
	if !moved {
		return n, nil
	}
	file.HTTP = deps.Listener.Addr().String()
	if err := setKeys(path, map[string]string{"http": file.HTTP}); err != nil {
		return nil, errors.Join(err, n.Close())
	}
	fmt.Fprintf(talk, "node %s now answers at %s, because %s is taken\n", file.Name, file.HTTP, was)
	return n, nil
}

// checkStopped returns an error if another process runs a node.
func checkStopped(ctx context.Context, file localnode.File) error {
	if _, err := node.Control(ctx, file.Dir); err == nil {
		return usererr.WithHint(errors.New("another process runs it already"), "stop that one first")
	}
	return nil
}

// startNodes runs the nodes that are ready, and waits until each answers or has failed.
func (ch *chain) startNodes(ctx context.Context) error {
	settled := make(chan struct{}, len(ch.shops))
	var runs []func(context.Context) error
	for _, s := range ch.shops {
		if !s.ready {
			continue
		}
		settle := sync.OnceFunc(func() { settled <- struct{}{} })
		s.deps.Observe.Started = settle
		n, err := openNode(ch.folder.NodeConfig(s.Name), &s.config, s.deps, ch.t.Err)
		if err != nil {
			ch.warnOfShop(s, err)
			continue
		}
		s.setNode(n)
		runs = append(runs, func(ctx context.Context) error {
			defer settle()
			return ch.runNode(ctx, s, n)
		})
	}
	ch.parts.spawn(ctx, runs...)
	for range runs {
		select {
		case <-settled:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return ch.checkAnyRuns()
}

// runNode runs a shop's node. It closes the node as soon as that ends, because choir node leave
// waits for its directory.
func (ch *chain) runNode(ctx context.Context, s *shop, n *node.Node) error {
	err := n.Run(ctx)
	s.setNode(nil)
	_ = n.Close() // what it has stored is durable already
	switch {
	case ctx.Err() != nil:
		return nil
	case err == nil:
		ch.say("node %s has left the federation; %s", s.Name, ch.removal(s))
		return nil
	}
	ch.warn(usererr.WithHint(fmt.Errorf("node %s has stopped: %w", s.Name, err),
		"fix that, and restart choir up"))
	return ch.checkAnyRuns()
}

// noteUnlisted names the nodes whose shops are gone from shops.yaml.
func (ch *chain) noteUnlisted() {
	configs, _ := fs.Glob(os.DirFS(ch.folder.Path("nodes")), "*.yaml") // the pattern is well-formed
	for _, config := range configs {
		name := strings.TrimSuffix(config, ".yaml")
		left, _ := node.HasLeft(ch.folder.Path("nodes", name))
		if !slices.Contains(ch.shopNames(), name) && left == nil &&
			cli.Exists(ch.folder.Path("nodes", name)) {
			ch.say("node %s is not started, because %s does not list it; its rows stay in %s", name,
				shopsfile.Name, ch.folder.Path("nodes", name))
		}
	}
}

// enrolNodes enrols the nodes that are new, or whose certificates have expired. It warns about
// those that cannot start.
func (ch *chain) enrolNodes(ctx context.Context) error {
	ch.noteUnlisted()
	for _, s := range ch.shops {
		err := ch.prepareNode(ctx, s)
		if ctx.Err() != nil {
			return ctx.Err()
		}
		if s.ready = err == nil; !s.ready {
			ch.warnOfShop(s, err)
		}
	}
	return nil
}

func (ch *chain) prepareNode(ctx context.Context, s *shop) error {
	if err := ch.configure(ctx, s); err != nil {
		return err
	}
	if err := ch.checkNotLeft(s); err != nil {
		return err
	}
	cfg := s.config.Config()
	cfg.HTTP, cfg.GRPC, cfg.Health = "", "", "" // it is only looked at
	n, err := node.New(cfg, s.deps)
	had := ch.done.Shops[s.Name]
	switch {
	case errors.Is(err, node.ErrNotEnrolled) && had == loaded{}:
		if err := ch.noteLoaded(s, had); err != nil {
			return err
		}
		return ch.enrol(ctx, s)
	case errors.Is(err, node.ErrNotEnrolled):
		return ch.lostNode(s, fmt.Errorf("its directory or identity is missing: %s", cfg.Dir))
	case errors.Is(err, seal.ErrKeyLost):
		return ch.lostNode(s, fmt.Errorf("its keys in %s are lost", filepath.Join(cfg.Dir, "keys")))
	case err != nil:
		return err
	}
	status, _ := n.Status() // an error is about other fields
	s.before = storedIn(n, status, ch.schema.Name)
	if err := n.Close(); err != nil || clock.Now().Before(status.CertificateExpires) {
		return err
	}
	if err := ch.enrol(ctx, s); err != nil && ctx.Err() == nil { // it can still answer predictions
		ch.warn(fmt.Errorf("the certificate of node %s has expired: %w", s.Name, err))
	}
	return ctx.Err()
}

// configure writes a node's configuration unless it is there, and reads it.
func (ch *chain) configure(ctx context.Context, s *shop) (err error) {
	path := ch.folder.NodeConfig(s.Name)
	if err := writeNodeConfig(path, "up", s.Name, s.Name); err != nil {
		return err
	}
	if s.config, err = localnode.ReadConfig(path); err != nil {
		return err
	}
	if err := checkStopped(ctx, s.config); err != nil {
		return err
	}
	log, err := ch.openLog("node-"+s.Name, s.config.LogKeys)
	if err != nil {
		return err
	}
	s.deps, err = s.config.Deps(ch.t, log, ch.version)
	s.deps.Dial = ch.dial
	return err
}

// ownTokenLife is for tokens that never leave this process.
const ownTokenLife = 10 * time.Minute

func (ch *chain) enrol(ctx context.Context, s *shop) error {
	f, err := ch.asOperator(ctx)
	if err != nil {
		return err
	}
	text, err := newToken(ctx, f, ownTokenLife)
	if err != nil {
		return err
	}
	token, err := seal.ParseToken(text)
	if err != nil {
		return err
	}
	err = node.AwaitEnrolment(ctx, s.config.Config(), s.deps, token)
	if rpc.HasCode(err, codes.AlreadyExists) {
		return ch.lostNode(s, err)
	}
	return err
}

// release returns the version of the job's model that a shop's node serves, 0 if none.
func (ch *chain) release(s *shop) uint64 {
	if status := s.status(); status != nil {
		for _, m := range status.Models {
			if m.Name == ch.model {
				return m.Version
			}
		}
	}
	return 0
}

// unserved names the running nodes that do not serve the job's model.
func (ch *chain) unserved() (names []string) {
	for _, s := range ch.running() {
		if ch.release(s) == 0 {
			names = append(names, s.Name)
		}
	}
	return names
}
