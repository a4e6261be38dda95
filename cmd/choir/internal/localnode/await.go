package localnode

import (
	"context"
	"slices"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/upfolder"
	"choir.example/node"
)

// AwaitUp waits for `choir up` to finish starting. It does so only when run inside a directory that
// `choir up` uses. A script can thus start `choir up` in the background and request predictions
// immediately.
func (n Flag) AwaitUp(ctx context.Context, t *cli.Terminal) error {
	folder := upfolder.Nearest()
	if folder == "" || n.Context != "" || n.Config != "" && n.Node == "" {
		return nil
	}
	err := folder.Await(ctx, t.Err, func() bool {
		// ServingShops also resolves an alias in n.Node, so it must come first.
		runs := func(shop LocalShop) bool { return shop.isRunning(ctx) }
		return folder.Started() && (slices.ContainsFunc(n.ServingShops(), runs) || n.isRunning(ctx))
	})
	if file, _ := n.ReadConfig(); !folder.Started() && cli.Exists(file.Dir) {
		// `choir up` has never run in this directory, but a separately configured node exists. The
		// command can use that node, so ignore the error.
		return nil
	}
	return err
}

func (n Flag) isRunning(ctx context.Context) bool {
	file, err := n.ReadConfig()
	if err == nil {
		_, err = node.Control(ctx, file.Dir)
	}
	return err == nil
}
