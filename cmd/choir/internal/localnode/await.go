package localnode

import (
	"context"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/upfolder"
	"choir.example/node"
)

// AwaitUp waits while choir up starts in the folder around the working directory, so that a script
// can ask for predictions right after it has put choir up into the background.
func (n Flag) AwaitUp(ctx context.Context, t *cli.Terminal) error {
	folder := upfolder.Nearest()
	if folder == "" || n.Context != "" || n.Config != "" && n.Node == "" {
		return nil
	}
	err := folder.Await(ctx, t.Err, func() bool {
		file, err := n.ReadConfig()
		if err == nil {
			_, err = node.Control(ctx, file.Dir)
		}
		return err == nil && folder.Started()
	})
	if file, _ := n.ReadConfig(); !folder.Started() && cli.Exists(file.Dir) {
		return nil // the folder's job is for the federation of this machine's node
	}
	return err
}
