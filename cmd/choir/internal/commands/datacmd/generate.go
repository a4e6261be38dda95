package datacmd

import (
	"cmp"
	"fmt"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/model/data"
)

// generateCommand is `choir data generate`.
type generateCommand struct {
	cli.OutputFlag
	What     string `arg:"" help:"What to generate: ${enum}." enum:"shop"`
	Seed     uint64 `help:"Random seed: the same flags give the same data. Use several seeds for several nodes." default:"1"`
	Users    int    `help:"How many users." default:"500"`
	Items    int    `help:"How many items." default:"200"`
	Sessions int    `help:"How many sessions, which are the rows to learn from." default:"4000"`
	To       string `help:"Directory for the files; it must not have them yet. Default: shop." placeholder:"DIR" type:"path" aliases:"out"`
}

// Help is the text of --help.
func (generateCommand) Help() string {
	return `Generates data that models can learn from, to try things out: sessions.csv, purchases.csv,
users.csv, items.csv, and shop.yaml, the schema of the sessions. The type Shop in package
model/data documents the formula.

Example: choir data generate shop --seed 7 --to shop7`
}

// Run writes the files.
func (c *generateCommand) Run(t *cli.Terminal) error {
	shop, err := data.GenerateShop(c.Seed, c.Users, c.Items, c.Sessions)
	if err != nil {
		return cli.Usage(err.Error(), "")
	}
	dir := cmp.Or(c.To, c.What)
	m := cli.NewMeter(t.Err, "generate "+c.What)
	paths, err := shop.Write(dir, func(done, all int64) { m.Count(done, all, "sessions") })
	m.Finish()
	if err != nil {
		return cli.WithHint(err, "name another directory with --to")
	}
	if c.JSON() {
		return cli.PrintJSON(t.Out, map[string]any{"files": paths})
	}
	for _, p := range paths {
		if _, err := fmt.Fprintln(t.Out, p); err != nil {
			return err
		}
	}
	return nil
}
