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
	"sync/atomic"
	"time"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/clock"
	"choir.example/cmd/choir/internal/upfolder"
	"choir.example/internal/config/yamlfile"
	"choir.example/internal/platform/osfile"
	"choir.example/internal/present/advice"
	"choir.example/internal/rpc"
	"choir.example/internal/usererr"
	"choir.example/privacy/seal"
)

// ContextFlag adds the --context flag, which selects the context directory, to a command.
type ContextFlag struct {
	Context string `help:"Directory with the coordinators' addresses and your credential. Default: ~/.config/choir. If you are in a choir up directory, the default is that federation's context." placeholder:"DIR" env:"CHOIR_CONTEXT"`
}

// Dir returns the context directory.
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
			"specify the context directory with --context DIR or CHOIR_CONTEXT")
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
	f.Reader = advice.Context{Role: string(f.Role), Dir: c.Context}
	f.warnAboutExpiry(t, clock.Now())
	return f, nil
}

// ContextFile holds the contents of context.yaml.
type ContextFile struct {
	Cluster   string   `yaml:"cluster"`
	Root      string   `yaml:"root"`
	Addresses []string `yaml:"addresses"`
}

// Federation is a client for the federation that a context describes. It authenticates with the
// user's credential.
type Federation struct {
	ContextFile
	Dir             string
	RootCertificate *x509.Certificate // the current root certificate
	Roots           seal.Lineage      // all known root certificates, oldest first
	Messages        io.Writer         // receives notices about root rotations and slow coordinators
	Role            seal.Role
	Name            string
	Credential      *seal.Credential
	unresponsive    sync.Map       // addresses that have failed to respond during this command
	floorChecked    atomic.Bool    // the federation is known to have adopted protocol.Floor
	Reader          advice.Context // completes the commands that are printed as advice
	Dial            rpc.Dialer     // nil means TCP
}

const contextHint = "specify a context directory with --context DIR or CHOIR_CONTEXT. If you use " +
	"choir up, change to the federation's directory. If this machine has no context, copy one from " +
	"another machine; choir coordinator --bootstrap creates the first context"

// Open reads a context without its credential.
func Open(dir string) (*Federation, error) {
	f := &Federation{Dir: dir, Messages: io.Discard}
	path := filepath.Join(dir, "context.yaml")
	switch err := yamlfile.Read(path, &f.ContextFile); {
	case errors.Is(err, os.ErrNotExist):
		hint := contextHint
		if _, err := os.Stat(filepath.Join(dir, "node.yaml")); err == nil {
			hint = "this machine only runs a node (see choir node status). Run the command on an " +
				"operator's machine, or pass a copy of the operator's context with --context DIR"
		}
		return nil, usererr.WithHint(fmt.Errorf("no context found in %s", dir), hint)
	case err != nil:
		return nil, fmt.Errorf("read context: %w", err)
	}
	if len(f.Addresses) == 0 {
		return nil, usererr.WithHint(fmt.Errorf("%s: the addresses list is empty", path),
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
			"copy root.crt from another context of this federation")
	}
	f.RootCertificate = f.Roots.Present()
	got := seal.Fingerprint(f.RootCertificate.Raw)
	if _, ok := f.Roots.Find(strings.ToLower(f.Root)); ok {
		// If Save was interrupted, root.crt may already have a new root certificate while
		// context.yaml still names the old one. Use the new certificate.
		f.Root = got
	}
	if !strings.EqualFold(got, f.Root) {
		return nil, usererr.WithHint(fmt.Errorf("%s contains root certificate %s, but context.yaml "+
			"expects %s",
			filepath.Join(dir, "root.crt"), got, f.Root),
			"either root.crt or context.yaml belongs to another federation; copy both files again")
	}
	return f, nil
}

// PersonRoles lists the user roles, in the order in which a context is searched for a credential.
var PersonRoles = []seal.Role{seal.RoleOperator, seal.RoleOfficer, seal.RoleAuditor,
	seal.RoleEnroller}

// LoadCredential reads the user's certificate and key from the context.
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
			return usererr.WithHint(fmt.Errorf("credential %s: the key file does not match the "+
				"certificate, or the certificate's role (%s) does not match its file name", crt, id.Role),
				"restore the matching certificate and key")
		}
		f.Role, f.Name, f.Credential = role, id.Name, &seal.Credential{Chain: chain, Key: key}
		return nil
	}
	return usererr.WithHint(fmt.Errorf("no credential found in %s: expected operator.crt and "+
		"operator.key, or the same files for an officer or auditor", f.Dir),
		"ask the holder of the root key to run choir credential create operator --name NAME")
}

// CredentialHint returns the hint for a certificate that failed verification, or "" if there is no
// hint.
func CredentialHint(err error, role seal.Role) string {
	switch {
	case errors.Is(err, seal.ErrExpired):
		return fmt.Sprintf("check this machine's clock, which shows %s. If it is correct, renew the "+
			"credential with the root key: choir credential create %s --renew --root-key FILE",
			clock.NowText(), role)
	case errors.Is(err, seal.ErrForeign):
		return "the credential belongs to another federation; use that federation's context"
	}
	return ""
}

// ExpiryWarningPeriod is how long before a certificate expires that commands start to warn about
// it.
const ExpiryWarningPeriod = 30 * 24 * time.Hour

// warnAboutExpiry prints a warning if the credential expires soon.
func (f *Federation) warnAboutExpiry(t *cli.Terminal, now time.Time) {
	leaf, err := x509.ParseCertificate(f.Credential.Chain[0])
	if err != nil || leaf.NotAfter.Sub(now) >= ExpiryWarningPeriod {
		return
	}
	fmt.Fprintf(t.Err, "choir: warning: the certificate of %s %s expires on %s\nhint: renew it with "+
		"the root key: choir credential create %s --renew --root-key FILE\n",
		f.Role, f.Name, leaf.NotAfter.UTC().Format("2006-01-02 15:04 MST"), f.Role)
}

// Save writes context.yaml and root.crt.
func Save(dir string, f ContextFile, roots seal.Lineage) error {
	if err := osfile.MkdirAll(dir); err != nil {
		return fmt.Errorf("write context: %w", err)
	}
	var b strings.Builder
	fmt.Fprintf(&b, "# The federation that choir commands connect to. Written by choir; you may "+
		"edit the addresses.\ncluster: %q\nroot: %s # fingerprint of root.crt\naddresses:\n", f.Cluster,
		f.Root)
	for _, a := range f.Addresses {
		fmt.Fprintf(&b, "  - %q\n", a)
	}
	row := roots.Row()
	slices.Reverse(row) // root.crt lists the current root certificate first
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
