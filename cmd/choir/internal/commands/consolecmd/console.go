// Package consolecmd implements `choir console`, which opens a federation's read-only web console
// in a browser. Package console serves the pages.
package consolecmd

import (
	"context"
	"fmt"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/client"
	"choir.example/cmd/choir/internal/console"
	"choir.example/privacy/seal"
)

// Command implements `choir console`.
type Command struct {
	client.ContextFlag
	cli.OutputFlag
	NoBrowser bool `help:"Print the URL without opening a browser."`
}

// Help returns the detailed text for --help.
func (Command) Help() string {
	return `Opens a read-only web console. It shows the same overview as choir status, with charts of live
metrics, and has pages for nodes, jobs, releases, audit records and coordinators.
The pages are fetched from a coordinator over mutual TLS, using the credential in your context. The
printed URL is local to this machine, and only the first browser that opens it can use it. If the
coordinator fails, the console switches to another one. Press Ctrl-C to stop the console.

Example: choir console --context ~/.config/choir`
}

// Run serves the console until ctx is cancelled.
func (c *Command) Run(ctx context.Context, t *cli.Terminal) error {
	f, err := c.Open(t)
	if err != nil {
		return err
	}
	if f.Role == seal.RoleOperator {
		// If the user is an operator, request the status for its side effect, which is to save the
		// coordinators' current addresses in the context.
		if _, err := f.Status(ctx); err != nil {
			return err
		}
	}
	p := console.New(f)
	defer p.Close()
	p.Learned = func(address string) { fmt.Fprintf(t.Err, "found a coordinator at %q\n", address) }
	if err := p.Check(ctx); err != nil {
		return err
	}
	l, err := p.Listen()
	if err != nil {
		return err
	}
	fmt.Fprintf(t.Err, "console for federation %s, as %s %s; press Ctrl-C to stop\n",
		f.Cluster, f.Role, f.Name)
	if err := c.PrintResult(t, t.Out, map[string]any{"url": p.URL()}, "%s", p.URL()); err != nil {
		return err
	}
	if !c.NoBrowser {
		removePage, err := openBrowser(p.URL())
		if err != nil {
			fmt.Fprintf(t.Err, "cannot open a browser (%v); open the URL yourself\n", err)
		} else {
			defer removePage()
			p.Opened = removePage
		}
	}
	return p.Serve(ctx, l)
}
