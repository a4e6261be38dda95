package auditcmd

import (
	"cmp"
	"context"
	"slices"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/internal/present/oversight"
)

// logCommand is `choir audit log`.
type logCommand struct {
	logSource
	cli.OutputFlag
	From string `help:"First day in UTC, such as 2026-01-01. Default: the founding." placeholder:"DAY"`
	To   string `help:"Last day in UTC. Default: the end of the log." placeholder:"DAY"`
}

// Help is the text of --help.
func (logCommand) Help() string {
	return `Verifies the audit log and lists what people did, with the person and the time in UTC. Acts from
before protocol 3 have only the log's last date before them, and often no person.

Example: choir audit log --from 2026-01-01 --to 2026-03-31`
}

// Run lists acts.
func (c *logCommand) Run(ctx context.Context, t *cli.Terminal) error {
	if err := checkDays(c.From, c.To); err != nil {
		return err
	}
	log, err := c.load(ctx, t)
	if err != nil {
		return err
	}
	acts := slices.DeleteFunc(oversight.Acts(log.Records),
		func(a oversight.Act) bool { return !a.Within(c.From, c.To) })
	if c.JSON() {
		return cli.PrintJSON(t.Out, map[string]any{"records": len(log.Records), "acts": acts})
	}
	tab := cli.NewTable("RECORD", "TIME", "PERSON", "ACT")
	for _, a := range acts {
		tab.Add(a.Record, cmp.Or(a.Time, a.Day), a.By, a.Text)
	}
	return tab.Print(t.Out, "no acts")
}
