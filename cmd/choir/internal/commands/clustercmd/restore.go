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
	"choir.example/internal/state"
	"choir.example/internal/usererr"
	"choir.example/privacy/seal"
)

// restoreCommand implements `choir cluster restore`.
type restoreCommand struct {
	client.ContextFlag
	client.RootFlags
	cli.OutputFlag
	File     string `arg:"" help:"The backup file." type:"path"`
	Config   string `help:"YAML configuration file of the new coordinator. The directory in its dir setting must be empty." required:"" placeholder:"FILE" type:"path"`
	Identity string `help:"File with mode 0600 that holds the age identity for decrypting the backup." placeholder:"FILE" xor:"unlock"`
	Opens    string `name:"backup-passphrase-file" help:"File with mode 0600 whose first line is the backup's passphrase. Without this flag or --identity, you are prompted." placeholder:"FILE" xor:"unlock"`
	Number   uint64 `help:"A number that distinguishes this restore from earlier restores. Default: the last restore number in the backup, plus one. Required if you have already restored this backup or an older one." placeholder:"N"`
	Operator string `help:"Name of the operator. If no context exists yet, the command creates a credential with this name. Default: your user name." placeholder:"NAME"`
}

// Help returns the detailed text for --help.
func (restoreCommand) Help() string {
	return `Creates the data directory of a new coordinator from a backup. Start this coordinator, then let
other coordinators join it. Give it the address of one of the lost coordinators, because running
nodes still connect to those addresses. The lost coordinators are no longer members; keep them
switched off.

Example: choir cluster restore shop.backup --identity key.txt --config c1.yaml --root-key root.key`
}

// Run restores the backup into a new coordinator directory.
func (c *restoreCommand) Run(t *cli.Terminal, version cli.Version) error {
	conf, err := coordinatorfile.Read(c.Config)
	if err != nil {
		return err
	}
	file, size, unlock, err := backupfile.Open(t, c.File, "create a backup with choir cluster backup",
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
			"choir: warning: no coordinator in the backup had the address %s, so running nodes will not "+
				"find the new coordinator; redirect a lost coordinator's address to the new address\n",
			cfg.Address)
	}
	fmt.Fprintln(t.Err, "if any recalls or erasures were ordered after the backup was taken, order "+
		"them again; choir cluster nodes shows the recalls that nodes have on record")
	fmt.Fprintln(t.Err, "unused tokens and invitations are revoked; create new ones")
	return c.PrintResult(t, t.Err, map[string]any{"cluster": r.Cluster, "number": r.Number,
		"records": r.Records, "lost": r.Lost},
		"restored federation %s (restore %d, %d records); removed coordinators: %s\nstart the new "+
			"coordinator with: choir coordinator --config %s", r.Cluster, r.Number, r.Records,
		strings.Join(r.Lost, ", "), c.Config)
}

// updateContext adds the new coordinator's address to the operator's context, or creates the
// context if it does not exist.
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
		// Leave the context unchanged, because it is unreadable, belongs to another federation, or
		// already lists the address.
		return nil
	}
	return f.SaveAddresses(append(f.Addresses, cfg.Address))
}

// restoreHint adds a hint to an error from reading or restoring a cluster backup.
func restoreHint(err error) error {
	switch {
	case errors.Is(err, seal.ErrRecipient):
		return usererr.WithHint(err, "pass the correct identity or passphrase with --identity or "+
			"--backup-passphrase-file")
	case errors.Is(err, coordinator.ErrBadBackup), errors.Is(err, seal.ErrSealed):
		return usererr.WithHint(err, "use another copy of the backup, or an older backup")
	case errors.Is(err, state.ErrNewer):
		return usererr.WithHint(err,
			"install the version of choir that the lost coordinators ran, or a newer one")
	case errors.Is(err, coordinator.ErrUsed):
		return usererr.WithHint(err,
			"set dir in the configuration to another directory; if the existing files are left over from "+
				"an interrupted restore, you can delete them instead")
	case errors.Is(err, seal.ErrForeign):
		return usererr.WithHint(err,
			"use --root-key to pass the root key that was current when the backup was taken")
	}
	return backupfile.WithHint(err)
}
