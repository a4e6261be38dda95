package credentialcmd

import (
	"context"
	"fmt"
	"strings"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/client"
	"choir.example/internal/usererr"
	"choir.example/privacy/seal"
	choirv1 "choir.example/proto/choir/v1"
)

// revokeCommand implements `choir credential revoke`.
type revokeCommand struct {
	client.ContextFlag
	cli.OutputFlag
	Fingerprint string `arg:"" help:"The certificate's fingerprint, from choir credential list."`
	Yes         bool   `help:"Do not ask for confirmation."`
}

// Help returns the detailed text for --help.
func (revokeCommand) Help() string {
	return `All coordinators close the certificate's open connections and reject it from then on. You cannot
undo this. To restore the user's access, create a new credential with the root key.

Example: choir credential revoke 25af50c6c6531dd12378979c4c968f2f5a2eeadedeedded391b4ac399d578ad0`
}

// Run revokes a user's certificate.
func (c *revokeCommand) Run(ctx context.Context, t *cli.Terminal) error {
	f, err := c.Open(t)
	if err != nil {
		return err
	}
	fingerprint := strings.ToLower(c.Fingerprint)
	if fingerprint == seal.Fingerprint(f.Credential.Chain[0]) && !c.Yes {
		return usererr.Usage("you are about to revoke the credential that you are using",
			"add --yes to confirm; you will need the root key to create a new credential")
	}
	certificate := client.FindCertificate(f.Dir, fingerprint)
	if certificate == nil {
		fmt.Fprintln(t.Err,
			"no certificate with this fingerprint was issued from this context; check the fingerprint for "+
				"typos, because the command also succeeds for an unknown fingerprint")
	}
	if err := cli.Confirm(t, c.Yes, "revoke the certificate "+fingerprint+" permanently?"); err != nil {
		return err
	}
	if _, err := f.Operators().RevokePerson(ctx,
		&choirv1.RevokePersonRequest{Fingerprint: fingerprint, Certificate: certificate}); err != nil {
		return client.Explain(err)
	}
	if err := client.MarkRevoked(f.Dir, fingerprint); err != nil {
		return err
	}
	return c.PrintResult(t, t.Err, map[string]any{"fingerprint": fingerprint, "state": "revoked"},
		"revoked certificate %s", fingerprint)
}
