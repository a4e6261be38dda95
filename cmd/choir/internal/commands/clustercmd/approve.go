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

// approveCommand implements `choir cluster approve`.
type approveCommand struct {
	client.ContextFlag
	client.RootFlags
	cli.OutputFlag
	cli.WaitFlag
	Name string `arg:"" help:"The coordinator's name."`
	Key  string `help:"Approve only if the key fingerprint starts with these hex digits. The joining coordinator prints its fingerprint." placeholder:"FINGERPRINT"`
}

// Help returns the detailed text for --help.
func (approveCommand) Help() string {
	return `Issues certificates to a coordinator that is waiting in choir coordinator --join, and makes it a
voting member. First compare the key fingerprint with the one that the new coordinator prints,
because anyone with a token can request to join under any name.

Example: choir cluster approve c2 --root-key root.key`
}

// Run approves a join request.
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
	fmt.Fprintf(t.Err, "join request from %s at %s; key fingerprint: %s\n", join.Name, join.Address,
		fingerprint)
	if !strings.HasPrefix(fingerprint, strings.ToLower(c.Key)) {
		return usererr.WithHint(fmt.Errorf("the key fingerprint does not start with %s", c.Key),
			"do not approve this request: someone else may have the token. Revoke the token with choir "+
				"token revoke")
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
	// Request the status only for its side effect, which is to save the new coordinator's address
	// in the context.
	_, err = f.Status(ctx)
	return err
}
