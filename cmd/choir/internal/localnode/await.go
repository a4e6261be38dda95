package localnode

import (
	"context"
	"path/filepath"
	"slices"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/upfolder"
	"choir.example/node"
)

// UpFolder returns the choir up directory of the selected node, or "" if there is none. choir up
// need not have created the node or the context yet.
func (n Flag) UpFolder() upfolder.Folder {
	var dir, name string // the selected directory, and its name in a choir up directory
	switch {
	case n.Config != "" && n.Node == "":
		dir = filepath.Dir(n.Config)
		name = "nodes"
	case n.Context != "":
		dir = n.Context
		name = "context"
	default:
		return upfolder.Nearest()
	}
	folder := upfolder.Enclosing(dir)
	if abs, _ := filepath.Abs(dir); abs != folder.Path(name) {
		return ""
	}
	return folder
}

// AwaitUp waits for `choir up` to finish starting in the selected node's directory, if it has one.
// A script can thus start `choir up` in the background and request predictions immediately.
func (n Flag) AwaitUp(ctx context.Context, t *cli.Terminal) error {
	folder := n.UpFolder()
	if folder == "" {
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
