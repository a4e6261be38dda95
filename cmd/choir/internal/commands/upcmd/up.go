// Package upcmd is `choir up`, which runs a whole federation in the folder that choir try has
// written, and `choir invite` and `choir join`, which add other machines to it.
//
// The coordinator and the nodes are the deployed ones, in one process, so none outlives it. Each
// step of a start looks at what is there and does only the rest, so a start may be killed anywhere.
package upcmd

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/coordinator"
	"choir.example/internal/config/setting"
	"choir.example/internal/usererr"
)

// Command is `choir up`.
type Command struct {
	cli.OutputFlag
	Dir     string `arg:"" optional:"" help:"The folder that choir try has written. Default: the one that you are in."`
	Address string `help:"Open the coordinator to other machines, which reach this one at HOST:PORT. Later starts remember it." placeholder:"HOST:PORT"`
	Listen  string `help:"With --address: where to listen, behind NAT or in a container. Default: that address; for a host name, its port on all interfaces." placeholder:"HOST:PORT"`

	Reimport []string `help:"Import this shop's file again, for example after its rows are lost. Its rows replace stored ones with the same key." placeholder:"SHOP"`
}

// Help is the text of --help.
func (Command) Help() string {
	return `Starts a coordinator and a node for each shop in shops.yaml, imports their files,
trains job.yaml, and serves its model. It runs until Ctrl-C, so type further commands in a second
terminal. Inside the folder they need no flags. A script may put it into the background:
choir predict waits for it.

The same command goes on where it was. It then imports the files that have changed, adds new shops,
and applies edits of shops.yaml, schema.yaml and job.yaml. New rows and settings count from the
job's next run, which choir job continue NAME begins at once. If job.yaml asks for more protection
than the job has, the job is paused. With -o json it prints one object when the start is done.
docs/how-to/grow.md adds other machines.

A shop that is damaged or has left gets a warning, and the others serve; see
docs/how-to/recover-up.md. The folder may be moved, but a copy does not start beside its original.

Example: choir up chain`
}

// Run runs the folder's federation until ctx ends.
func (c *Command) Run(ctx context.Context, t *cli.Terminal, version cli.Version) error {
	if err := c.checkFlags(); err != nil {
		return err
	}
	ch, err := openChain(c.Dir, t, version)
	if err != nil {
		return err
	}
	for _, name := range c.Reimport {
		if names := ch.shopNames(); !slices.Contains(names, name) {
			return usererr.Usage(fmt.Sprintf("--reimport: there is no shop %q", name),
				usererr.Suggest(name, names))
		}
	}
	if err := ch.folder.CheckOriginal(); err != nil {
		return err
	}
	started, unlock, err := ch.folder.Lock(ctx)
	if err != nil {
		return err
	}
	defer unlock()
	if err := ch.readJob(ctx); err != nil { // under the lock: public rows may take long to read
		return err
	}
	ch.started = started
	err = ch.parts.run(ctx, func(ctx context.Context) error { return c.start(ctx, ch) })
	if err == nil {
		fmt.Fprintf(t.Err, "stopped; choir up %s goes on from here\n", cli.ShellWord(ch.dir()))
	}
	return err
}

func (c *Command) checkFlags() error {
	if c.Listen != "" && c.Address == "" {
		return usererr.Usage("--listen goes with --address", "")
	}
	if c.Address == "" {
		return nil
	}
	cfg := coordinator.DefaultConfig()
	cfg.Name, cfg.Cluster, cfg.Dir, cfg.Voters = "c1", "any", ".", []coordinator.Voter{{Name: "c1"}}
	cfg.Address, cfg.Listen = c.Address, c.Listen
	if wrong, is := errors.AsType[*setting.Error](cfg.Validate()); is {
		return usererr.Usage("--"+strings.ToLower(wrong.Path)+wrong.Err.Error(),
			"give the name or address at which other machines reach this one, such as hq.example:7100")
	}
	return nil
}

// start brings the federation from wherever it was to served answers.
func (c *Command) start(ctx context.Context, ch *chain) error {
	if err := ch.prepareFolder(); err != nil {
		return err
	}
	if err := ch.startCoordinator(ctx, c.Address, c.Listen); err != nil {
		return err
	}
	if err := ch.folder.RecordLocation(); err != nil {
		return err
	}
	ch.pauseEarly(ctx)
	if err := ch.enrolNodes(ctx); err != nil {
		return err
	}
	// The nodes start last, because a run of the job may be due, and should have the new rows and
	// settings.
	if err := ch.importRows(ctx, c.Reimport); err != nil {
		return err
	}
	ch.updateEarly(ctx)
	if err := ch.startNodes(ctx); err != nil {
		return err
	}
	ch.warnOfHashes()
	if len(ch.unserved()) == 0 { // predictions need no coordinator
		ch.started()
	}
	standing, err := ch.train(ctx)
	if err != nil && len(ch.unserved()) == len(ch.running()) || ctx.Err() != nil {
		return err
	} else if err != nil {
		ch.warn(err)
	}
	if late := ch.unserved(); len(late) > 0 {
		ch.say("choir: warning: %s does not serve %s yet; see choir job show %s and choir node status "+
			"--node %[1]s", late[0], ch.model, ch.written.Name)
	}
	ch.warnOfRevoked(ctx)
	ch.parts.spawn(ctx, ch.renewDaily)
	defer ch.started()
	return ch.summarise(ctx, standing).print(ch.t, c.JSON())
}
