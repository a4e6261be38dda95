package client

import (
	"context"
	"fmt"
	"strings"
	"time"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/clock"
	"choir.example/internal/usererr"
	"choir.example/privacy/audit"
	choirv1 "choir.example/proto/choir/v1"
)

// FailedChecks returns the names of the report's failed checks, separated by commas.
func FailedChecks(r audit.Report) string {
	var names []string
	for _, c := range r.Checks {
		if !c.OK {
			names = append(names, c.Name)
		}
	}
	return strings.Join(names, ", ")
}

// NewerLogHint is the hint for an audit log with records that this version of choir cannot read.
const NewerLogHint = "the log contains records that this version of choir does not recognise. " +
	"Verify the log with the same version of choir as the coordinators, and do not trust the log " +
	"until it passes"

// AuditLog is a coordinator's audit log that has been verified against the context's root
// certificate.
type AuditLog struct {
	Bundle  []byte
	Records []audit.Record
	Root    string // fingerprint of the root certificate used for verification
	AsOf    string // last day that the log covers, such as 2026-03-31
}

// FetchAuditLog downloads and verifies the audit log. It returns an error if verification fails.
func FetchAuditLog(ctx context.Context, t *cli.Terminal, c ContextFlag) (*AuditLog, error) {
	f, err := c.Open(t)
	if err != nil {
		return nil, err
	}
	return FetchAuditLogFrom(ctx, t, f)
}

// FetchAuditLogFrom is like FetchAuditLog but uses a Federation that is already open.
func FetchAuditLogFrom(ctx context.Context, t *cli.Terminal, f *Federation) (*AuditLog, error) {
	stream, err := f.Operators().GetBundle(ctx, &choirv1.BundleRequest{})
	if err != nil {
		return nil, Explain(err)
	}
	meter := cli.NewMeter(t.Err, "fetching the audit log")
	b, err := ReadBlob(stream.Recv, meter.Bytes)
	meter.Finish()
	if err != nil {
		return nil, err
	}
	f.RefreshAddresses(ctx)
	return VerifyAuditLog("the coordinator's audit log", b, f.Root)
}

// VerifyAuditLog verifies and decodes an audit bundle. The name argument identifies the bundle in
// error messages.
func VerifyAuditLog(name string, b []byte, root string) (*AuditLog, error) {
	r := audit.Verify(b, root, clock.Now())
	if !r.OK {
		err := fmt.Errorf("%s failed verification: %s", name, FailedChecks(r))
		if r.Newer {
			err = usererr.WithHint(err, NewerLogHint)
		}
		return nil, err
	}
	bundle, err := audit.DecodeBundle(b)
	if err != nil {
		return nil, err
	}
	records, err := bundle.Decoded()
	return &AuditLog{b, records, root, r.AsOf.Format(time.DateOnly)}, err
}
