package auditcmd

import (
	"cmp"
	"context"
	"slices"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/internal/present/oversight"
)

// logCommand implements `choir audit log`.
type logCommand struct {
	logSource
	cli.OutputFlag
	From string `help:"First day to include, in UTC, such as 2026-01-01. Default: the start of the log." placeholder:"DAY"`
	To   string `help:"Last day to include, in UTC. Default: the end of the log." placeholder:"DAY"`
}

// Help returns the detailed text for --help.
func (logCommand) Help() string {
	return `Verifies the audit log and lists each user action, with the user and the time in UTC. Actions
recorded before protocol version 3 have no timestamp and often no user. For such an action, the
list shows the most recent date found in earlier records.

Example: choir audit log --from 2026-01-01 --to 2026-03-31`
}

// Run lists the user actions in the audit log.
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
	tab := cli.NewTable("RECORD", "TIME", "PERSON", "ACTION")
	for _, a := range acts {
		tab.Add(a.Record, cmp.Or(a.Time, a.Day), a.By, a.Text)
	}
	return tab.Print(t.Out, "no actions")
}
