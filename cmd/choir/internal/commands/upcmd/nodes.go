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

	"google.golang.org/grpc/codes"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/client"
	"choir.example/cmd/choir/internal/clock"
	"choir.example/cmd/choir/internal/daemon"
	"choir.example/cmd/choir/internal/localnode"
	"choir.example/cmd/choir/internal/shopsfile"
	"choir.example/internal/present/names"
	"choir.example/internal/rpc"
	"choir.example/internal/usererr"
	"choir.example/node"
	"choir.example/privacy/seal"
	choirv1 "choir.example/proto/choir/v1"
)

const nodeConfigTemplate = `# Configuration of a shop's node, for choir %s or choir node --config.
# docs/reference/configuration.md explains all keys.
name: %q
dir: %q
http: %s
`

// writeNodeConfig writes a node's configuration file if it does not exist. The file's header names
// the command that wrote it (`by`), which is "up" or "join".
func writeNodeConfig(path, by, name, dir string) error {
	if cli.Exists(path) {
		return nil
	}
	address, err := freeAddress()
	if err != nil {
		return err
	}
	return seal.WriteFile(path,
		fmt.Appendf(nil, nodeConfigTemplate, by, names.Display(name), dir, automaticValue(address)))
}

// openNode opens a node and its HTTP port. If an automatic port is in use, it picks a free one and
// saves it in the configuration file.
func openNode(
	path string, file *localnode.File, deps node.Deps, stderr io.Writer,
) (n *node.Node, err error) {
	moved, was := false, file.HTTP
	if was != "" {
		if deps.Listener, moved, err = listen(path, was); err != nil {
			return nil, err
		}
	}
	if n, err = node.New(file.Config(), deps); err != nil {
		if deps.Listener != nil {
			_ = deps.Listener.Close()
		}
		return nil, daemon.StartError(daemon.LocateError(path, *file, err))
	}
	if !moved {
		return n, nil
	}
	file.HTTP = deps.Listener.Addr().String()
	if err := saveMovedAddress(path, was, file.HTTP); err != nil {
		return nil, errors.Join(err, n.Close())
	}
	fmt.Fprintf(stderr, "node %s now listens on %s, because %s is in use\n", file.Name, file.HTTP, was)
	return n, nil
}

// awaitNode calls `open` once no command is using the node's data.
func awaitNode(
	ctx context.Context, file localnode.File, stderr io.Writer, open func() error,
) error {
	waiting := func() { fmt.Fprintln(stderr, waitingNote(file.Name)) }
	return localnode.OpenWhenFree(ctx, file.Dir, waiting, open)
}

func waitingNote(name string) string {
	return fmt.Sprintf("node %s waits for a command that is using its data, such as an import",
		name)
}

// startNodes starts the nodes that are ready, and waits until each has started or failed. The other
// nodes are retried in the background.
func (d *deployment) startNodes(ctx context.Context) error {
	settled := make(chan struct{}, len(d.shops))
	var runs []func(context.Context) error
	for _, s := range d.shops {
		settle := sync.OnceFunc(func() { settled <- struct{}{} })
		s.deps.Observe.Started = settle
		n := d.openShop(ctx, s)
		if n == nil {
			settle()
		}
		runs = append(runs, func(ctx context.Context) error {
			return d.keepRunning(ctx, s, n, settle)
		})
	}
	d.supervisor.spawn(ctx, runs...)
	for range runs {
		select {
		case <-settled:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return d.checkAnyRunning()
}

// openShop opens a shop's node during start-up. It returns nil if the node cannot run yet.
func (d *deployment) openShop(ctx context.Context, s *shop) (n *node.Node) {
	if !s.ready {
		return nil
	}
	s.failure = awaitNode(ctx, s.config, d.t.Err, func() (err error) {
		n, err = openNode(d.folder.NodeConfig(s.Name), &s.config, s.deps, d.t.Err)
		return err
	})
	if s.failure != nil && ctx.Err() == nil {
		d.warnShopNotStarted(s, s.failure)
	}
	return n
}

// runNode runs a shop's node, and records its failure. It closes the node as soon as it stops,
// because `choir node leave` waits for the node's directory to be unlocked.
func (d *deployment) runNode(ctx context.Context, s *shop, n *node.Node) error {
	s.setNode(n)
	err := n.Run(ctx)
	s.setNode(nil)
	_ = n.Close() // the node's data is already durable
	switch {
	case ctx.Err() != nil:
		return nil
	case d.noteMoved(s):
		return nil
	case err == nil:
		d.printf("node %s has left the federation; %s", s.Name, d.removalHint(s))
		return nil
	}
	s.failure = err
	d.warn(usererr.WithHint(fmt.Errorf("node %s has stopped: %w", s.Name, err), retryHint))
	return d.checkAnyRunning()
}

// warnAboutUnlistedNodes warns about nodes whose shops have been removed from shops.yaml.
func (d *deployment) warnAboutUnlistedNodes() {
	// Glob fails only for a malformed pattern.
	configs, _ := fs.Glob(os.DirFS(d.folder.Path("nodes")), "*.yaml")
	for _, config := range configs {
		name := strings.TrimSuffix(config, ".yaml")
		left, _ := node.HasLeft(d.folder.Path("nodes", name))
		if !slices.Contains(d.shopNames(), name) && left == nil &&
			cli.Exists(d.folder.Path("nodes", name)) {
			d.printf("node %s was not started, because %s does not list it; its rows remain in %s", name,
				shopsfile.Name, d.folder.Path("nodes", name))
		}
	}
}

// enrolNodes enrols new nodes and nodes whose certificates have expired. It warns about nodes that
// cannot start.
func (d *deployment) enrolNodes(ctx context.Context) error {
	d.warnAboutUnlistedNodes()
	for _, s := range d.shops {
		s.failure = d.prepareNode(ctx, s)
		if ctx.Err() != nil {
			return ctx.Err()
		}
	}
	for _, s := range d.shops {
		// A busy node may start later only if the federation can serve without it.
		if localnode.IsBusy(s.failure) && !slices.ContainsFunc(d.shops, d.hasTrained) {
			s.failure = awaitNode(ctx, s.config, d.t.Err, func() error {
				return d.prepareNode(ctx, s)
			})
		}
		if ctx.Err() != nil {
			return ctx.Err()
		}
		if s.ready = s.failure == nil; !s.ready {
			d.warnShopNotStarted(s, s.failure)
		}
	}
	return nil
}

// hasTrained reports whether a shop's node can be opened, and has sent updates before.
func (d *deployment) hasTrained(s *shop) bool {
	return slices.ContainsFunc(d.jobs, func(j *folderJob) bool { return j.initial[s.Name].trained })
}

func (d *deployment) prepareNode(ctx context.Context, s *shop) error {
	if err := d.loadNodeConfig(ctx, s); err != nil {
		return err
	}
	if err := d.checkNotLeft(s); err != nil {
		return usererr.WithKind(err, errPermanent)
	}
	cfg := s.config.Config()
	// The node is opened here only to inspect it, so it must not listen on any port.
	cfg.HTTP, cfg.GRPC, cfg.Health = "", "", ""
	n, err := node.New(cfg, s.deps)
	switch {
	case errors.Is(err, node.ErrNotEnrolled) && !d.state.hasTable(s.Name):
		d.state.Shops[s.Name] = importState{}
		if err := d.saveState(); err != nil {
			return err
		}
		return d.enrol(ctx, s)
	case errors.Is(err, node.ErrNotEnrolled):
		return d.lostNodeError(s, fmt.Errorf("the node's directory or identity is missing: %s", cfg.Dir))
	case errors.Is(err, seal.ErrKeyLost):
		return d.lostNodeError(s, fmt.Errorf("the node's keys are missing from %s",
			filepath.Join(cfg.Dir, "keys")))
	case err != nil:
		return err
	}
	// Ignore the error, which affects only parts of the status that are not used here.
	status, _ := n.Status()
	for _, j := range d.jobs {
		j.initial[s.Name] = j.contentsOf(s, n, status)
	}
	if err := n.Close(); err != nil || clock.Now().Before(status.CertificateExpires) {
		return err
	}
	// The node's certificate has expired, so enrol the node again. A failure is only a warning,
	// because the node can still serve predictions.
	if err := d.enrol(ctx, s); err != nil && ctx.Err() == nil {
		d.warn(fmt.Errorf("the certificate of node %s has expired: %w", s.Name, err))
	}
	return ctx.Err()
}

// loadNodeConfig writes a node's configuration file if it does not exist, and reads it.
func (d *deployment) loadNodeConfig(ctx context.Context, s *shop) (err error) {
	path := d.folder.NodeConfig(s.Name)
	if err := writeNodeConfig(path, "up", s.Name, s.Name); err != nil {
		return err
	}
	if s.config, err = localnode.ReadConfig(path); err != nil {
		return err
	}
	if err := localnode.CheckStopped(ctx, s.config.Dir); err != nil {
		return err
	}
	log := s.deps.Log // a retry keeps the open file
	if log == nil {
		if log, err = d.openLog("node-"+s.Name, s.config.LogKeys); err != nil {
			return err
		}
	}
	s.deps, err = s.config.Deps(d.t, log, d.version)
	s.deps.Dial = d.dial
	return err
}

// localTokenLifetime is the lifetime of the join tokens for local nodes. These tokens never leave
// this process.
const localTokenLifetime = 10 * time.Minute

func (d *deployment) enrol(ctx context.Context, s *shop) error {
	f, err := d.operatorClient(ctx)
	if err != nil {
		return err
	}
	nodes, err := f.Nodes(ctx)
	if err != nil {
		return client.Explain(err)
	}
	local := d.localNodes()
	// An enrolled node with the name of a new shop belongs to someone else.
	if !slices.ContainsFunc(nodes, func(n *choirv1.NodeStatus) bool { return n.Name == s.Name }) {
		local = append(local, s.Name)
	}
	text, err := newToken(ctx, f, localTokenLifetime, nil, local...)
	if err != nil {
		return err
	}
	token, err := seal.ParseToken(text)
	if err != nil {
		return err
	}
	err = node.AwaitEnrolment(ctx, s.config.Config(), s.deps, token)
	if rpc.HasCode(err, codes.AlreadyExists) {
		return d.lostNodeError(s, err)
	}
	return err
}

// servedRelease returns the release of the job's model that a shop's node serves, or 0 if it serves
// none.
func (j *folderJob) servedRelease(s *shop) uint64 {
	if status := s.status(); status != nil {
		for _, m := range status.Models {
			if m.Name == j.model {
				return m.Version
			}
		}
	}
	return 0
}

// nodesNotServing returns the names of the running nodes that do not serve the job's model.
func (j *folderJob) nodesNotServing() (names []string) {
	for _, s := range j.runningShops() {
		if j.servedRelease(s) == 0 {
			names = append(names, s.Name)
		}
	}
	return names
}
