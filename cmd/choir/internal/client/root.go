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

// RootFlags are the flags for the root key's file and its passphrase.
type RootFlags struct {
	RootKey    string `name:"root-key" help:"The root key file, encrypted with age. Keep it away from the coordinators." placeholder:"FILE" default:"root.key" type:"path"`
	Passphrase string `name:"passphrase-file" help:"File of mode 0600 with the root key's passphrase in its first line; - is standard input. Without this flag you are asked." placeholder:"FILE" env:"CHOIR_PASSPHRASE_FILE"`
}

// ReadPassphrase reads or asks for the root key's passphrase.
func (r *RootFlags) ReadPassphrase(t *cli.Terminal, fresh bool) (string, error) {
	if r.Passphrase != "" {
		return cli.ReadSecretLine("passphrase file", r.Passphrase)
	}
	return cli.AskPassphrase(t, "passphrase of "+r.RootKey, fresh)
}

// ReadKey reads the root key.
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

// OpenRoot opens the root key file and checks that it is this federation's.
func (r *RootFlags) OpenRoot(t *cli.Terminal, f *Federation) (*seal.Root, error) {
	root, err := r.ReadKey(t)
	if err != nil {
		return nil, err
	}
	if f.IsEarlierRoot(root.Certificate()) {
		return nil, usererr.WithHint(fmt.Errorf("%s is the root key %s, which was replaced by %s",
			r.RootKey,
			root.Fingerprint(), f.Root), "use --root-key with the key that choir cluster rotate-root made")
	}
	if got := root.Fingerprint(); !strings.EqualFold(got, f.Root) {
		return nil, usererr.WithHint(fmt.Errorf("%s is the root key %s, but this federation has %s",
			r.RootKey, got, f.Root), "use --root-key with the key of this federation")
	}
	return root, nil
}

// contextMutex guards changes of the context in handshakes, because the console makes several
// connections at once.
var contextMutex sync.Mutex

// TLS is the configuration for a connection to a coordinator. If the federation has a new root, the
// handshake stores it in the context.
func (f *Federation) TLS(proto string) *tls.Config {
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

// SaveRoots stores new roots in the context and prints a note.
func (f *Federation) SaveRoots(roots seal.Lineage) error {
	if roots.Len() <= f.Roots.Len() {
		return nil
	}
	was := f.Root
	f.Roots, f.RootCertificate, f.Root = roots, roots.Present(), seal.Fingerprint(roots.Present().Raw)
	fmt.Fprintf(f.Messages,
		"federation %s has a new root, certified by the old one\n  was  %s\n  is   %s\n", f.Cluster, was,
		f.Root)
	if err := Save(f.Dir, f.ContextFile, roots); err != nil {
		// the next command will try again
		fmt.Fprintf(f.Messages, "choir: warning: cannot store the new root in the context: %v\n", err)
	}
	return nil
}

// IsEarlierRoot reports whether the certificate belongs to a root that was replaced.
func (f *Federation) IsEarlierRoot(root *x509.Certificate) bool {
	found, ok := f.Roots.Find(seal.Fingerprint(root.Raw))
	return ok && !found.Equal(f.RootCertificate)
}

// Certificates fetches the certificates of roots and coordinators and the keys of officers.
func (f *Federation) Certificates(ctx context.Context) (*choirv1.ListCertificatesReply, error) {
	reply, err := f.Operators().ListCertificates(ctx, &choirv1.ListCertificatesRequest{})
	if err != nil {
		return nil, Explain(err)
	}
	var certs []*x509.Certificate
	for _, r := range reply.Roots {
		// a coordinator that does not use the new root yet shows it only here
		for _, der := range [][]byte{r.Certificate, r.Cross} {
			if cert, err := x509.ParseCertificate(der); err == nil {
				certs = append(certs, cert)
			}
		}
	}
	return reply, f.SaveRoots(f.Roots.Learn(certs, clock.Now()))
}

// PersonCertLifetime is how long a person's certificate is valid.
const PersonCertLifetime = 365 * 24 * time.Hour

// Recertify certifies the credential of this context with a new root, unless it has been.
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
	fmt.Fprintf(t.Err, "the new root has certified %s %s\n", f.Role, f.Name)
	f.Credential = &seal.Credential{Chain: chain, Key: f.Credential.Key}
	return SaveIssued(f.Dir, chain[0])
}
