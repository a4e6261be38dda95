package client

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/clock"
	"choir.example/internal/usererr"
	"choir.example/privacy/seal"
	choirv1 "choir.example/proto/choir/v1"
)

// RootFlags are the flags that locate the root key file and its passphrase.
type RootFlags struct {
	RootKey    string `name:"root-key" help:"The root key file, encrypted with age. Keep it away from the coordinators." placeholder:"FILE" default:"root.key" type:"path"`
	Passphrase string `name:"passphrase-file" help:"File with mode 0600 whose first line is the root key's passphrase, or - for standard input. Default: the passphrase that choir invite saved, or else a prompt." placeholder:"FILE" env:"CHOIR_PASSPHRASE_FILE"`
}

// ReadPassphrase reads the root key's passphrase from its file, or prompts for it.
func (r *RootFlags) ReadPassphrase(t *cli.Terminal, fresh bool) (string, error) {
	if path := r.PassphraseFile(); path != "" {
		return cli.ReadSecretLine("passphrase file", path)
	}
	return cli.AskPassphrase(t, "passphrase for "+r.RootKey, fresh)
}

// ReadKey reads and decrypts the root key.
func (r *RootFlags) ReadKey(t *cli.Terminal) (*seal.Root, error) {
	if _, err := cli.ReadSecret("root key", r.RootKey); err != nil {
		return nil, err
	}
	pass, err := r.ReadPassphrase(t, false)
	if err != nil {
		return nil, err
	}
	return seal.ReadRootKey(r.RootKey, pass)
}

// OpenRoot reads the root key and checks that it is the federation's current root key.
func (r *RootFlags) OpenRoot(t *cli.Terminal, f *Federation) (*seal.Root, error) {
	root, err := r.ReadKey(t)
	if err != nil {
		return nil, err
	}
	if f.IsEarlierRoot(root.Certificate()) {
		return nil, usererr.WithHint(fmt.Errorf("%s contains root key %s, which has been replaced by %s",
			r.RootKey,
			root.Fingerprint(), f.Root), "pass the key that choir cluster rotate-root created to --root-key")
	}
	if got := root.Fingerprint(); !strings.EqualFold(got, f.Root) {
		return nil, usererr.WithHint(fmt.Errorf("%s contains root key %s, but this federation's root "+
			"key is %s",
			r.RootKey, got, f.Root), "pass this federation's root key to --root-key")
	}
	return root, nil
}

// contextMutex guards the context directory's root certificates, which a TLS handshake may update.
// The lock is needed because choir console opens several connections concurrently.
var contextMutex sync.Mutex

// TLS returns the TLS configuration for connecting to a coordinator. If the federation's root has
// been rotated, the handshake saves the new root certificate in the context.
func (f *Federation) TLS(proto string) *tls.Config {
	contextMutex.Lock()
	defer contextMutex.Unlock()
	config := seal.ClientTLS(f.Credential, f.RootCertificate, clock.Now, proto, nil)
	config.VerifyConnection = func(cs tls.ConnectionState) error {
		contextMutex.Lock()
		defer contextMutex.Unlock()
		if err := seal.ClientTLS(nil, f.RootCertificate, clock.Now, proto,
			nil).VerifyConnection(cs); err != nil {
			return err
		}
		return f.SaveRoots(f.Roots.Learn(cs.PeerCertificates, clock.Now()))
	}
	return config
}

// SaveRoots saves any new root certificates in the context and prints a notice.
func (f *Federation) SaveRoots(roots seal.Lineage) error {
	if roots.Len() <= f.Roots.Len() {
		return nil
	}
	was := f.Root
	f.Roots, f.RootCertificate, f.Root = roots, roots.Present(), seal.Fingerprint(roots.Present().Raw)
	fmt.Fprintf(f.Messages,
		"federation %s has a new root certificate, signed by the old root key\n  old  %s\n  new  %s\n",
		f.Cluster, was,
		f.Root)
	if err := Save(f.Dir, f.ContextFile, roots); err != nil {
		// A failed save is only a warning, because the next command will try to save the new root
		// certificate again.
		fmt.Fprintf(f.Messages, "choir: warning: cannot save the new root certificate in the "+
			"context: %v\n", err)
	}
	return nil
}

// IsEarlierRoot reports whether the certificate belongs to a root that was replaced.
func (f *Federation) IsEarlierRoot(root *x509.Certificate) bool {
	found, ok := f.Roots.Find(seal.Fingerprint(root.Raw))
	return ok && !found.Equal(f.RootCertificate)
}

// Certificates fetches the root certificates, the coordinators' certificates and the officers'
// keys.
func (f *Federation) Certificates(ctx context.Context) (*choirv1.ListCertificatesReply, error) {
	reply, err := f.Operators().ListCertificates(ctx, &choirv1.ListCertificatesRequest{})
	if err != nil {
		return nil, Explain(err)
	}
	var certs []*x509.Certificate
	for _, r := range reply.Roots {
		// During a root rotation, a coordinator may still present the old root in the TLS
		// handshake. This reply is then the only source of the new root certificate.
		for _, der := range [][]byte{r.Certificate, r.Cross} {
			if cert, err := x509.ParseCertificate(der); err == nil {
				certs = append(certs, cert)
			}
		}
	}
	return reply, f.SaveRoots(f.Roots.Learn(certs, clock.Now()))
}

// PersonCertLifetime is how long the certificate of an operator, officer or auditor is valid.
const PersonCertLifetime = 365 * 24 * time.Hour

// Recertify reissues this context's certificate with a new root key. It does nothing if that root
// key has already signed the certificate.
func (f *Federation) Recertify(t *cli.Terminal, root *seal.Root) error {
	id, err := f.Roots.VerifyChain(f.Credential.Chain, clock.Now())
	if err != nil || id.Root == root.Fingerprint() {
		return err
	}
	chain, err := root.Certify(f.Role, f.Name, id.Key, clock.Now(), PersonCertLifetime)
	if err != nil {
		return err
	}
	if err := WritePEM(filepath.Join(f.Dir, string(f.Role)+".crt"), "CERTIFICATE",
		chain...); err != nil {
		return err
	}
	fmt.Fprintf(t.Err, "reissued the certificate of %s %s with the new root key\n", f.Role, f.Name)
	f.Credential = &seal.Credential{Chain: chain, Key: f.Credential.Key}
	return SaveIssued(f.Dir, chain[0])
}
