package nodecmd

import (
	"context"
	"fmt"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/localnode"
)

// fingerprintCommand is `choir node fingerprint`.
type fingerprintCommand struct {
	localnode.Flag
	cli.OutputFlag
}

// Help returns the detailed text for --help.
func (fingerprintCommand) Help() string {
	return `Prints the SHA-256 digest of the node's public key, followed by the node's name. Send this
line to the owners of the other nodes over a channel that the coordinators do not control. They add
it to the file set in policy.peers. Renewing the certificate does not change the key. The command
works whether or not the node is running.

Example: choir node fingerprint --config n1.yaml`
}

// ChooseNode defaults to the first shop.
func (c *fingerprintCommand) ChooseNode(t *cli.Terminal) error { return c.ChooseFirst(t) }

// Run prints the node's fingerprint.
func (c *fingerprintCommand) Run(ctx context.Context, t *cli.Terminal) error {
	file, err := c.ReadConfig()
	if err != nil {
		return err
	}
	s, err := localnode.Status(ctx, t, file)
	switch {
	case err != nil:
		return err
	case c.JSON():
		return cli.PrintJSON(t.Out, map[string]string{"name": s.Name, "fingerprint": s.Fingerprint})
	}
	_, err = fmt.Fprintln(t.Out, s.Fingerprint, s.Name)
	return err
}
