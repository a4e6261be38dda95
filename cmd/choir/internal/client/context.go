package client

import (
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/clock"
	"choir.example/cmd/choir/internal/upfolder"
	"choir.example/internal/config/yamlfile"
	"choir.example/internal/platform/osfile"
	"choir.example/internal/rpc"
	"choir.example/internal/usererr"
	"choir.example/privacy/seal"
)

// ContextFlag is the flag --context.
type ContextFlag struct {
	Context string `help:"Directory with the cluster's addresses and your credential. Default: the one of choir up inside its folder, else ~/.config/choir." placeholder:"DIR" env:"CHOIR_CONTEXT"`
}

// Dir is the context's directory.
func (c ContextFlag) Dir() (string, error) {
	if c.Context != "" {
		return c.Context, nil
	}
	switch folder, err := upfolder.Find(); {
	case err != nil:
		return "", err
	case folder != "":
		return folder.Context(), nil
	}
	base, err := os.UserConfigDir()
	if err != nil {
		return "", usererr.Usage(fmt.Sprintf("cannot find the context: %v", err),
			"give its directory with --context DIR or CHOIR_CONTEXT")
	}
	return filepath.Join(base, "choir"), nil
}

// Open reads the context and the credential in it.
func (c ContextFlag) Open(t *cli.Terminal) (*Federation, error) {
	dir, err := c.Dir()
	if err != nil {
		return nil, err
	}
	f, err := Open(dir)
	if err != nil {
		return nil, err
	}
	f.Messages, f.Dial = t.Err, t.Dial
	if err := f.LoadCredential(); err != nil {
		return nil, err
	}
	f.warnAboutExpiry(t, clock.Now())
	return f, nil
}

// ContextFile is context.yaml.
type ContextFile struct {
	Cluster   string   `yaml:"cluster"`
	Root      string   `yaml:"root"`
	Addresses []string `yaml:"addresses"`
}

// Federation is an opened context: a client with the credential of a person.
type Federation struct {
	ContextFile
	Dir             string
	RootCertificate *x509.Certificate // the current root
	Roots           seal.Lineage      // all known roots, the oldest first
	Messages        io.Writer         // for notes about new roots and slow coordinators
	Role            seal.Role
	Name            string
	Credential      *seal.Credential
	unresponsive    sync.Map   // addresses that have not answered this command
	Dial            rpc.Dialer // nil: TCP
}

const contextHint = "choir coordinator --bootstrap writes a context; copy one, or give its " +
	"directory with --context DIR or CHOIR_CONTEXT. After choir up, change to its folder"

// Open reads a context without its credential.
func Open(dir string) (*Federation, error) {
	f := &Federation{Dir: dir, Messages: io.Discard}
	path := filepath.Join(dir, "context.yaml")
	switch err := yamlfile.Read(path, &f.ContextFile); {
	case errors.Is(err, os.ErrNotExist):
		hint := contextHint
		if _, err := os.Stat(filepath.Join(dir, "node.yaml")); err == nil {
			hint = "this machine has only a node, which choir node status shows. Run the command on " +
				"an operator's machine, or give a copy of its context with --context DIR"
		}
		return nil, usererr.WithHint(fmt.Errorf("no context in %s", dir), hint)
	case err != nil:
		return nil, fmt.Errorf("read context: %w", err)
	}
	if len(f.Addresses) == 0 {
		return nil, usererr.WithHint(fmt.Errorf("%s: addresses is empty", path),
			"list the coordinators' addresses, such as [10.0.0.1:7100]")
	}
	der, err := ReadPEM(filepath.Join(dir, "root.crt"), "CERTIFICATE")
	if err != nil {
		return nil, fmt.Errorf("read context: %w", err)
	}
	slices.Reverse(der)
	if f.Roots, err = seal.Recall(der...); err != nil {
		return nil, usererr.WithHint(fmt.Errorf("read context: %s: %w", filepath.Join(dir, "root.crt"),
			err),
			"copy it again from another context of this federation")
	}
	f.RootCertificate = f.Roots.Present()
	got := seal.Fingerprint(f.RootCertificate.Raw)
	if _, ok := f.Roots.Find(strings.ToLower(f.Root)); ok {
		f.Root = got // an interrupted Save has written root.crt, but not context.yaml
	}
	if !strings.EqualFold(got, f.Root) {
		return nil, usererr.WithHint(fmt.Errorf("%s holds the root %s, but context.yaml names %s",
			filepath.Join(dir, "root.crt"), got, f.Root),
			"one of them belongs to another federation; copy both again")
	}
	return f, nil
}

// PersonRoles are the roles of people, in the order in which a context is searched for their
// credentials.
var PersonRoles = []seal.Role{seal.RoleOperator, seal.RoleOfficer, seal.RoleAuditor}

// LoadCredential reads the person's certificate and key from the context.
func (f *Federation) LoadCredential() error {
	for _, role := range PersonRoles {
		crt := filepath.Join(f.Dir, string(role)+".crt")
		chain, err := ReadPEM(crt, "CERTIFICATE")
		if errors.Is(err, os.ErrNotExist) {
			continue
		}
		if err != nil {
			return fmt.Errorf("read credential: %w", err)
		}
		key, err := ReadKey(filepath.Join(f.Dir, string(role)+".key"))
		if err != nil {
			return err
		}
		id, err := f.Roots.VerifyChain(chain, clock.Now())
		if err != nil {
			return usererr.WithHint(fmt.Errorf("credential %s: %w", crt, err), CredentialHint(err, role))
		}
		if !id.Key.Equal(key.Public()) || id.Role != role {
			return usererr.WithHint(fmt.Errorf("credential %s: the key beside it does not match, or the "+
				"certificate is for role %s", crt, id.Role),
				"restore the certificate and the key that were made together")
		}
		f.Role, f.Name, f.Credential = role, id.Name, &seal.Credential{Chain: chain, Key: key}
		return nil
	}
	return usererr.WithHint(fmt.Errorf("no credential in %s: want operator.crt and operator.key, or "+
		"an officer's or auditor's", f.Dir),
		"ask the person who has the root key for one: choir credential create operator --name NAME")
}

// CredentialHint says what to do about a certificate that does not verify.
func CredentialHint(err error, role seal.Role) string {
	switch {
	case errors.Is(err, seal.ErrExpired):
		return fmt.Sprintf("check this machine's clock: it shows %s. If it is right, renew the "+
			"credential with the root key: choir credential create %s --renew --root-key FILE",
			clock.NowText(), role)
	case errors.Is(err, seal.ErrForeign):
		return "it belongs to another federation; use the context of that federation"
	}
	return ""
}

// ExpiryWarningPeriod is how long before a certificate expires its owner is warned.
const ExpiryWarningPeriod = 30 * 24 * time.Hour

// warnAboutExpiry prints a warning if the credential expires soon.
func (f *Federation) warnAboutExpiry(t *cli.Terminal, now time.Time) {
	leaf, err := x509.ParseCertificate(f.Credential.Chain[0])
	if err != nil || leaf.NotAfter.Sub(now) >= ExpiryWarningPeriod {
		return
	}
	fmt.Fprintf(t.Err, "choir: warning: the certificate of %s %s ends on %s\n"+
		"hint: renew it with the root key: choir credential create %s --renew --root-key FILE\n",
		f.Role, f.Name, leaf.NotAfter.UTC().Format("2006-01-02 15:04 MST"), f.Role)
}

// Save writes context.yaml and root.crt.
func Save(dir string, f ContextFile, roots seal.Lineage) error {
	if err := osfile.MkdirAll(dir); err != nil {
		return fmt.Errorf("write context: %w", err)
	}
	var b strings.Builder
	fmt.Fprintf(&b, "# The federation that choir's commands talk to. Written by choir; you may "+
		"edit the addresses.\ncluster: %q\nroot: %s # fingerprint of root.crt\naddresses:\n", f.Cluster,
		f.Root)
	for _, a := range f.Addresses {
		fmt.Fprintf(&b, "  - %q\n", a)
	}
	row := roots.Row()
	slices.Reverse(row) // the current root comes first
	if err := WritePEM(filepath.Join(dir, "root.crt"), "CERTIFICATE", row...); err != nil {
		return err
	}
	return seal.WriteFile(filepath.Join(dir, "context.yaml"), []byte(b.String()))
}

// SaveAddresses stores the coordinators' addresses in the context, for later commands.
func (f *Federation) SaveAddresses(addresses []string) error {
	addresses = slices.Clone(addresses)
	slices.Sort(addresses)
	if len(addresses) == 0 || slices.Equal(addresses, f.Addresses) {
		return nil
	}
	f.Addresses = addresses
	return Save(f.Dir, f.ContextFile, f.Roots)
}
