// Package consolecmd is `choir console`, which opens the read-only pages of a federation in a
// browser. Package console serves them.
package consolecmd

import (
	"context"
	"fmt"
	"os/exec"
	"runtime"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/client"
	"choir.example/cmd/choir/internal/console"
	"choir.example/privacy/seal"
)

// Command is `choir console`.
type Command struct {
	client.ContextFlag
	cli.OutputFlag
	NoBrowser bool `help:"Print the address, and do not open a browser."`
}

// Help is the text of --help.
func (Command) Help() string {
	return `Opens read-only pages: what choir status shows, with curves of live quality; each node;
jobs, releases, audit records and the coordinators.
They come from a coordinator over mutual TLS, with the credential of your context. The printed
address is on this machine, and only the browser that opens it first can use it. If the
coordinator dies, another one answers. Ctrl-C ends the console.

Example: choir console --context ~/.config/choir`
}

// Run serves the pages until ctx ends.
func (c *Command) Run(ctx context.Context, t *cli.Terminal) error {
	f, err := c.Open(t)
	if err != nil {
		return err
	}
	if f.Role == seal.RoleOperator {
		// stores new addresses; other roles may not ask for the status
		if _, err := f.Status(ctx); err != nil {
			return err
		}
	}
	p := console.New(f)
	defer p.Close()
	if err := p.Check(ctx); err != nil {
		return err
	}
	l, err := p.Listen()
	if err != nil {
		return err
	}
	fmt.Fprintf(t.Err, "console of %s, for %s %s; Ctrl-C ends it\n", f.Cluster, f.Role, f.Name)
	if err := c.PrintResult(t, t.Out, map[string]any{"url": p.URL()}, "%s", p.URL()); err != nil {
		return err
	}
	if !c.NoBrowser {
		if err := openBrowser(p.URL()); err != nil {
			fmt.Fprintf(t.Err, "cannot open a browser (%v): open the address yourself\n", err)
		}
	}
	return p.Serve(ctx, l)
}

// openBrowser shows an address to the person at this machine.
func openBrowser(url string) error {
	command := []string{"xdg-open", url}
	switch runtime.GOOS {
	case "darwin":
		command[0] = "open"
	case "windows":
		command = []string{"rundll32", "url.dll,FileProtocolHandler", url}
	}
	cmd := exec.Command(command[0], command[1:]...)
	if err := cmd.Start(); err != nil {
		return err
	}
	return cmd.Process.Release() // do not wait: some commands run as long as the browser
}
