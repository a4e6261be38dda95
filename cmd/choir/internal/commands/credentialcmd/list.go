package credentialcmd

import (
	"context"
	"crypto/x509"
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
	"choir.example/privacy/seal"
)

// listCommand implements `choir credential list`.
type listCommand struct {
	client.ContextFlag
	cli.OutputFlag
}

// Help returns the detailed text for --help.
func (listCommand) Help() string {
	return `Lists your own credential and those that were issued from this context. Coordinators keep no list
of users: they trust any certificate signed by the root key. Operators also see which credentials
the federation has revoked. If no coordinator responds, the command prints a notice and shows only
the revocations made from this context.

Example: choir credential list`
}

// certificateView describes a user's certificate in the command's output.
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
	case cert.NotAfter.Sub(now) < client.ExpiryWarningPeriod:
		v.State = "expires soon"
	}
	return v
}

// Run lists credentials.
func (c *listCommand) Run(ctx context.Context, t *cli.Terminal) error {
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
	revoked, why := c.fetchRevoked(ctx, t)
	for i, v := range views {
		if revoked[v.Fingerprint] || client.IsMarkedRevoked(dir, v.Fingerprint) {
			views[i].State = "revoked"
		}
	}
	if why != nil {
		fmt.Fprintf(t.Err, "cannot check for revocations made from other contexts: %s\n", why)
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

// fetchRevoked fetches the fingerprints of revoked certificates, with a timeout of a few seconds.
// It returns a nil map if no coordinator responds or if the user is not an operator.
func (c *listCommand) fetchRevoked(ctx context.Context, t *cli.Terminal) (map[string]bool, error) {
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
	for _, fingerprint := range reply.Revoked {
		out[hex.EncodeToString(fingerprint)] = true
	}
	return out, nil
}
