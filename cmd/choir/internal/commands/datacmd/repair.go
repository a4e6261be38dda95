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
	"choir.example/node"
	"choir.example/node/store"
)

// repairCommand implements `choir data repair`.
type repairCommand struct {
	localnode.Flag
	cli.OutputFlag
	Table  string `help:"Repair only this table. Default: all." placeholder:"NAME"`
	DryRun bool   `help:"Show what would be dropped without changing anything."`
	Yes    bool   `help:"Drop damaged rows without asking for confirmation."`
}

// Help returns the detailed text for --help.
func (repairCommand) Help() string {
	return `Reads the whole store, drops damaged blocks of rows, and rewrites any other damaged parts. A block
holds up to 1,024 rows. To recover lost rows, import their file again. You can run the command while
the node is running, and interrupt it at any time.

Example: choir data repair --dry-run`
}

// ChooseNode defaults to the first shop only for a dry run.
func (c *repairCommand) ChooseNode(t *cli.Terminal) error {
	if !c.DryRun {
		return c.Flag.ChooseNode(t)
	}
	return c.ChooseFirst(t)
}

// Run repairs the store. It asks for confirmation before dropping rows.
func (c *repairCommand) Run(ctx context.Context, t *cli.Terminal) (err error) {
	h, done, err := c.AllowMoved().OpenData(ctx, t)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, done()) }()
	c.Table = localnode.ResolveTable(ctx, h, c.Table)
	h = h.Table(c.Table)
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
	// The `Blocked` field describes damage outside the tables. It is the same in every table's
	// result, so checking the first result is enough.
	if len(all) > 0 && all[0].Blocked != "" {
		err = errors.Join(err, fmt.Errorf("a repair cannot fix this damage: %s", all[0].Blocked))
	}
	return err
}

// confirmLoss shows the data that a repair would drop and asks for confirmation. It does not ask if
// nothing would be lost.
func confirmLoss(ctx context.Context, t *cli.Terminal, h *node.Controller) error {
	all, err := h.Repair(ctx, true)
	if err != nil {
		return err
	}
	for _, r := range all {
		if len(r.Lost)+len(r.Warnings) > 0 {
			printRepairs(t.Err, all, true)
			return cli.Confirm(t, false, "drop the damaged data?")
		}
	}
	return nil
}

func printRepairs(w io.Writer, all []store.Repair, dryRun bool) {
	dropped, repaired := "dropped", "repaired"
	if dryRun {
		dropped, repaired = "would drop", "would repair"
	}
	if len(all) == 0 {
		fmt.Fprintln(w, "no imports")
	}
	for _, r := range all {
		if r.Sound() {
			fmt.Fprintf(w, "table %s is intact: %s\n", r.Table, format.Count(r.Rows, "row"))
		}
		if r.Sound() || r.Failed != "" {
			continue
		}
		if len(r.Repaired) > 0 {
			fmt.Fprintf(w, "table %s: %s %s\n", r.Table, repaired, strings.Join(r.Repaired, ", "))
		}
		for _, l := range r.Lost {
			fmt.Fprintf(w, "table %s: %s %s\n", r.Table, dropped, describeLoss(l))
		}
		fmt.Fprintf(w, "table %s keeps %s\n", r.Table, format.Count(r.Rows, "row"))
		if len(r.Lost) > 0 && !dryRun {
			fmt.Fprintln(w, "to recover the lost rows, import their file again if you still have it")
		}
		for _, warning := range r.Warnings {
			fmt.Fprintf(w, "warning: table %s: %s\n", r.Table, warning)
		}
	}
}

func describeLoss(l store.Loss) string {
	return fmt.Sprintf("%s of import %s (%s)", format.Count(l.Rows, "row"), l.Import, l.File)
}
