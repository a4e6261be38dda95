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

// FailedChecks names the checks that failed.
func FailedChecks(r audit.Report) string {
	var names []string
	for _, c := range r.Checks {
		if !c.OK {
			names = append(names, c.Name)
		}
	}
	return strings.Join(names, ", ")
}

// NewerLogHint is the hint for a log that this program cannot read to its end.
const NewerLogHint = "the log has records that this program does not know; use the coordinators' " +
	"release of choir, and rely on the log only if that verifies it"

// AuditLog is a coordinator's audit log, verified with the context's root.
type AuditLog struct {
	Bundle  []byte
	Records []audit.Record
	Root    string // fingerprint of the root that verified it
	AsOf    string // last day of the log, as in 2026-03-31
}

// FetchAuditLog fetches the log. It is an error if the log does not verify.
func FetchAuditLog(ctx context.Context, t *cli.Terminal, c ContextFlag) (*AuditLog, error) {
	f, err := c.Open(t)
	if err != nil {
		return nil, err
	}
	return FetchAuditLogFrom(ctx, t, f)
}

// FetchAuditLogFrom is FetchAuditLog for an open federation.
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

// VerifyAuditLog verifies and decodes a bundle. name is for errors.
func VerifyAuditLog(name string, b []byte, root string) (*AuditLog, error) {
	r := audit.Verify(b, root, clock.Now())
	if !r.OK {
		err := fmt.Errorf("%s does not verify: %s", name, FailedChecks(r))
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
