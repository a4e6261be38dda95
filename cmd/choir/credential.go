package main

import (
	"context"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/hex"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/client"
	"choir.example/cmd/choir/internal/clock"
	"choir.example/internal/pause"
	"choir.example/internal/platform/osfile"
	"choir.example/privacy/seal"
	choirv1 "choir.example/proto/choir/v1"
)

// credentialCommand is `choir credential`.
type credentialCommand struct {
	Create  credentialCreate  `cmd:"" help:"Make a credential for an operator, officer or auditor, with the root key."`
	Request credentialRequest `cmd:"" help:"Make your own key and a request for its certificate."`
	Install credentialInstall `cmd:"" help:"Install the certificate for your request in your context."`
	List    credentialList    `cmd:"" help:"List your credential and those issued from this context."`
	Revoke  credentialRevoke  `cmd:"" help:"Revoke a person's certificate."`
}

// credentialCreate is `choir credential create`.
type credentialCreate struct {
	client.ContextFlag
	client.RootFlags
	cli.OutputFlag
	Role    string        `arg:"" help:"${enum}." enum:"operator,officer,auditor"`
	Name    string        `help:"The person's name. Default: the name in the request, or in the credential to renew." placeholder:"NAME"`
	Out     string        `help:"Directory of the new context; it must be empty or not exist." placeholder:"DIR" type:"path"`
	Request string        `help:"Certify the key in this request instead of making a key. --out is then the certificate's file." placeholder:"FILE" type:"path"`
	Renew   bool          `help:"Renew the credential of this context."`
	Replace string        `name:"replaces" help:"Fingerprint of an officer's lost key, which the new key replaces." placeholder:"FINGERPRINT"`
	Life    time.Duration `help:"How long the certificate is valid." default:"8760h"`
}

// Help is the text of --help.
func (credentialCreate) Help() string {
	return `Only the root key certifies people, so this command needs the root key file. --out is a new
context for the person, who must keep its key secret. Officers make their own key with choir
credential request and send you the request. To replace a lost credential, make a new one and
revoke the lost one. --renew extends the credential in this context.

Example: choir credential create operator --name ada --root-key root.key --out ada-context`
}

// Run certifies a person.
func (c *credentialCreate) Run(ctx context.Context, t *cli.Terminal) error {
	if c.Life < time.Minute || c.Life > 5*client.PersonLife {
		return cli.Usage(fmt.Sprintf("--life is %v, want 1m to 43800h", c.Life), "")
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
		return cli.Usage("--replaces needs role officer and --request",
			"the federation registers only the keys of officers")
	case c.Renew && (c.Request != "" || c.Out != ""):
		return cli.Usage("--renew cannot be used with --request or --out",
			"it renews the credential of this context")
	case c.Renew:
		return c.renew(t, f)
	case c.Out == "":
		return cli.Usage("--out is missing",
			"name the directory of the new context, or with --request the file of the certificate")
	case c.Request != "":
		return c.certifyRequest(ctx, t, f)
	case c.Role == string(seal.RoleOfficer):
		return cli.Usage("officers make their own keys",
			"the officer runs choir credential request officer --name NAME --out FILE and sends you the file for --request")
	case c.Name == "":
		return cli.Usage("--name is missing", "say whose credential it is")
	}
	return c.createCredential(t, f)
}

// createCredential makes a key and a context for it.
func (c *credentialCreate) createCredential(t *cli.Terminal, f *client.Federation) error {
	if entries, err := os.ReadDir(c.Out); err == nil && len(entries) > 0 {
		return cli.WithHint(fmt.Errorf("%s is not empty", c.Out),
			"name a directory that does not exist yet")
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
	return c.tell(t, chain, c.Out)
}

// renew renews the certificate of this context, even if it has expired.
func (c *credentialCreate) renew(t *cli.Terminal, f *client.Federation) error {
	crt := filepath.Join(f.Dir, c.Role+".crt")
	old, err := client.ReadPEM(crt, "CERTIFICATE")
	if err != nil {
		return cli.WithHint(fmt.Errorf("renew: %w", err),
			"there is no credential to renew; make one with --name and --out")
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
		return cli.Usage(fmt.Sprintf("the credential is %s's, not %s's", name, c.Name),
			"leave --name out")
	}
	chain, err := c.certify(t, f, name, key.Public().(ed25519.PublicKey))
	if err != nil {
		return err
	}
	if err := client.WritePEM(crt, "CERTIFICATE", chain...); err != nil {
		return err
	}
	return c.tell(t, chain, f.Dir)
}

// certifyRequest certifies the key in a request.
func (c *credentialCreate) certifyRequest(
	ctx context.Context, t *cli.Terminal, f *client.Federation,
) error {
	name, key, err := readRequest(c.Request)
	if err != nil {
		return err
	}
	if c.Name != "" && c.Name != name {
		return cli.Usage(fmt.Sprintf("the request is %s's, not %s's", name, c.Name),
			"leave --name out, or ask for a request with that name")
	}
	fmt.Fprintf(t.Err, "request of %s; fingerprint of the key: %s\n", name, keyFingerprint(key))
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
	return c.tell(t, chain, c.Out)
}

func (c *credentialCreate) certify(
	t *cli.Terminal, f *client.Federation, name string, key ed25519.PublicKey,
) ([][]byte, error) {
	root, err := c.OpenRoot(t, f)
	if err != nil {
		return nil, err
	}
	return c.certifyBy(root, f, name, key)
}

func (c *credentialCreate) certifyBy(
	root *seal.Root, f *client.Federation, name string, key ed25519.PublicKey,
) ([][]byte, error) {
	chain, err := root.Certify(seal.Role(c.Role), name, key, clock.Now(), c.Life)
	if err != nil {
		return nil, err
	}
	return chain, client.KeepIssued(f.Dir, chain[0])
}

func (c *credentialCreate) tell(t *cli.Terminal, chain [][]byte, where string) error {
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

// credentialRequest is `choir credential request`.
type credentialRequest struct {
	client.ContextFlag
	cli.OutputFlag
	Role string        `arg:"" help:"${enum}." enum:"operator,officer,auditor"`
	Name string        `help:"Your name." required:"" placeholder:"NAME"`
	Out  string        `help:"The request to write." required:"" placeholder:"FILE" type:"path"`
	Wait time.Duration `help:"Wait this long for the certificate, and install it. It is the file beside the request that ends in .crt." placeholder:"DURATION"`
	From string        `help:"With --wait: copy the addresses and the root from this context, if yours has none yet." placeholder:"DIR" type:"path"`
}

// Help is the text of --help.
func (credentialRequest) Help() string {
	return `Makes your key in your context; it never leaves this machine. Send the request to the person who
has the root key, and tell them the fingerprint in another way, such as by phone. Then run choir
credential install, or let --wait do that when the certificate arrives.

Example: choir credential request officer --name olga --out olga.csr`
}

// Run makes a key and a request.
func (c *credentialRequest) Run(ctx context.Context, t *cli.Terminal) error {
	if c.From != "" && c.Wait <= 0 || c.Wait > 0 && certificateBeside(c.Out) == c.Out {
		return cli.Usage("--from needs --wait, and --wait a request that does not end in .crt",
			"for example: --out olga.csr --wait 1h --from shared-context")
	}
	if err := seal.CheckName(seal.Role(c.Role), c.Name); err != nil {
		return cli.Usage("--name: "+err.Error(), "")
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
		return fmt.Errorf("make request: %w", err)
	}
	if err := client.WritePEM(c.Out, "CERTIFICATE REQUEST", der); err != nil {
		return err
	}
	print := keyFingerprint(key.Public().(ed25519.PublicKey))
	text := fmt.Sprintf("%s: request of %s; fingerprint of the key: %s", c.Out, c.Name, print)
	if c.Wait > 0 {
		fmt.Fprintf(t.Err, "%s\nwaiting for %s\n", text, certificateBeside(c.Out))
		return c.install(ctx, t)
	}
	return c.Tell(t, t.Out, map[string]any{"name": c.Name, "role": c.Role, "key": print,
		"path": c.Out}, "%s", text)
}

// certificateBeside returns the file in which a request gets its certificate.
func certificateBeside(request string) string {
	return strings.TrimSuffix(request, filepath.Ext(request)) + ".crt"
}

// install waits for the certificate and installs it.
func (c *credentialRequest) install(ctx context.Context, t *cli.Terminal) error {
	ctx, cancel := context.WithTimeout(ctx, c.Wait)
	defer cancel()
	path := certificateBeside(c.Out)
	for {
		_, err := client.ReadPEM(path, "CERTIFICATE") // it may be half copied
		if err == nil {
			return (&credentialInstall{c.ContextFlag, c.OutputFlag, path, c.From}).Run(t)
		}
		if pause.For(ctx, 250*time.Millisecond) != nil {
			return cli.WithHint(fmt.Errorf("no certificate has come: %w", err),
				"the request stays valid; run this command again, or choir credential install FILE")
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

// credentialInstall is `choir credential install`.
type credentialInstall struct {
	client.ContextFlag
	cli.OutputFlag
	Certificate string `arg:"" help:"The certificate for your request." type:"path"`
	From        string `help:"Copy the addresses and the root from this context, if yours has none yet." placeholder:"DIR" type:"path"`
}

// Help is the text of --help.
func (credentialInstall) Help() string {
	return `The certificate must be for the key that choir credential request made in this context.

Example: choir credential install olga.crt --from shared-context`
}

// Run installs a certificate.
func (c *credentialInstall) Run(t *cli.Terminal) error {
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
		return cli.FileError("certificate", err)
	}
	id, err := f.Roots.VerifyChain(chain, clock.Now())
	if err != nil {
		return cli.WithHint(fmt.Errorf("certificate %s: %w", c.Certificate, err),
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
		return cli.WithHint(fmt.Errorf("certificate %s does not match %s.key in %s", c.Certificate,
			id.Role, dir), "install it in the context that made the request")
	}
	if err := client.WritePEM(filepath.Join(dir, string(id.Role)+".crt"), "CERTIFICATE",
		chain...); err != nil {
		return err
	}
	return c.Tell(t, t.Out, map[string]any{"name": id.Name, "role": string(id.Role), "path": dir},
		"%s: %s %s", dir, id.Role, id.Name)
}

// credentialList is `choir credential list`.
type credentialList struct {
	client.ContextFlag
	cli.OutputFlag
}

// Help is the text of --help.
func (credentialList) Help() string {
	return `Lists your own credential and those that were issued from this context. Coordinators keep no list
of people: they trust everybody whom the root certified. Operators also see which credentials the
cluster has revoked. If the cluster does not answer, the command says so and shows only what was
revoked from this context.

Example: choir credential list`
}

// certificateView is a person's certificate for programs.
type certificateView struct {
	Name        string `json:"name"`
	Role        string `json:"role"`
	Fingerprint string `json:"fingerprint"`
	Expires     string `json:"expires"`
	State       string `json:"state"`
	Own         bool   `json:"own"`
}

func newCertificateView(cert *x509.Certificate) certificateView {
	v := certificateView{Name: cert.Subject.CommonName, Fingerprint: seal.Fingerprint(cert.Raw),
		Expires: cert.NotAfter.UTC().Format(time.RFC3339), State: "valid"}
	if len(cert.URIs) == 1 {
		v.Role, _, _ = strings.Cut(strings.TrimPrefix(cert.URIs[0].Path, "/"), "/")
	}
	switch now := clock.Now(); {
	case now.After(cert.NotAfter):
		v.State = "expired"
	case cert.NotAfter.Sub(now) < client.ExpiryNotice:
		v.State = "expires soon"
	}
	return v
}

// Run lists credentials.
func (c *credentialList) Run(ctx context.Context, t *cli.Terminal) error {
	dir, err := c.Dir()
	if err != nil {
		return err
	}
	certs, err := client.Issued(dir)
	if err != nil {
		return err
	}
	views := []certificateView{}
	for _, role := range client.PersonRoles {
		own, err := client.ReadPEM(filepath.Join(dir, string(role)+".crt"), "CERTIFICATE")
		if errors.Is(err, os.ErrNotExist) {
			continue
		}
		if err != nil {
			return err
		}
		cert, err := x509.ParseCertificate(own[0])
		if err != nil {
			return fmt.Errorf("%s.crt in %s: %w", role, dir, err)
		}
		v := newCertificateView(cert)
		v.Own = true
		views = append(views, v)
	}
	for _, cert := range certs {
		v := newCertificateView(cert)
		if !slices.ContainsFunc(views,
			func(o certificateView) bool { return o.Fingerprint == v.Fingerprint }) {
			views = append(views, v)
		}
	}
	revoked, why := c.revoked(ctx, t)
	for i, v := range views {
		if revoked[v.Fingerprint] || client.RevokedHere(dir, v.Fingerprint) {
			views[i].State = "revoked"
		}
	}
	if why != nil {
		fmt.Fprintf(t.Err, "the cluster did not say what was revoked elsewhere: %s\n", why)
	}
	if c.JSON() {
		return cli.PrintJSON(t.Out, map[string]any{"credentials": views, "confirmed": revoked != nil})
	}
	tab := cli.NewTable("NAME", "ROLE", "STATE", "EXPIRES", "OWN", "FINGERPRINT")
	for _, v := range views {
		tab.Add(v.Name, v.Role, v.State, v.Expires, map[bool]string{true: "yes", false: ""}[v.Own],
			v.Fingerprint)
	}
	return tab.Print(t.Out, "no credentials in "+dir)
}

// revoked asks the cluster for the fingerprints of revoked certificates, for a few seconds. It
// returns nil if the cluster does not answer, or if the person is not an operator.
func (c *credentialList) revoked(ctx context.Context, t *cli.Terminal) (map[string]bool, error) {
	f, err := c.Open(t)
	if err != nil || f.Role != seal.RoleOperator {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, client.ConnectTimeout)
	defer cancel()
	reply, err := f.Certificates(ctx)
	if err != nil {
		return nil, err
	}
	out := map[string]bool{}
	for _, print := range reply.Revoked {
		out[hex.EncodeToString(print)] = true
	}
	return out, nil
}

// credentialRevoke is `choir credential revoke`.
type credentialRevoke struct {
	client.ContextFlag
	cli.OutputFlag
	Fingerprint string `arg:"" help:"The certificate's fingerprint, from choir credential list."`
	Yes         bool   `help:"Do not ask for confirmation."`
}

// Help is the text of --help.
func (credentialRevoke) Help() string {
	return `All coordinators refuse the certificate from then on and close its open connections. You cannot
undo this; to let the person back in, make a new credential with the root key.

Example: choir credential revoke 25af50c6c6531dd12378979c4c968f2f5a2eeadedeedded391b4ac399d578ad0`
}

// Run revokes a person's certificate.
func (c *credentialRevoke) Run(ctx context.Context, t *cli.Terminal) error {
	f, err := c.Open(t)
	if err != nil {
		return err
	}
	print := strings.ToLower(c.Fingerprint)
	if print == seal.Fingerprint(f.Credential.Chain[0]) && !c.Yes {
		return cli.Usage("this is the credential you are using",
			"add --yes to confirm; you will need the root key for a new one")
	}
	certificate := client.KnownHere(f.Dir, print)
	if certificate == nil {
		fmt.Fprintln(t.Err,
			"no certificate with this fingerprint was issued from this context; check it, because the cluster also accepts unknown fingerprints")
	}
	if err := cli.Confirm(t, c.Yes, "revoke the certificate "+print+" for good?"); err != nil {
		return err
	}
	if _, err := f.Operators().RevokePerson(ctx,
		&choirv1.RevokePersonRequest{Fingerprint: print, Certificate: certificate}); err != nil {
		return client.Explain(err)
	}
	if err := client.MarkRevoked(f.Dir, print); err != nil {
		return err
	}
	return c.Tell(t, t.Err, map[string]any{"fingerprint": print, "state": "revoked"},
		"the certificate %s is revoked", print)
}

// readRequest reads a certificate request and checks that its maker has the key.
func readRequest(path string) (name string, key ed25519.PublicKey, err error) {
	der, err := client.ReadPEM(path, "CERTIFICATE REQUEST")
	if err != nil {
		return "", nil, cli.FileError("request", err)
	}
	req, err := x509.ParseCertificateRequest(der[0])
	if err == nil {
		err = req.CheckSignature()
	}
	if err != nil {
		return "", nil, fmt.Errorf("request %s: %w", path, err)
	}
	key, ok := req.PublicKey.(ed25519.PublicKey)
	if !ok {
		return "", nil, fmt.Errorf("request %s is for a %T, want Ed25519", path, req.PublicKey)
	}
	return req.Subject.CommonName, key, nil
}

// registerOfficer registers an officer's key with the federation, unless it is registered already.
func (c *credentialCreate) registerOfficer(
	ctx context.Context, t *cli.Terminal, f *client.Federation, root *seal.Root, name string,
	key ed25519.PublicKey,
) error {
	print := seal.KeyFingerprint(key)
	var replaces [32]byte
	if c.Replace != "" {
		b, err := hex.DecodeString(strings.ToLower(c.Replace))
		if err != nil || len(b) != len(replaces) {
			return cli.Usage(fmt.Sprintf("--replaces is %q, want the fingerprint of an officer's key: 64 hex digits", c.Replace), "choir cluster status lists the officers' keys")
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
		if string(o.Key) == string(print[:]) && !o.Replaced && c.Replace == "" {
			return nil
		}
	}
	if root.Fingerprint() != f.Root { // Certificates may just have stored a new root
		return cli.WithHint(fmt.Errorf("%s is the root key %s, which was replaced by %s", c.RootKey,
			root.Fingerprint(), f.Root), "name the new root key with --root-key")
	}
	req := &choirv1.AdmitOfficerRequest{Key: print[:], Name: name,
		Signature: root.AdmitOfficer(print, replaces, name)}
	if c.Replace != "" {
		req.Replaces = replaces[:]
	}
	if _, err := f.Operators().AdmitOfficer(ctx, req); err != nil {
		return client.Explain(err)
	}
	_, err = fmt.Fprintf(t.Err, "the federation now accepts the key of officer %s\n", name)
	return err
}
