package auditcmd

import (
	"context"
	"fmt"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/client"
)

// exportCommand implements `choir audit export`.
type exportCommand struct {
	client.ContextFlag
	cli.OutputFlag
	File  string `arg:"" help:"The audit bundle file to write." type:"path"`
	Force bool   `help:"Overwrite an existing file."`
}

// Help returns the detailed text for --help.
func (exportCommand) Help() string {
	return `Exports the audit log, signed by a majority of the coordinators, as a bundle that choir audit verify
can check offline.

Example: choir audit export run.bundle`
}

// Run exports the log.
func (c *exportCommand) Run(ctx context.Context, t *cli.Terminal) error {
	log, err := client.FetchAuditLog(ctx, t, c.ContextFlag)
	if err != nil {
		return err
	}
	if err := cli.WriteNew(c.File, log.Bundle, c.Force); err != nil {
		return err
	}
	if c.JSON() {
		return cli.PrintJSON(t.Out, map[string]any{"file": c.File, "records": len(log.Records),
			"bytes": len(log.Bundle), "root": log.Root})
	}
	_, err = fmt.Fprintf(t.Out,
		"%s: %d records, %d bytes; verify it with choir audit verify %s --root %s\n", c.File,
		len(log.Records),
		len(log.Bundle), c.File, log.Root)
	return err
}
