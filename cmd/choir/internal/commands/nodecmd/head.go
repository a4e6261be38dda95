package nodecmd

import (
	"errors"
	"fmt"
	"os"
	"time"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/localnode"
	"choir.example/internal/usererr"
	"choir.example/node"
)

// headCommand is `choir node head`.
type headCommand struct {
	localnode.Flag
	cli.OutputFlag
	File  string `arg:"" help:"The file to write." type:"path"`
	Force bool   `help:"Overwrite an existing file."`
}

// Help returns the detailed text for --help.
func (headCommand) Help() string {
	return `Writes the newest log head that this node has verified, with the coordinators' signatures.
A log head is the size and digest of the audit log; choir audit verify --since checks that a later
audit bundle extends it. The file also contains both heads of any fork, and the heads from before
any restore. It contains no secrets and no rows. The command works whether or not the node is
running.

Example: choir node head n1.head --config n1.yaml`
}

// ChooseNode defaults to the first shop.
func (c *headCommand) ChooseNode(t *cli.Terminal) error { return c.ChooseFirst(t) }

// Run writes the node's log heads to a file.
func (c *headCommand) Run(t *cli.Terminal) error {
	file, err := c.ReadConfig()
	if err != nil {
		return err
	}
	kept, err := node.ReadHeads(file.Dir)
	if errors.Is(err, os.ErrNotExist) {
		return usererr.WithHint(fmt.Errorf("the node in %s has not received a log head yet", file.Dir),
			"start the node and wait until it connects to a coordinator; then run this command again with "+
				"--config set to the node's configuration file")
	}
	if err != nil {
		return err
	}
	if err := cli.WriteNew(c.File, kept.Encode(), c.Force); err != nil {
		return err
	}
	records, seen := kept.Newest.Head.Size, time.UnixMilli(kept.Newest.TimeMS).UTC()
	if c.JSON() {
		return cli.PrintJSON(t.Out, map[string]any{"file": c.File, "records": records, "seen": seen,
			"fork": len(kept.Fork) > 0, "before_restores": len(kept.Lost)})
	}
	fork := ""
	if len(kept.Fork) > 0 {
		fork = ", and both heads of a fork"
	}
	_, err = fmt.Fprintf(t.Out, "%s: log head of %d records, seen %s%s; check it with choir audit "+
		"verify BUNDLE --root %s --since %s\n", c.File, records, seen.Format(time.RFC3339), fork,
		kept.Root, c.File)
	return err
}
