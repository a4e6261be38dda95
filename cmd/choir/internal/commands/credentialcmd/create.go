package credentialcmd

import (
	"context"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/x509"
	"encoding/hex"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/client"
	"choir.example/cmd/choir/internal/clock"
	"choir.example/internal/usererr"
	"choir.example/privacy/seal"
	choirv1 "choir.example/proto/choir/v1"
)

// createCommand implements `choir credential create`.
type createCommand struct {
	client.ContextFlag
	client.RootFlags
	cli.OutputFlag
	Role    string        `arg:"" help:"${enum}." enum:"operator,officer,auditor,enroller"`
	Name    string        `help:"The user's name. Default: the name in the request, or in the credential being renewed." placeholder:"NAME"`
	Out     string        `help:"Directory of the new context; it must be empty or not exist." placeholder:"DIR" type:"path"`
	Request string        `help:"Issue a certificate for the key in this request instead of generating a key. --out then names the certificate file." placeholder:"FILE" type:"path"`
	Renew   bool          `help:"Renew the credential of this context."`
	Replace string        `name:"replaces" help:"To replace an officer's lost key: the fingerprint of the lost key." placeholder:"FINGERPRINT"`
	Life    time.Duration `help:"How long the certificate is valid." default:"8760h"`
}

// Help returns the detailed text for --help.
func (createCommand) Help() string {
	return `User certificates are signed with the root key, so this command needs the root key file. It writes a
new context for the user to --out; the user must keep the key in it secret. Officers generate their
own key with choir credential request and send you the request. To replace a lost credential, create
a new one and revoke the lost one. --renew extends the credential in this context.

An enroller is the server of a mobile app. It can run choir token create --role device, and nothing
else.

Example: choir credential create operator --name ada --root-key root.key --out ada-context`
}

// Run issues or renews a user's certificate.
func (c *createCommand) Run(ctx context.Context, t *cli.Terminal) error {
	if c.Life < time.Minute || c.Life > 5*client.PersonCertLifetime {
		return usererr.Usage(fmt.Sprintf("--life is %v; expected 1m to 43800h", c.Life), "")
	}
	dir, err := c.ContextFlag.Dir()
	if err != nil {
		return err
	}
	f, err := client.Open(dir)
	if err != nil {
		return err
	}
	f.Dial = t.Dial
	switch {
	case c.Replace != "" && (c.Role != string(seal.RoleOfficer) || c.Request == ""):
		return usererr.Usage("--replaces requires the officer role and --request",
			"only officers' keys are registered with the federation; for other roles, omit --replaces")
	case c.Renew && (c.Request != "" || c.Out != ""):
		return usererr.Usage("--renew cannot be used with --request or --out",
			"omit those flags; --renew updates the credential in this context")
	case c.Renew:
		return c.renew(t, f)
	case c.Out == "":
		return usererr.Usage("--out is missing",
			"specify the directory for the new context or, with --request, the certificate file")
	case c.Request != "":
		return c.certifyRequest(ctx, t, f)
	case c.Role == string(seal.RoleOfficer):
		return usererr.Usage("officers must generate their own keys",
			"ask the officer to run choir credential request officer --name NAME --out FILE, then pass "+
				"that file to --request")
	case c.Name == "":
		return usererr.Usage("--name is missing", "specify the user's name with --name NAME")
	}
	return c.createCredential(t, f)
}

// createCredential generates a key, issues its certificate, and writes both to a new context.
func (c *createCommand) createCredential(t *cli.Terminal, f *client.Federation) error {
	if entries, err := os.ReadDir(c.Out); err == nil && len(entries) > 0 {
		return usererr.WithHint(fmt.Errorf("%s is not empty", c.Out),
			"choose a directory that does not exist yet")
	}
	key, err := seal.NewKey(rand.Reader)
	if err != nil {
		return err
	}
	chain, err := c.certify(t, f, c.Name, key.Public().(ed25519.PublicKey))
	if err != nil {
		return err
	}
	if err := client.Save(c.Out, f.ContextFile, f.Roots); err != nil {
		return err
	}
	if err := client.SaveCredential(c.Out, seal.Role(c.Role),
		&seal.Credential{Chain: chain, Key: key}); err != nil {
		return err
	}
	return c.printCreated(t, chain, c.Out)
}

// renew renews the certificate of this context, even if it has expired.
func (c *createCommand) renew(t *cli.Terminal, f *client.Federation) error {
	crt := filepath.Join(f.Dir, c.Role+".crt")
	old, err := client.ReadPEM(crt, "CERTIFICATE")
	if err != nil {
		return usererr.WithHint(fmt.Errorf("renew: %w", err),
			"there is no credential to renew; create one with --name and --out")
	}
	cert, err := x509.ParseCertificate(old[0])
	if err != nil {
		return fmt.Errorf("renew %s: %w", crt, err)
	}
	key, err := client.ReadKey(filepath.Join(f.Dir, c.Role+".key"))
	if err != nil {
		return err
	}
	name := cert.Subject.CommonName
	if c.Name != "" && c.Name != name {
		return usererr.Usage(fmt.Sprintf("the credential belongs to %s, not %s", name, c.Name),
			"omit --name")
	}
	chain, err := c.certify(t, f, name, key.Public().(ed25519.PublicKey))
	if err != nil {
		return err
	}
	if err := client.WritePEM(crt, "CERTIFICATE", chain...); err != nil {
		return err
	}
	return c.printCreated(t, chain, f.Dir)
}

// certifyRequest issues a certificate for the key in a request file.
func (c *createCommand) certifyRequest(
	ctx context.Context, t *cli.Terminal, f *client.Federation,
) error {
	name, key, err := client.ReadRequest(c.Request)
	if err != nil {
		return err
	}
	if c.Name != "" && c.Name != name {
		return usererr.Usage(fmt.Sprintf("the request is for %s, not %s", name, c.Name),
			"omit --name, or ask for a new request with that name")
	}
	fmt.Fprintf(t.Err, "request from %s; key fingerprint: %s\n", name, client.KeyFingerprint(key))
	root, err := c.OpenRoot(t, f)
	if err != nil {
		return err
	}
	if c.Role == string(seal.RoleOfficer) {
		if err := c.registerOfficer(ctx, t, f, root, name, key); err != nil {
			return err
		}
	}
	chain, err := c.certifyBy(root, f, name, key)
	if err != nil {
		return err
	}
	if err := client.WritePEM(c.Out, "CERTIFICATE", chain...); err != nil {
		return err
	}
	return c.printCreated(t, chain, c.Out)
}

func (c *createCommand) certify(
	t *cli.Terminal, f *client.Federation, name string, key ed25519.PublicKey,
) ([][]byte, error) {
	root, err := c.OpenRoot(t, f)
	if err != nil {
		return nil, err
	}
	return c.certifyBy(root, f, name, key)
}

func (c *createCommand) certifyBy(
	root *seal.Root, f *client.Federation, name string, key ed25519.PublicKey,
) ([][]byte, error) {
	chain, err := root.Certify(seal.Role(c.Role), name, key, clock.Now(), c.Life)
	if err != nil {
		return nil, err
	}
	return chain, client.SaveIssued(f.Dir, chain[0])
}

func (c *createCommand) printCreated(t *cli.Terminal, chain [][]byte, where string) error {
	cert, err := x509.ParseCertificate(chain[0])
	if err != nil {
		return err
	}
	v := newCertificateView(cert)
	if c.JSON() {
		return cli.PrintJSON(t.Out, map[string]any{"name": v.Name, "role": v.Role,
			"fingerprint": v.Fingerprint, "expires": v.Expires, "path": where})
	}
	_, err = fmt.Fprintf(t.Out, "%s: %s %s, valid until %s, fingerprint %s\n", where, v.Role, v.Name,
		v.Expires, v.Fingerprint)
	return err
}

// registerOfficer registers an officer's key with the federation, unless it is registered already.
func (c *createCommand) registerOfficer(
	ctx context.Context, t *cli.Terminal, f *client.Federation, root *seal.Root, name string,
	key ed25519.PublicKey,
) error {
	fingerprint := seal.KeyFingerprint(key)
	var replaces [32]byte
	if c.Replace != "" {
		b, err := hex.DecodeString(strings.ToLower(c.Replace))
		if err != nil || len(b) != len(replaces) {
			return usererr.Usage(fmt.Sprintf("--replaces is %q; expected the fingerprint of an officer's "+
				"key (64 hex digits)", c.Replace), "run choir cluster status to list the officers' keys")
		}
		replaces = [32]byte(b)
	}
	if f.Credential == nil {
		if err := f.LoadCredential(); err != nil {
			return err
		}
	}
	f.Messages = t.Err
	list, err := f.Certificates(ctx)
	if err != nil {
		return err
	}
	for _, o := range list.Officers {
		if string(o.Key) == string(fingerprint[:]) && !o.Replaced && c.Replace == "" {
			return nil
		}
	}
	// The call to f.Certificates may have discovered a root rotation, so check that the given root
	// key is still the current one.
	if root.Fingerprint() != f.Root {
		return usererr.WithHint(fmt.Errorf("%s contains root key %s, which has been replaced by %s",
			c.RootKey,
			root.Fingerprint(), f.Root), "pass the new root key to --root-key")
	}
	req := &choirv1.AdmitOfficerRequest{Key: fingerprint[:], Name: name,
		Signature: root.AdmitOfficer(fingerprint, replaces, name)}
	if c.Replace != "" {
		req.Replaces = replaces[:]
	}
	if _, err := f.Operators().AdmitOfficer(ctx, req); err != nil {
		return client.Explain(err)
	}
	_, err = fmt.Fprintf(t.Err, "registered the key of officer %s with the federation\n", name)
	return err
}
