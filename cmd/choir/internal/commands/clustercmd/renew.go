package clustercmd

import (
	"context"
	"crypto/ed25519"
	"crypto/x509"
	"fmt"
	"time"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/client"
	"choir.example/cmd/choir/internal/clock"
	"choir.example/internal/usererr"
	"choir.example/privacy/audit"
	"choir.example/privacy/seal"
	choirv1 "choir.example/proto/choir/v1"
)

// certifyCoordinator issues new certificates for a coordinator's existing keys, and signs them with
// the root key.
func certifyCoordinator(
	root *seal.Root, c *choirv1.CertifiedCoordinator, now time.Time,
) (*choirv1.CertifiedCoordinator, error) {
	keys, err := audit.Issued(c.Chain, c.Issuer)
	if err != nil {
		return nil, fmt.Errorf("coordinator %s: %w", c.Name, err)
	}
	if len(keys.Issuer) == 0 {
		return nil, usererr.WithHint(fmt.Errorf("cannot reissue the certificates of coordinator %s: it "+
			"is not responding, and no other coordinator has a record of its issuer key (the public key "+
			"for node certificates)",
			c.Name), "start that coordinator and try again")
	}
	out := &choirv1.CertifiedCoordinator{Name: c.Name}
	if out.Chain, err = root.Certify(seal.RoleCoordinator, c.Name, ed25519.PublicKey(keys.Key), now,
		coordinatorCertLifetime); err != nil {
		return nil, err
	}
	out.Issuer, err = root.CertifyIssuer(c.Name, ed25519.PublicKey(keys.Issuer), now,
		coordinatorCertLifetime)
	return out, err
}

// renewCommand implements `choir cluster renew`.
type renewCommand struct {
	client.ContextFlag
	client.RootFlags
	cli.OutputFlag
	Name string `arg:"" help:"The coordinator's name."`
}

// Help returns the detailed text for --help.
func (renewCommand) Help() string {
	return `Renews a coordinator's certificates for five years. choir cluster status shows when they expire. The
coordinator keeps its keys. A running coordinator loads the new certificates without a restart. A
stopped coordinator loads them at its next start, provided that the old ones are still valid.

Example: choir cluster renew c2 --root-key root.key`
}

// Run renews a coordinator's certificates.
func (c *renewCommand) Run(ctx context.Context, t *cli.Terminal) error {
	f, err := c.ContextFlag.Open(t)
	if err != nil {
		return err
	}
	list, err := f.Certificates(ctx)
	if err != nil {
		return err
	}
	var names []string
	for _, e := range list.Coordinators {
		names = append(names, e.Name)
		if e.Name != c.Name {
			continue
		}
		root, err := c.OpenRoot(t, f)
		if err != nil {
			return err
		}
		renewed, err := certifyCoordinator(root, e, clock.Now())
		if err != nil {
			return err
		}
		if _, err := f.Operators().RenewCoordinator(ctx,
			&choirv1.RenewCoordinatorRequest{Coordinator: renewed}); err != nil {
			return client.Explain(err)
		}
		leaf, err := x509.ParseCertificate(renewed.Chain[0])
		if err != nil {
			return err
		}
		expiry := cli.Timestamp(leaf.NotAfter.UnixMilli())
		return c.PrintResult(t, t.Err, map[string]any{"name": c.Name, "expires": expiry},
			"the certificates of %s are valid until %s", c.Name, expiry)
	}
	return usererr.WithHint(fmt.Errorf("there is no coordinator %q", c.Name),
		usererr.Suggest(c.Name, names))
}
