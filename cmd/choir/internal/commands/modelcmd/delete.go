package modelcmd

import (
	"context"
	"fmt"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/client"
	choirv1 "choir.example/proto/choir/v1"
)

// deleteCommand is `choir model delete`.
type deleteCommand struct {
	client.ContextFlag
	cli.OutputFlag
	Name    string `arg:"" help:"The model's name." identifier:""`
	Version uint64 `help:"Version of the release to delete." required:"" placeholder:"N"`
	Yes     bool   `help:"Do not ask for confirmation."`
}

// Help returns the detailed text for --help.
func (deleteCommand) Help() string {
	return `Deletes the files of a release on all coordinators. The release's record and version
number are kept. Nodes that already have the files keep serving them; to remove a release from
nodes, run choir model recall.

Example: choir model delete purchase --version 3 --yes`
}

// Run deletes the release.
func (c *deleteCommand) Run(ctx context.Context, t *cli.Terminal) error {
	f, err := c.Open(t)
	if err != nil {
		return err
	}
	if r, err := f.Operators().GetRelease(ctx, &choirv1.ReleaseRequest{Model: c.Name,
		Version: c.Version, Fleet: true}); err != nil {
		return client.Explain(err)
	} else if r.Version == c.Version {
		warnStillServed(t.Err, r)
	}
	if err := cli.Confirm(t, c.Yes,
		fmt.Sprintf("delete the files of %s, release %d?", c.Name, c.Version)); err != nil {
		return err
	}
	if _, err := f.Upkeep().DeleteRelease(ctx,
		&choirv1.DeleteReleaseRequest{Model: c.Name, Version: c.Version}); err != nil {
		return client.Explain(err)
	}
	return c.PrintResult(t, t.Err, map[string]any{"model": c.Name, "version": c.Version,
		"deleted": true},
		"deleted the files of %s, release %d", c.Name, c.Version)
}
