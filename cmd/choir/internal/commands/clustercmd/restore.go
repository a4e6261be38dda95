package clustercmd

import (
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"choir.example/cmd/choir/internal/backupfile"
	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/client"
	"choir.example/cmd/choir/internal/clock"
	"choir.example/cmd/choir/internal/coordinatorfile"
	"choir.example/cmd/choir/internal/daemon"
	"choir.example/coordinator"
	"choir.example/coordinator/state"
	"choir.example/internal/usererr"
	"choir.example/privacy/seal"
)

// restoreCommand is `choir cluster restore`.
type restoreCommand struct {
	client.ContextFlag
	client.RootFlags
	cli.OutputFlag
	File     string `arg:"" help:"The backup." type:"path"`
	Config   string `help:"Configuration of the new coordinator, YAML. Its dir must be empty." required:"" placeholder:"FILE" type:"path"`
	Identity string `help:"File of mode 0600 with the age identity that opens the backup." placeholder:"FILE" xor:"unlock"`
	Opens    string `name:"backup-passphrase-file" help:"File of mode 0600 with the backup's passphrase in its first line. Without this flag and --identity you are asked." placeholder:"FILE" xor:"unlock"`
	Number   uint64 `help:"Number of this restore. Default: one more than the backup knows. Needed if you have restored this backup, or an older one, before." placeholder:"N"`
	Operator string `help:"Name of the operator who gets a credential if there is no context yet. Default: your user name." placeholder:"NAME"`
}

// Help is the text of --help.
func (restoreCommand) Help() string {
	return `Makes the directory of a new coordinator from the backup. Start this coordinator, then let others
join it. Give it the address of a lost coordinator, because running nodes look for it there. The
lost coordinators are no longer members; keep them switched off.

Example: choir cluster restore shop.backup --identity key.txt --config c1.yaml --root-key root.key`
}

// Run makes the directory.
func (c *restoreCommand) Run(t *cli.Terminal, version cli.Version) error {
	conf, err := coordinatorfile.Read(c.Config)
	if err != nil {
		return err
	}
	file, size, unlock, err := backupfile.Open(t, c.File, "choir cluster backup writes one",
		c.Identity, c.Opens)
	if err != nil {
		return err
	}
	defer file.Close()
	root, err := c.RootFlags.ReadKey(t)
	if err != nil {
		return err
	}
	log, _, err := daemon.LogKeys{Log: conf.Log, Level: "warn"}.Start(t.Err)
	if err != nil {
		return err
	}
	meter := cli.NewMeter(t.Err, "restoring "+filepath.Base(c.File))
	plain, err := seal.OpenStream(cli.WithProgress(file, size, meter), unlock)
	if err != nil {
		return restoreHint(err)
	}
	cfg := conf.Config()
	deps := coordinator.Deps{Log: log, Now: clock.Now, Rand: rand.Reader,
		Keys:    daemon.NewKeyring(t, conf.UnsealKeys).Open,
		Version: string(version)}
	r, err := coordinator.Restore(cfg, deps, root, plain, c.Number)
	meter.Finish()
	if err != nil {
		return restoreHint(daemon.StartError(daemon.LocateError(c.Config, conf, err)))
	}
	cfg.Cluster = r.Cluster
	if err := c.updateContext(cfg, root); err != nil {
		return err
	}
	if !r.Known {
		fmt.Fprintf(t.Err,
			"choir: warning: no coordinator of the backup had the address %s; point the address of a "+
				"lost coordinator there, or running nodes will not find it\n", cfg.Address)
	}
	fmt.Fprintln(t.Err, "repeat each recall and erasure that was ordered after the backup; "+
		"choir cluster nodes names the recalls that nodes remember")
	return c.PrintResult(t, t.Err, map[string]any{"cluster": r.Cluster, "number": r.Number,
		"records": r.Records, "lost": r.Lost},
		"federation %s is restored (restore %d, %d records); no longer members: %s\n"+
			"start it: choir coordinator --config %s", r.Cluster, r.Number, r.Records,
		strings.Join(r.Lost, ", "), c.Config)
}

// updateContext adds the new coordinator's address to the operator's context, or makes the context
// if there is none.
func (c *restoreCommand) updateContext(cfg coordinator.Config, root *seal.Root) error {
	dir, err := c.ContextFlag.Dir()
	if err != nil {
		return err
	}
	if _, err := os.Lstat(filepath.Join(dir, "context.yaml")); errors.Is(err, os.ErrNotExist) {
		return client.CreateContext(dir, c.Operator, cfg.Cluster, cfg.Address, root, clock.Now())
	}
	f, err := client.Open(dir)
	if err != nil || f.Cluster != cfg.Cluster || slices.Contains(f.Addresses, cfg.Address) {
		return nil // it belongs to another federation, or has the address already
	}
	return f.SaveAddresses(append(f.Addresses, cfg.Address))
}

// restoreHint adds a hint to an error about a cluster's backup.
func restoreHint(err error) error {
	switch {
	case errors.Is(err, seal.ErrRecipient):
		return usererr.WithHint(err, "name the right one with --identity or --backup-passphrase-file")
	case errors.Is(err, coordinator.ErrBadBackup), errors.Is(err, seal.ErrSealed):
		return usererr.WithHint(err, "use another copy of the backup, or an older backup")
	case errors.Is(err, state.ErrNewer):
		return usererr.WithHint(err,
			"install the version of choir that the lost coordinators ran, or a newer one")
	case errors.Is(err, coordinator.ErrUsed):
		return usererr.WithHint(err,
			"name another dir in the configuration; if an interrupted restore left this one, empty it")
	case errors.Is(err, seal.ErrForeign):
		return usererr.WithHint(err,
			"name the root key that was in use at the time of the backup with --root-key")
	}
	return backupfile.WithHint(err)
}
