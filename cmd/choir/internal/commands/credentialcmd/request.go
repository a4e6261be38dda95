package credentialcmd

import (
	"context"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/client"
	"choir.example/internal/platform/osfile"
	"choir.example/internal/platform/pause"
	"choir.example/internal/usererr"
	"choir.example/privacy/seal"
)

// requestCommand implements `choir credential request`.
type requestCommand struct {
	client.ContextFlag
	cli.OutputFlag
	Role string        `arg:"" help:"${enum}." enum:"operator,officer,auditor,enroller"`
	Name string        `help:"Your name." required:"" placeholder:"NAME"`
	Out  string        `help:"The request file to write." required:"" placeholder:"FILE" type:"path"`
	Wait time.Duration `help:"Wait this long for the certificate file to appear, and then install it. The certificate is expected at the --out path, with the extension changed to .crt." placeholder:"DURATION"`
	From string        `help:"With --wait: copy the coordinator addresses and root certificate from this context. Use this if your context has none yet." placeholder:"DIR" type:"path"`
}

// Help returns the detailed text for --help.
func (requestCommand) Help() string {
	return `Generates your key in your context; the key never leaves this machine. Send the request file to the
holder of the root key, and give them the fingerprint through a separate channel, such as by phone.
When the certificate arrives, run choir credential install, or use --wait to do so automatically.

Example: choir credential request officer --name olga --out olga.csr`
}

// Run generates a key, if the context has none, and writes a certificate request.
func (c *requestCommand) Run(ctx context.Context, t *cli.Terminal) error {
	if c.From != "" && c.Wait <= 0 || c.Wait > 0 && client.CertificatePath(c.Out) == c.Out {
		return usererr.Usage("--from requires --wait; with --wait, the --out file name must not "+
			"end in .crt",
			"for example: --out olga.csr --wait 1h --from shared-context")
	}
	if err := seal.CheckName(seal.Role(c.Role), c.Name); err != nil {
		return usererr.Usage("--name: "+err.Error(), "")
	}
	dir, err := c.Dir()
	if err != nil {
		return err
	}
	path := filepath.Join(dir, c.Role+".key")
	key, err := client.ReadKey(path)
	if errors.Is(err, os.ErrNotExist) {
		key, err = newPersonKey(dir, path)
	}
	if err != nil {
		return err
	}
	der, err := x509.CreateCertificateRequest(rand.Reader,
		&x509.CertificateRequest{Subject: pkix.Name{CommonName: c.Name}}, key)
	if err != nil {
		return fmt.Errorf("create request: %w", err)
	}
	if err := client.WritePEM(c.Out, "CERTIFICATE REQUEST", der); err != nil {
		return err
	}
	fingerprint := client.KeyFingerprint(key.Public().(ed25519.PublicKey))
	text := fmt.Sprintf("%s: request for %s; key fingerprint: %s", c.Out, c.Name, fingerprint)
	if c.Wait > 0 {
		fmt.Fprintf(t.Err, "%s\nwaiting for %s\n", text, client.CertificatePath(c.Out))
		return c.install(ctx, t)
	}
	return c.PrintResult(t, t.Out, map[string]any{"name": c.Name, "role": c.Role, "key": fingerprint,
		"path": c.Out}, "%s", text)
}

// install waits for the certificate and installs it.
func (c *requestCommand) install(ctx context.Context, t *cli.Terminal) error {
	ctx, cancel := context.WithTimeout(ctx, c.Wait)
	defer cancel()
	path := client.CertificatePath(c.Out)
	for {
		// Retry after any error, because the certificate file may be missing or only partly copied.
		_, err := client.ReadPEM(path, "CERTIFICATE")
		if err == nil {
			return (&installCommand{c.ContextFlag, c.OutputFlag, path, c.From}).Run(t)
		}
		if pause.For(ctx, 250*time.Millisecond) != nil {
			return usererr.WithHint(fmt.Errorf("the certificate did not arrive: %w", err),
				"the request is still valid; run this command again, or run choir credential install FILE")
		}
	}
}

func newPersonKey(dir, path string) (ed25519.PrivateKey, error) {
	if err := osfile.MkdirAll(dir); err != nil {
		return nil, err
	}
	key, err := seal.NewKey(rand.Reader)
	if err != nil {
		return nil, err
	}
	der, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		return nil, err
	}
	return key, client.WritePEM(path, "PRIVATE KEY", der)
}
