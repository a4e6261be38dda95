package upcmd

import (
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"path/filepath"
	"time"

	"choir.example/cmd/choir/internal/client"
	"choir.example/cmd/choir/internal/clock"
	"choir.example/internal/platform/pause"
	"choir.example/privacy/seal"
)

// renewDaily checks the operator's certificate once a day, so that it stays valid even if choir up
// is never restarted.
func (d *deployment) renewDaily(ctx context.Context) error {
	for pause.For(ctx, 24*time.Hour) == nil {
		if err := d.renewOperator(); err != nil {
			d.warn(err)
		}
	}
	return nil
}

// renewOperator renews the operator's certificate if it expires soon and the root key is available.
// Without the root key it does nothing; commands that open the operator's context then print
// instructions for renewing the certificate.
func (d *deployment) renewOperator() error {
	path := filepath.Join(d.folder.Context(), "operator.crt")
	chain, err := client.ReadPEM(path, "CERTIFICATE")
	if err != nil {
		return nil
	}
	old, err := x509.ParseCertificate(chain[0])
	if err != nil || old.NotAfter.Sub(clock.Now()) >= client.ExpiryWarningPeriod {
		return nil
	}
	f, err := client.Open(d.folder.Context())
	if err != nil || client.IsMarkedRevoked(f.Dir, seal.Fingerprint(old.Raw)) {
		return nil
	}
	root, err := d.rootFlags().OpenRoot(d.t, f)
	if err != nil {
		return nil
	}
	id, err := f.Roots.VerifyChain(chain, old.NotAfter)
	if err == nil {
		chain, err = root.Certify(id.Role, id.Name, id.Key, clock.Now(), client.PersonCertLifetime)
	}
	if err != nil {
		return fmt.Errorf("renew %s: %w", path, err)
	}
	d.printf("renewed the certificate of operator %s", id.Name)
	return errors.Join(client.WritePEM(path, "CERTIFICATE", chain...),
		client.SaveIssued(f.Dir, chain[0]))
}
