// Package upcmd implements `choir up`, which runs a whole federation from a directory created by
// `choir try` or `choir init`. It also implements `choir invite` and `choir join`, which add other
// machines to that federation.
//
// The coordinator and the nodes are the same as in any other deployment, but they run in one
// process, so none of them outlives the command. Every start-up step is idempotent, so `choir up`
// can be killed at any point and restarted.
package upcmd

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/daemon"
	"choir.example/coordinator"
	"choir.example/internal/config/setting"
	"choir.example/internal/usererr"
)

// Command implements `choir up`.
type Command struct {
	cli.OutputFlag
	Dir     string `arg:"" optional:"" help:"The directory that choir try or choir init wrote. Default: the working directory, or its nearest parent with a shops.yaml."`
	Address string `help:"Let other machines join. HOST:PORT is the address at which they reach this machine. The address is saved for later starts." placeholder:"HOST:PORT"`
	Listen  string `help:"With --address: the local address to listen on, if this machine is behind NAT or in a container. Default: the same as --address. If --address has a host name, choir listens on all interfaces." placeholder:"HOST:PORT"`

	Reimport []string `help:"Import this shop's file again, for example after its rows were lost. The file's rows replace stored rows with the same key." placeholder:"SHOP" identifier:""`
	Table    string   `help:"With --reimport: import only into this table. Default: the tables of all jobs." placeholder:"NAME"`
}

// Help returns the detailed text for --help.
func (Command) Help() string {
	return `Runs a complete federation on this machine. The command starts a coordinator and one node for each
shop in shops.yaml, imports the shops' files, trains the job in job.yaml, and serves the model.
If shops.yaml lists no shops, as after choir init, only the coordinator runs. Pass --address, and
add the parties with choir invite.

It runs until you press Ctrl-C, so enter further commands in a second terminal. Inside the
directory, they find the federation without any flags. A script can run choir up in the background;
choir predict waits until it has started. With -o json, choir up prints one object when start-up is
complete.

Run the same command again to resume. It then imports files that have changed, adds new shops, and
applies your edits to shops.yaml, schema.yaml and job.yaml. New rows and settings take effect in the
job's next run; choir job continue NAME starts that run right away, unless the job is masked or
private. If job.yaml specifies stronger privacy protection than the existing job has, the job is
paused.

To run several jobs, list them in shops.yaml, as in jobs: [job.yaml, late/job.yaml]; see
docs/how-to/up.md.

If a shop's node fails, choir up prints a warning and retries it, and the other nodes keep serving;
see docs/how-to/up.md. You can move the directory, but a copy of it does not start if choir finds
the original. Never run both. To add other machines, see docs/how-to/grow.md.

Example: choir up chain`
}

// Run runs the directory's federation until ctx is cancelled.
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
	if err := d.folder.CheckNotAJob(); err != nil {
		return err
	}
	if err := d.checkReachable(c.Address); err != nil {
		return err
	}
	started, unlock, err := d.folder.Lock(ctx)
	if err != nil {
		return err
	}
	defer unlock()
	// The coordinator and the nodes do the same for their directories when they open their keys.
	if err := daemon.RevokeGroupAccess(t, d.dir(), "context/operator.key", "context", "root.key",
		passphraseFile, "logs"); err != nil {
		return err
	}
	if err := d.prepareFolder(); err != nil {
		return err
	}
	// Reading the jobs may be slow, so it is done only after the directory has been locked.
	if err := d.readJobs(ctx); err != nil {
		return err
	}
	if err := d.checkLabelInputs(); err != nil {
		return err
	}
	if c.Table != "" && (c.Reimport == nil || d.jobOfTable(c.Table) == nil) {
		return usererr.Usage("--table requires --reimport, and the name of a job's schema", "")
	}
	d.signalStarted = started
	d.reimport = c.Reimport
	d.reimportTable = c.Table
	err = d.supervisor.run(ctx, func(ctx context.Context) error { return c.start(ctx, d) })
	if err == nil {
		fmt.Fprintf(t.Err, "stopped; run choir up %s to resume\n", cli.ShellQuote(d.dir()))
	}
	return err
}

func (c *Command) checkFlags() error {
	if c.Listen != "" && c.Address == "" {
		return usererr.Usage("--listen requires --address", "")
	}
	if c.Address == "" {
		return nil
	}
	cfg := coordinator.DefaultConfig()
	cfg.Name, cfg.Cluster, cfg.Dir, cfg.Voters = "c1", "any", ".", []coordinator.Voter{{Name: "c1"}}
	cfg.Address, cfg.Listen = c.Address, c.Listen
	if cause, is := errors.AsType[*setting.Error](cfg.Validate()); is {
		return usererr.Usage("--"+strings.ToLower(cause.Path)+cause.Err.Error(),
			"use the host name or IP address at which other machines reach this machine, such as "+
				"hq.example:7100")
	}
	return nil
}

// start performs all remaining start-up steps, until the nodes serve predictions, and prints the
// summary.
func (c *Command) start(ctx context.Context, d *deployment) error {
	end, err := d.takeTurn(ctx) // retries of failed nodes wait for the end of start-up
	if err != nil {
		return err
	}
	defer end()
	if err := d.startCoordinator(ctx, c.Address, c.Listen); err != nil {
		return err
	}
	if err := d.folder.RecordLocation(); err != nil {
		return err
	}
	for _, j := range d.jobs {
		j.pauseBeforeStart(ctx)
	}
	if err := d.enrolNodes(ctx); err != nil {
		return err
	}
	// Import before starting the nodes: a run of the job may be due, and it should use the new rows
	// and settings.
	for _, j := range d.tableJobs() {
		if err := j.importRows(ctx); err != nil {
			return err
		}
	}
	for _, j := range d.jobs {
		j.updateBeforeStart(ctx)
	}
	if err := d.startNodes(ctx); err != nil {
		return err
	}
	for _, j := range d.tableJobs() {
		j.warnAboutHashedTexts()
	}
	// If every running node already serves all models, unblock the commands that are waiting for
	// start-up. Predictions do not need the coordinator.
	unserved := func(j *folderJob) bool { return len(j.nodesNotServing()) > 0 }
	if len(d.runningShops()) > 0 && !slices.ContainsFunc(d.jobs, unserved) {
		d.signalStarted()
	}
	if err := d.train(ctx); err != nil {
		return err
	}
	for _, j := range d.jobs {
		if notServing := j.nodesNotServing(); len(notServing) > 0 {
			d.printf("choir: warning: node %s is not serving %s yet; see choir job show %s and choir "+
				"node status --node %[1]s", notServing[0], j.model, j.jobOnDisk.Name)
		}
	}
	d.warnAboutRevoked(ctx)
	defer d.signalStarted()
	sum := d.summarise(ctx)
	d.supervisor.spawn(ctx, d.renewDaily, d.raiseCohortOnJoin)
	return sum.print(d.t, c.JSON())
}
