package credentialcmd

import (
	"fmt"
	"path/filepath"
	"slices"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/client"
	"choir.example/cmd/choir/internal/clock"
	"choir.example/internal/usererr"
)

// installCommand implements `choir credential install`.
type installCommand struct {
	client.ContextFlag
	cli.OutputFlag
	Certificate string `arg:"" help:"The certificate file that was issued for your request." type:"path"`
	From        string `help:"Copy the coordinator addresses and root certificate from this context. Use this if your context has none yet." placeholder:"DIR" type:"path"`
}

// Help returns the detailed text for --help.
func (installCommand) Help() string {
	return `The certificate must match the key that choir credential request generated in this context.

Example: choir credential install olga.crt --from shared-context`
}

// Run installs a certificate.
func (c *installCommand) Run(t *cli.Terminal) error {
	dir, err := c.Dir()
	if err != nil {
		return err
	}
	if c.From != "" {
		from, err := client.Open(c.From)
		if err != nil {
			return err
		}
		if err := client.Save(dir, from.ContextFile, from.Roots); err != nil {
			return err
		}
	}
	f, err := client.Open(dir)
	if err != nil {
		return err
	}
	chain, err := client.ReadPEM(c.Certificate, "CERTIFICATE")
	if err != nil {
		return usererr.FileError("certificate", err)
	}
	id, err := f.Roots.VerifyChain(chain, clock.Now())
	if err != nil {
		return usererr.WithHint(fmt.Errorf("certificate %s: %w", c.Certificate, err),
			client.CredentialHint(err, id.Role))
	}
	if !slices.Contains(client.PersonRoles, id.Role) {
		return fmt.Errorf("certificate %s has role %s; expected operator, officer or auditor",
			c.Certificate, id.Role)
	}
	key, err := client.ReadKey(filepath.Join(dir, string(id.Role)+".key"))
	if err != nil {
		return err
	}
	if !id.Key.Equal(key.Public()) {
		return usererr.WithHint(fmt.Errorf("certificate %s does not match %s.key in %s", c.Certificate,
			id.Role, dir), "install the certificate in the context where the request was created")
	}
	if err := client.WritePEM(filepath.Join(dir, string(id.Role)+".crt"), "CERTIFICATE",
		chain...); err != nil {
		return err
	}
	return c.PrintResult(t, t.Out, map[string]any{"name": id.Name, "role": string(id.Role),
		"path": dir},
		"%s: %s %s", dir, id.Role, id.Name)
}
