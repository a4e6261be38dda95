package auditcmd

import (
	"context"
	"fmt"
	"os"
	"strings"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/client"
	"choir.example/internal/usererr"
)

// logSource holds the flags of commands that read the audit log from either a coordinator or an
// audit bundle.
type logSource struct {
	client.ContextFlag
	Bundle string `help:"Read this audit bundle instead of fetching the log from a coordinator." placeholder:"FILE" type:"path"`
	Root   string `help:"Fingerprint of the federation's root certificate. Required with --bundle." placeholder:"FINGERPRINT"`
}

// load returns the verified log.
func (c *logSource) load(ctx context.Context, t *cli.Terminal) (*client.AuditLog, error) {
	if (c.Bundle == "") != (c.Root == "") {
		return nil, usererr.Usage("--bundle and --root must be used together",
			"choir audit export prints the root fingerprint")
	}
	if c.Bundle == "" {
		return client.FetchAuditLog(ctx, t, c.ContextFlag)
	}
	b, err := os.ReadFile(c.Bundle)
	if err != nil {
		return nil, usererr.WithHint(fmt.Errorf("read bundle: %w", err),
			"create a bundle with choir audit export FILE")
	}
	return client.VerifyAuditLog(c.Bundle, b, strings.ToLower(strings.TrimSpace(c.Root)))
}
