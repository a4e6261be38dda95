package datacmd

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/internal/data/samples"
	"choir.example/internal/usererr"
)

// generateCommand implements `choir data generate`.
type generateCommand struct {
	cli.OutputFlag
	What     string `arg:"" help:"What to generate: ${enum}." enum:"orders,shop"`
	Seed     uint64 `help:"Random seed. The same flags always produce the same data. Use a different seed for each node." default:"1"`
	Users    int    `help:"For shop: the number of users." default:"500"`
	Items    int    `help:"For shop: the number of items." default:"200"`
	Sessions int    `help:"For shop: the number of sessions, which are the training rows." default:"4000"`
	To       string `help:"Output directory; it must not already contain the files. Default: orders or shop." placeholder:"DIR" type:"path" aliases:"out"`
}

// Help returns the detailed text for --help.
func (generateCommand) Help() string {
	return `"orders" generates the order exports of a retail chain: north.csv, south.csv and west.csv with 5,000
orders each, open-orders.csv for batch prediction, and the next day's exports in day2.

"shop" generates one web shop: sessions.csv, purchases.csv, users.csv, items.csv, and shop.yaml, the
schema of the sessions. The type Shop in package model/data documents how the data is generated.

Example: choir data generate shop --seed 7 --to shop7`
}

// Run writes the files.
func (c *generateCommand) Run(t *cli.Terminal) error {
	write := c.writeShop
	if c.What == "orders" {
		write = c.writeOrders
	}
	paths, err := write(t, cmp.Or(c.To, c.What))
	if err != nil {
		return err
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

const otherDirectoryHint = "choose another directory with --to"

func (c *generateCommand) writeShop(t *cli.Terminal, dir string) ([]string, error) {
	shop, err := samples.GenerateShop(c.Seed, c.Users, c.Items, c.Sessions)
	if err != nil {
		return nil, usererr.Usage(err.Error(), "")
	}
	m := cli.NewMeter(t.Err, "generate "+c.What)
	paths, err := shop.Write(dir, func(done, all int64) { m.Count(done, all, "sessions") })
	m.Finish()
	if err != nil {
		return nil, usererr.WithHint(err, otherDirectoryHint)
	}
	return paths, nil
}

func (c *generateCommand) writeOrders(_ *cli.Terminal, dir string) (paths []string, _ error) {
	files := samples.GenerateOrders(c.Seed)
	for _, f := range files {
		path := filepath.Join(dir, f.Path)
		if _, err := os.Lstat(path); err == nil {
			return nil, usererr.WithHint(fmt.Errorf("%s already exists", path), otherDirectoryHint)
		}
		paths = append(paths, path)
	}
	for i, path := range paths {
		if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
			return nil, usererr.WithHint(err, otherDirectoryHint)
		}
		if err := cli.WriteNew(path, files[i].Text, false); err != nil {
			return nil, err
		}
	}
	return paths, nil
}
