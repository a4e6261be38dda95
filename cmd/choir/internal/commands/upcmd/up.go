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

	Reimport []string `help:"Import this shop's file again, for example after its rows are lost. Its rows replace stored ones with the same key." placeholder:"SHOP" identifier:""`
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
	d, err := openDeployment(c.Dir, t, version)
	if err != nil {
		return err
	}
	for _, name := range c.Reimport {
		if names := d.shopNames(); !slices.Contains(names, name) {
			return usererr.Usage(fmt.Sprintf("--reimport: there is no shop %q", name),
				usererr.Suggest(name, names))
		}
	}
	if err := d.folder.CheckOriginal(); err != nil {
		return err
	}
	started, unlock, err := d.folder.Lock(ctx)
	if err != nil {
		return err
	}
	defer unlock()
	if err := d.readJob(ctx); err != nil { // under the lock: public rows may take long to read
		return err
	}
	d.signalStarted = started
	err = d.supervisor.run(ctx, func(ctx context.Context) error { return c.start(ctx, d) })
	if err == nil {
		fmt.Fprintf(t.Err, "stopped; choir up %s goes on from here\n", cli.ShellQuote(d.dir()))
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
	if cause, is := errors.AsType[*setting.Error](cfg.Validate()); is {
		return usererr.Usage("--"+strings.ToLower(cause.Path)+cause.Err.Error(),
			"give the name or address at which other machines reach this one, such as hq.example:7100")
	}
	return nil
}

// start brings the federation from wherever it was to served answers.
func (c *Command) start(ctx context.Context, d *deployment) error {
	if err := d.prepareFolder(); err != nil {
		return err
	}
	if err := d.startCoordinator(ctx, c.Address, c.Listen); err != nil {
		return err
	}
	if err := d.folder.RecordLocation(); err != nil {
		return err
	}
	d.pauseBeforeStart(ctx)
	if err := d.enrolNodes(ctx); err != nil {
		return err
	}
	// The nodes start last, because a run of the job may be due, and should have the new rows and
	// settings.
	if err := d.importRows(ctx, c.Reimport); err != nil {
		return err
	}
	d.updateBeforeStart(ctx)
	if err := d.startNodes(ctx); err != nil {
		return err
	}
	d.warnAboutHashedTexts()
	if len(d.nodesNotServing()) == 0 { // predictions need no coordinator
		d.signalStarted()
	}
	jobStatus, err := d.train(ctx)
	if err != nil && len(d.nodesNotServing()) == len(d.runningShops()) || ctx.Err() != nil {
		return err
	} else if err != nil {
		d.warn(err)
	}
	if notServing := d.nodesNotServing(); len(notServing) > 0 {
		d.printf("choir: warning: %s does not serve %s yet; see choir job show %s and choir node status "+
			"--node %[1]s", notServing[0], d.model, d.jobOnDisk.Name)
	}
	d.warnAboutRevoked(ctx)
	d.supervisor.spawn(ctx, d.renewDaily)
	defer d.signalStarted()
	return d.summarise(ctx, jobStatus).print(d.t, c.JSON())
}
