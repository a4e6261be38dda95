package datacmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/localnode"
	"choir.example/internal/present/format"
	"choir.example/node/store"
)

// repairCommand is `choir data repair`.
type repairCommand struct {
	localnode.Flag
	cli.OutputFlag
	Table  string `help:"Repair only this table. Default: all." placeholder:"NAME" identifier:""`
	DryRun bool   `help:"Show what would be dropped, and change nothing."`
	Yes    bool   `help:"Drop damaged rows without asking."`
}

// Help is the text of --help.
func (repairCommand) Help() string {
	return `Reads the whole store, drops the damaged blocks of rows, and writes other damaged parts
anew. A block has up to 1,024 rows. Importing their file again brings back the lost rows. The
command works while the node runs, and can be interrupted at any time.

Example: choir data repair --dry-run`
}

// Run repairs the store. It asks before it drops rows.
func (c *repairCommand) Run(ctx context.Context, t *cli.Terminal) (err error) {
	h, done, err := c.OpenData(ctx, t)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, done()) }()
	h = h.WithTable(c.Table)
	if !c.Yes && !c.DryRun {
		if err := confirmLoss(ctx, t, h); err != nil {
			return err
		}
	}
	all, err := h.Repair(ctx, c.DryRun)
	if err != nil {
		return err
	}
	if c.JSON() {
		err = cli.PrintJSON(t.Out, map[string]any{"dry_run": c.DryRun, "tables": all})
	} else {
		printRepairs(t.Out, all, c.DryRun)
	}
	for _, r := range all {
		if r.Failed != "" {
			err = errors.Join(err, fmt.Errorf("repair table %s: %s", r.Table, r.Failed))
		}
	}
	if len(all) > 0 && all[0].Blocked != "" { // it is the same for all tables
		err = errors.Join(err, fmt.Errorf("a repair cannot mend this: %s", all[0].Blocked))
	}
	return err
}

// confirmLoss shows what a repair would lose, and asks. It does not ask if that is nothing.
func confirmLoss(ctx context.Context, t *cli.Terminal, h localnode.Data) error {
	all, err := h.Repair(ctx, true)
	if err != nil {
		return err
	}
	for _, r := range all {
		if len(r.Lost)+len(r.Warnings) > 0 {
			printRepairs(t.Err, all, true)
			return cli.Confirm(t, false, "drop what is damaged?")
		}
	}
	return nil
}

func printRepairs(w io.Writer, all []store.Repair, dryRun bool) {
	dropped, repaired := "dropped", "mended"
	if dryRun {
		dropped, repaired = "would drop", "would mend"
	}
	if len(all) == 0 {
		fmt.Fprintln(w, "nothing is imported")
	}
	for _, r := range all {
		if r.Sound() {
			fmt.Fprintf(w, "table %s is sound: %s\n", r.Table, format.Count(r.Rows, "row"))
		}
		if r.Sound() || r.Failed != "" {
			continue
		}
		if len(r.Mended) > 0 {
			fmt.Fprintf(w, "table %s: %s %s\n", r.Table, repaired, strings.Join(r.Mended, ", "))
		}
		for _, l := range r.Lost {
			fmt.Fprintf(w, "table %s: %s %s\n", r.Table, dropped, describeLoss(l))
		}
		fmt.Fprintf(w, "table %s keeps %s\n", r.Table, format.Count(r.Rows, "row"))
		if len(r.Lost) > 0 && !dryRun {
			fmt.Fprintln(w, "if a file has the lost rows, import it again")
		}
		for _, warning := range r.Warnings {
			fmt.Fprintf(w, "warning: table %s: %s\n", r.Table, warning)
		}
	}
}

func describeLoss(l store.Loss) string {
	return fmt.Sprintf("%s of import %s (%s)", format.Count(l.Rows, "row"), l.Import, l.File)
}
