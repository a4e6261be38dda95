package main

import (
	"context"
	"fmt"
	"io"
	"time"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/internal/format"
	"choir.example/node/store"
)

// dataExpire is `choir data expire`.
type dataExpire struct {
	nodeFlag
	cli.OutputFlag
	Yes bool `help:"Confirm keep and the clock, and destroy all expired rows now."`
}

// Help is the text of --help.
func (dataExpire) Help() string {
	return `With keep in its configuration, a running node destroys old rows by itself. After a jump of the
clock, or if most of a table would go, it only hides them and waits. This command shows these rows.
Check the times that it prints, and then add --yes. See docs/how-to/retention.md.

Example: choir data expire --yes`
}

// Run shows or destroys expired rows.
func (c *dataExpire) Run(ctx context.Context, t *cli.Terminal) error {
	var all []store.Expiry
	name, err := c.withForgetter(ctx, t, "looking for expired rows", func(h forgetter) (err error) {
		all, err = h.Expire(ctx, c.Yes)
		return err
	})
	if err != nil {
		return err
	}
	if c.JSON() {
		return cli.PrintJSON(t.Out, map[string]any{"node": name, "tables": all})
	}
	tab := cli.NewTable("TABLE", "EXPIRED BEFORE", "KEPT", "HIDDEN", "DESTROYED")
	for _, e := range all {
		tab.Add(e.Table, e.Before.Format(time.RFC3339), e.Rows, e.Hidden, e.Destroyed)
	}
	err = tab.Print(t.Out, "no table of node "+name+" expires; keep in its configuration sets that")
	printHidden(t.Out, all)
	return err
}

// printHidden says why expired rows are not destroyed, and what to do.
func printHidden(w io.Writer, all []store.Expiry) {
	for _, e := range all {
		if e.Why != "" {
			fmt.Fprintf(w, "table %s hides %s from before %s: %s\n", e.Table,
				format.Count(e.Hidden, "expired row"), e.Before.Format(time.RFC3339), e.Why)
		}
	}
}
