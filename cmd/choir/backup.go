package main

import (
	"bytes"
	"context"
	"crypto/rand"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/client"
	"choir.example/cmd/choir/internal/clock"
	"choir.example/cmd/choir/internal/daemon"
	"choir.example/cmd/choir/internal/rowsfile"
	"choir.example/coordinator"
	"choir.example/coordinator/state"
	"choir.example/internal/format"
	"choir.example/internal/platform/osfile"
	"choir.example/node"
	"choir.example/privacy/seal"
)

// backupFlags say where a backup is written and what opens it.
type backupFlags struct {
	File       string   `arg:"" help:"The backup to write." type:"path"`
	Recipient  []string `help:"An age recipient, age1…, who can open the backup. Repeat it for several." placeholder:"AGE1" xor:"lock"`
	Passphrase string   `name:"passphrase-file" help:"File of mode 0600 with the backup's passphrase in its first line; - is standard input. Without this flag and --recipient you are asked." placeholder:"FILE" xor:"lock"`
	Force      bool     `help:"Overwrite an existing file."`
}

// lock returns what opens the backup. It is an error if the file exists.
func (c *backupFlags) lock(t *cli.Terminal) (lock seal.Lock, err error) {
	if err := cli.CheckNew(c.File, c.Force); err != nil {
		return lock, err
	}
	lock = seal.Lock{Recipients: c.Recipient, Work: t.Work}
	if len(c.Recipient) == 0 {
		lock.Passphrase, err = cli.BackupPassphrase(t, c.Passphrase, true)
	}
	return lock, err
}

// write writes the backup under another name until it is whole and reads back the same.
func (c *backupFlags) write(t *cli.Terminal, o cli.OutputFlag, backup func(io.Writer) error) error {
	f, err := osfile.CreateTemp(filepath.Dir(c.File), ".backup-")
	if err != nil {
		return cli.WithHint(fmt.Errorf("write backup: %w", err),
			"choose a file in a directory that you may write to")
	}
	defer os.Remove(f.Name()) // nothing to remove once it is renamed
	shown := cli.NewMeter(t.Err, "writing "+filepath.Base(c.File))
	sum := sha256.New()
	out := &countedWriter{w: io.MultiWriter(f, sum), shown: shown}
	err = backup(out)
	shown.Finish()
	if err == nil {
		err = f.Sync()
	}
	if err == nil {
		err = readBack(f, sum.Sum(nil))
	}
	if err := errors.Join(err, f.Close()); err != nil {
		return backupHint(err)
	}
	if err := osfile.Rename(f.Name(), c.File); err != nil {
		return fmt.Errorf("write backup: %w", err)
	}
	return o.Tell(t, t.Out, map[string]any{"file": c.File, "bytes": out.n}, "%s: %s", c.File,
		format.Bytes(out.n))
}

// readBack checks that a file has the SHA-256 of what was written to it.
func readBack(f io.ReaderAt, want []byte) error {
	sum := sha256.New()
	if _, err := io.Copy(sum, io.NewSectionReader(f, 0, math.MaxInt64)); err != nil {
		return fmt.Errorf("read the backup back: %w", err)
	}
	if !bytes.Equal(sum.Sum(nil), want) {
		return cli.WithHint(errors.New("the file differs from the backup that was written to it"),
			"write it to another disk")
	}
	return nil
}

// countedWriter tells a meter how much was written.
type countedWriter struct {
	w     io.Writer
	shown *cli.Meter
	n     uint64
}

func (c *countedWriter) Write(b []byte) (int, error) {
	n, err := c.w.Write(b)
	c.n += uint64(n)
	c.shown.Bytes(c.n, 0)
	return n, err
}

// readUnlock reads what opens a backup: an identity file, or a passphrase.
func readUnlock(t *cli.Terminal, identity, passphraseFile string) (unlock seal.Unlock, err error) {
	if identity == "" {
		unlock.Passphrase, err = cli.BackupPassphrase(t, passphraseFile, false)
		return unlock, err
	}
	b, err := cli.ReadSecret("identity file", identity)
	unlock.Identities = string(b)
	return unlock, err
}

// openBackup opens a backup, and reads what opens it. hint says where backups come from.
func openBackup(
	t *cli.Terminal, path, hint, identity, passphraseFile string,
) (file *os.File, size int64, unlock seal.Unlock, err error) {
	if file, size, err = rowsfile.Open(path); err != nil {
		return nil, 0, unlock, err
	}
	if err = checkBackup(path, file, hint); err == nil {
		unlock, err = readUnlock(t, identity, passphraseFile)
	}
	if err != nil {
		return nil, 0, unlock, errors.Join(err, file.Close())
	}
	return file, size, unlock, nil
}

// checkBackup checks the beginning of a backup before the command asks for a passphrase.
func checkBackup(path string, file *os.File, hint string) error {
	const begin = "age-encryption.org/v1\n"
	b := make([]byte, len(begin))
	if n, err := file.ReadAt(b, 0); err != nil && !errors.Is(err, io.EOF) {
		return fmt.Errorf("read backup: %w", err)
	} else if string(b[:n]) != begin {
		return cli.WithHint(fmt.Errorf("%s is not a backup: it is not encrypted with age", path), hint)
	}
	return nil
}

// backupHint adds a hint to an error about a backup.
func backupHint(err error) error {
	for _, known := range []struct {
		err  error
		hint string
	}{
		{node.ErrHoldsRows,
			"delete the imports first, or restore into the directory of a new node; choir data list shows the imports"},
		{seal.ErrRecipient, "name the right one with --identity or --passphrase-file"},
		{node.ErrDamagedBackup,
			"use another copy of the backup, or write a new one with choir data backup on the node that has the rows"},
		{node.ErrNoBackup, "choir data backup writes one"},
		{node.ErrNoSchema, "there is nothing to back up; choir data import adds rows"},
		{seal.ErrBadRecipient,
			"a recipient starts with age1; age-keygen makes a recipient and its identity"},
		{seal.ErrBadIdentity,
			"an identity file has a line that starts with AGE-SECRET-KEY-1; age-keygen makes one"},
	} {
		if errors.Is(err, known.err) {
			return cli.WithHint(err, known.hint)
		}
	}
	return err
}

// dataBackup is `choir data backup`.
type dataBackup struct {
	nodeFlag
	cli.OutputFlag
	backupFlags
	Table string `help:"Back up only this table. Default: all." placeholder:"NAME"`

	Successor string `help:"Make it the final backup: retire this node from private jobs for ever, and pass its ledger to the node of this name." placeholder:"NAME"`
	Yes       bool   `help:"With --successor: do not ask for confirmation."`
}

// Help is the text of --help.
func (dataBackup) Help() string {
	return `The backup holds all tables, with schema, rows and feedback, and the privacy ledger, encrypted with
age. It does not hold the node's key and certificate. The command works while the node runs.

To move a node that takes part in private jobs, name the new node with --successor. See choir node
retire --help.

Example: choir data backup --recipient age1qz… n1.backup`
}

// Run writes a backup.
func (c *dataBackup) Run(ctx context.Context, t *cli.Terminal) (err error) {
	lock, err := c.lock(t)
	if err != nil {
		return err
	}
	h, done, err := c.open(ctx, t)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, done()) }()
	b, err := h.budget()
	switch {
	case c.Successor != "" && err == nil:
		_, err = retire(ctx, t, b, c.Successor, c.Yes)
	case c.Successor == "" && err != nil: // the rows are worth saving all the same
		fmt.Fprintf(t.Err, "choir: warning: the backup lacks the privacy ledger: %v\n", err)
		err = nil
	}
	if err != nil {
		return err
	}
	return c.write(t, c.OutputFlag,
		func(w io.Writer) error { return h.table(c.Table).Backup(ctx, w, lock) })
}

// dataRestore is `choir data restore`.
type dataRestore struct {
	nodeFlag
	cli.OutputFlag
	unlockFlags
	claimFlags
	Table string `help:"Restore only this table. Default: all that the backup has." placeholder:"NAME"`
}

// unlockFlags say which backup is read and what opens it.
type unlockFlags struct {
	File       string `arg:"" help:"The backup." type:"path"`
	Identity   string `help:"File of mode 0600 with the age identity that opens the backup." placeholder:"FILE" xor:"unlock"`
	Passphrase string `name:"passphrase-file" help:"File of mode 0600 with the backup's passphrase in its first line; - is standard input. Without this flag and --identity you are asked." placeholder:"FILE" xor:"unlock"`
}

// Help is the text of --help.
func (dataRestore) Help() string {
	return `Restores the tables of a backup. They must have no rows here; other tables stay as they are. If the
backup is damaged or made for somebody else, it restores nothing.

A restore gives no privacy budget back. On another node the rows count as spent in private jobs,
unless the backup is final, or a flag says what the old node has spent. See choir node succeed --help.

Example: choir data restore --identity key.txt n1.backup`
}

// Run reads a backup.
func (c *dataRestore) Run(ctx context.Context, t *cli.Terminal) (err error) {
	claim, err := c.claim()
	if err != nil {
		return err
	}
	file, size, unlock, err := openBackup(t, c.File, "choir data backup writes one", c.Identity,
		c.Passphrase)
	if err != nil {
		return err
	}
	defer file.Close()
	h, done, err := c.open(ctx, t)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, done()) }()
	b, err := h.budget()
	if err != nil {
		return err
	}
	shown := cli.NewMeter(t.Err, "restoring "+filepath.Base(c.File))
	_, err = h.table(c.Table).Restore(ctx, watchFile(file, size, shown),
		unlock, size)
	shown.Finish()
	if err != nil {
		return backupHint(err)
	}
	spent, err := b.Succeed(ctx, claim)
	if err != nil && c.given() {
		return cli.WithHint(err,
			"the rows are restored, and count as spent; go on with choir node succeed")
	} else if err != nil { // a running node of an earlier version
		fmt.Fprintf(t.Err, "choir: warning: the privacy ledger may not be restored: %v\n", err)
	}
	return c.print(ctx, t, h, spent)
}

func (c *dataRestore) print(
	ctx context.Context, t *cli.Terminal, h nodeData, spent *node.Spent,
) error {
	if !c.JSON() || spent == nil {
		defer printBudget(t.Err, spent)
		return printData(ctx, t, c.OutputFlag, h, c.Table)
	}
	tables, imports, err := listData(ctx, h, c.Table)
	if err != nil {
		return err
	}
	return cli.PrintJSON(t.Out, map[string]any{"imports": imports, "tables": tables, "spent": spent})
}

// clusterRestore is `choir cluster restore`.
type clusterRestore struct {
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
func (clusterRestore) Help() string {
	return `Makes the directory of a new coordinator from the backup. Start this coordinator, then let others
join it. Give it the address of a lost coordinator, because running nodes look for it there. The
lost coordinators are no longer members; keep them switched off.

Example: choir cluster restore shop.backup --identity key.txt --config c1.yaml --root-key root.key`
}

// Run makes the directory.
func (c *clusterRestore) Run(t *cli.Terminal, version cli.Version) error {
	conf, err := readCoordinator(c.Config)
	if err != nil {
		return err
	}
	file, size, unlock, err := openBackup(t, c.File, "choir cluster backup writes one", c.Identity,
		c.Opens)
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
	shown := cli.NewMeter(t.Err, "restoring "+filepath.Base(c.File))
	plain, err := seal.OpenStream(watchFile(file, size, shown), unlock)
	if err != nil {
		return restoreHint(err)
	}
	cfg := conf.config()
	deps := coordinator.Deps{Log: log, Now: clock.Now, Rand: rand.Reader,
		Keys:    daemon.NewKeyring(t, conf.UnsealKeys).Open,
		Version: string(version)}
	r, err := coordinator.Restore(cfg, deps, root, plain, c.Number)
	shown.Finish()
	if err != nil {
		return restoreHint(daemon.StartError(daemon.InFile(c.Config, conf, err)))
	}
	cfg.Cluster = r.Cluster
	if err := c.context(cfg, root); err != nil {
		return err
	}
	if !r.Known {
		fmt.Fprintf(t.Err,
			"choir: warning: no coordinator of the backup had the address %s; point the address of a lost coordinator there, or running nodes will not find it\n", cfg.Address)
	}
	fmt.Fprintln(t.Err, "repeat each recall and erasure that was ordered after the backup; "+
		"choir cluster nodes names the recalls that nodes remember")
	return c.Tell(t, t.Err, map[string]any{"cluster": r.Cluster, "number": r.Number,
		"records": r.Records, "lost": r.Lost},
		"federation %s is restored (restore %d, %d records); no longer members: %s\nstart it: choir coordinator --config %s", r.Cluster, r.Number, r.Records, strings.Join(r.Lost, ", "), c.Config)
}

// context adds the new coordinator's address to the operator's context, or makes the context if
// there is none.
func (c *clusterRestore) context(cfg coordinator.Config, root *seal.Root) error {
	dir, err := c.ContextFlag.Dir()
	if err != nil {
		return err
	}
	if _, err := os.Lstat(filepath.Join(dir, "context.yaml")); errors.Is(err, os.ErrNotExist) {
		return createContext(dir, c.Operator, cfg.Cluster, cfg.Address, root, clock.Now())
	}
	f, err := client.Open(dir)
	if err != nil || f.Cluster != cfg.Cluster || slices.Contains(f.Addresses, cfg.Address) {
		return nil // it belongs to another federation, or has the address already
	}
	return f.KeepAddresses(append(f.Addresses, cfg.Address))
}

// restoreHint adds a hint to an error about a cluster's backup.
func restoreHint(err error) error {
	switch {
	case errors.Is(err, seal.ErrRecipient):
		return cli.WithHint(err, "name the right one with --identity or --backup-passphrase-file")
	case errors.Is(err, coordinator.ErrBadBackup), errors.Is(err, seal.ErrSealed):
		return cli.WithHint(err, "use another copy of the backup, or an older backup")
	case errors.Is(err, state.ErrNewer):
		return cli.WithHint(err,
			"install the version of choir that the lost coordinators ran, or a newer one")
	case errors.Is(err, coordinator.ErrUsed):
		return cli.WithHint(err,
			"name another dir in the configuration; if an interrupted restore left this one, empty it")
	case errors.Is(err, seal.ErrForeign):
		return cli.WithHint(err,
			"name the root key that was in use at the time of the backup with --root-key")
	}
	return backupHint(err)
}
