package clustercmd

import (
	"context"
	"crypto/ed25519"
	"fmt"
	"strings"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/client"
	"choir.example/cmd/choir/internal/clock"
	"choir.example/internal/usererr"
	"choir.example/privacy/seal"
	choirv1 "choir.example/proto/choir/v1"
)

// approveCommand is `choir cluster approve`.
type approveCommand struct {
	client.ContextFlag
	client.RootFlags
	cli.OutputFlag
	cli.WaitFlag
	Name string `arg:"" help:"The coordinator's name."`
	Key  string `help:"Approve only if the key's fingerprint starts with these hex digits. The joining coordinator prints the fingerprint." placeholder:"FINGERPRINT"`
}

// Help is the text of --help.
func (approveCommand) Help() string {
	return `Certifies a coordinator that waits in choir coordinator --join, and makes it a voter. First
compare the key's fingerprint with the one that this coordinator prints: anybody who has a token
could ask under any name.

Example: choir cluster approve c2 --root-key root.key`
}

// Run approves a request.
func (c *approveCommand) Run(ctx context.Context, t *cli.Terminal) error {
	f, err := c.ContextFlag.Open(t)
	if err != nil {
		return err
	}
	var join *choirv1.JoinStatus
	if err := c.Retry(ctx, func() (err error) {
		join, err = f.JoinRequest(ctx, c.Name)
		return err
	}); err != nil {
		return err
	}
	fingerprint := client.KeyFingerprint(join.PublicKey)
	fmt.Fprintf(t.Err, "%s at %s asks to join; fingerprint of its key: %s\n", join.Name, join.Address,
		fingerprint)
	if !strings.HasPrefix(fingerprint, strings.ToLower(c.Key)) {
		return usererr.WithHint(fmt.Errorf("the key's fingerprint does not start with %s", c.Key),
			"do not approve it: somebody else may have the token; revoke the token with choir token revoke")
	}
	root, err := c.OpenRoot(t, f)
	if err != nil {
		return err
	}
	now := clock.Now()
	chain, err := root.Certify(seal.RoleCoordinator, join.Name, ed25519.PublicKey(join.PublicKey), now,
		coordinatorCertLifetime)
	if err != nil {
		return err
	}
	issuer, err := root.CertifyIssuer(join.Name, ed25519.PublicKey(join.IssuerKey), now,
		coordinatorCertLifetime)
	if err != nil {
		return err
	}
	if _, err := f.Operators().ApproveCoordinator(ctx,
		&choirv1.ApproveCoordinatorRequest{Name: join.Name, Chain: chain, Issuer: issuer}); err != nil {
		return client.Explain(err)
	}
	if err := c.PrintResult(t, t.Err, map[string]any{"name": join.Name, "address": join.Address,
		"key": fingerprint}, "%s is now a coordinator", join.Name); err != nil {
		return err
	}
	_, err = f.Status(ctx) // stores its address
	return err
}
