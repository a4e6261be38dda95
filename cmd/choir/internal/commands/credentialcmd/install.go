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

// installCommand is `choir credential install`.
type installCommand struct {
	client.ContextFlag
	cli.OutputFlag
	Certificate string `arg:"" help:"The certificate for your request." type:"path"`
	From        string `help:"Copy the addresses and the root from this context, if yours has none yet." placeholder:"DIR" type:"path"`
}

// Help is the text of --help.
func (installCommand) Help() string {
	return `The certificate must be for the key that choir credential request made in this context.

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
		return fmt.Errorf("certificate %s is for a %s, not for a person", c.Certificate, id.Role)
	}
	key, err := client.ReadKey(filepath.Join(dir, string(id.Role)+".key"))
	if err != nil {
		return err
	}
	if !id.Key.Equal(key.Public()) {
		return usererr.WithHint(fmt.Errorf("certificate %s does not match %s.key in %s", c.Certificate,
			id.Role, dir), "install it in the context that made the request")
	}
	if err := client.WritePEM(filepath.Join(dir, string(id.Role)+".crt"), "CERTIFICATE",
		chain...); err != nil {
		return err
	}
	return c.PrintResult(t, t.Out, map[string]any{"name": id.Name, "role": string(id.Role),
		"path": dir},
		"%s: %s %s", dir, id.Role, id.Name)
}
