package nodecmd

import (
	"context"
	"errors"
	"fmt"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/localnode"
	"choir.example/internal/usererr"
)

// fingerprintCommand is `choir node fingerprint`.
type fingerprintCommand struct {
	localnode.Flag
	cli.OutputFlag
}

// Help is the text of --help.
func (fingerprintCommand) Help() string {
	return `Prints the SHA-256 of the node's public key, and its name. Give this line to the
owners of the other nodes, by a way that coordinators do not control. They add it to the file that
policy.peers names. The key stays when the certificate is renewed. The node may run or be stopped.

Example: choir node fingerprint --config n1.yaml`
}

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
	case s.Fingerprint == "":
		return usererr.WithHint(errors.New("the node runs an older version of choir"),
			"restart it with this one")
	case c.JSON():
		return cli.PrintJSON(t.Out, map[string]string{"name": s.Name, "fingerprint": s.Fingerprint})
	}
	_, err = fmt.Fprintln(t.Out, s.Fingerprint, s.Name)
	return err
}
