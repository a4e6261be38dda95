package upcmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"time"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/client"
	"choir.example/cmd/choir/internal/clock"
	"choir.example/cmd/choir/internal/daemon"
	"choir.example/cmd/choir/internal/upfolder"
	"choir.example/internal/platform/sockets"
	"choir.example/internal/present/names"
	"choir.example/internal/usererr"
	"choir.example/node"
	"choir.example/privacy/seal"
	choirv1 "choir.example/proto/choir/v1"
)

const moveTokenLifetime = 7 * 24 * time.Hour

// successorToken sets c.To to the successor's name, calls confirm, and returns its token.
func (c *MoveCommand) successorToken(
	ctx context.Context, t *cli.Terminal, version cli.Version, m *node.Move, confirm func() error,
) (token string, err error) {
	if c.Token != "" {
		if token, err = c.readToken(m); err != nil {
			return "", err
		}
		return token, confirm()
	}
	err = c.withOperator(ctx, t, version, func(f *client.Federation) error {
		labels, err := c.chooseName(ctx, f, m)
		if err != nil {
			return err
		}
		if err := confirm(); err != nil {
			return err
		}
		token, err = newToken(ctx, f, moveTokenLifetime, labels)
		return err
	})
	return token, err
}

// readToken reads the invitation or token that --token names.
func (c *MoveCommand) readToken(m *node.Move) (string, error) {
	inv, err := readInvitation(c.Token)
	if err != nil {
		inv = invitation{Name: numberedName(m.From, 2), Token: c.Token}
	}
	token, err := daemon.ReadToken(inv.Token)
	if err != nil {
		return "", err
	}
	if token.Role != seal.RoleNode || token.Check(clock.Now()) != nil {
		return "", usererr.WithHint(errors.New("the token has expired or is not for a node"), tokenHint)
	}
	c.To = cmp.Or(c.To, m.To, inv.Name)
	return token.String(), nil
}

const tokenHint = "ask an operator to run choir invite with a new name, and pass that " +
	"file with --token"

// chooseName sets c.To to an unused name, unless the move has a successor already. It returns the
// old node's labels, by which jobs select their nodes.
func (c *MoveCommand) chooseName(
	ctx context.Context, f *client.Federation, m *node.Move,
) (labels map[string]string, _ error) {
	all, err := f.Nodes(ctx)
	if err != nil {
		return nil, client.Explain(err)
	}
	nodes := map[string]*choirv1.NodeStatus{}
	for _, n := range all {
		nodes[n.Name] = n
	}
	old := nodes[m.From]
	if old == nil || fmt.Sprintf("%x", seal.KeyFingerprint(old.Key)) != m.Fingerprint {
		return nil, usererr.WithHint(
			fmt.Errorf("node %s is not in the federation of context %s", m.From, f.Dir), tokenHint)
	}
	c.To = cmp.Or(c.To, m.To)
	for i := 2; c.To == ""; i++ {
		if name := numberedName(m.From, i); nodes[name] == nil {
			c.To = name
		}
	}
	if c.To != m.To && nodes[c.To] != nil {
		return nil, usererr.WithHint(fmt.Errorf("the name %s is taken", c.To),
			"node names cannot be reused, so choose another with --to")
	}
	return old.Labels, nil
}

// numberedName appends a number to a name as the user writes it, which may be in any script.
func numberedName(name string, number int) string {
	return names.Resolve(fmt.Sprintf("%s-%d", names.Display(name), number))
}

// withOperator calls use with an operator's client. In a directory whose `choir up` is not running,
// it runs the coordinator during the call.
func (c *MoveCommand) withOperator(
	ctx context.Context, t *cli.Terminal, version cli.Version, use func(*client.Federation) error,
) error {
	f, err := c.ContextFlag.Open(t)
	if err != nil {
		return usererr.WithHint(fmt.Errorf("create a token for the new machine: %w", err), tokenHint)
	}
	folder := upfolder.Folder(filepath.Dir(f.Dir))
	if !folder.Started() {
		return use(f)
	}
	d, err := openDeployment(string(folder), t, version)
	if err != nil {
		return err
	}
	if d.state, err = readState(folder); err != nil {
		return err
	}
	if !d.state.Opened {
		return usererr.WithHint(errors.New("no other machine can reach this federation"),
			"restart choir up with --address HOST:PORT, and run this command again")
	}
	err = cmp.Or(folder.CheckOriginal(), ignoreInGit(folder.Path(".gitignore"), "*.move\n"))
	if err != nil {
		return err
	}
	_, unlock, err := folder.Lock(ctx)
	if err != nil { // choir up is running
		return use(f)
	}
	defer unlock()
	d.signalStarted = func() {}
	done := errors.New("done") // stops the supervisor
	err = d.supervisor.run(ctx, func(ctx context.Context) error {
		err := d.startCoordinator(ctx, "", "")
		if err == nil {
			f, err = d.operatorClient(ctx)
		}
		// A port in use means that the coordinator runs without choir up.
		if err != nil && !sockets.IsInUse(err) {
			return err
		}
		return cmp.Or(use(f), done)
	})
	if errors.Is(err, done) {
		return nil
	}
	return cmp.Or(err, ctx.Err())
}
