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

// Help is the text of --help.
func (headCommand) Help() string {
	return `Writes the newest head of the audit log that this node has verified, with the coordinators'
signatures. choir audit verify --since checks that a later bundle extends it. The file also has
both heads of a fork, and those from before restores. It holds no secret and no row. The node may
run or be stopped.

Example: choir node head n1.head --config n1.yaml`
}

// Run writes the node's heads.
func (c *headCommand) Run(t *cli.Terminal) error {
	file, err := c.ReadConfig()
	if err != nil {
		return err
	}
	kept, err := node.ReadHeads(file.Dir)
	if errors.Is(err, os.ErrNotExist) {
		return usererr.WithHint(fmt.Errorf("the node in %s has seen no head yet", file.Dir),
			"let it run until it reaches a coordinator; give its configuration with --config")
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
	_, err = fmt.Fprintf(t.Out, "%s: head of %d records, seen %s%s; compare it with choir audit "+
		"verify BUNDLE --root %s --since %s\n", c.File, records, seen.Format(time.RFC3339), fork,
		kept.Root, c.File)
	return err
}
