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

// logSource are the flags of commands that read the audit log from a coordinator or a bundle.
type logSource struct {
	client.ContextFlag
	Bundle string `help:"Read this bundle instead of asking a coordinator." placeholder:"FILE" type:"path"`
	Root   string `help:"With --bundle: the fingerprint of the federation's root." placeholder:"FINGERPRINT"`
}

// load returns the verified log.
func (c *logSource) load(ctx context.Context, t *cli.Terminal) (*client.AuditLog, error) {
	if (c.Bundle == "") != (c.Root == "") {
		return nil, usererr.Usage("--bundle and --root go together", "choir audit export prints the root")
	}
	if c.Bundle == "" {
		return client.FetchAuditLog(ctx, t, c.ContextFlag)
	}
	b, err := os.ReadFile(c.Bundle)
	if err != nil {
		return nil, usererr.WithHint(fmt.Errorf("read bundle: %w", err),
			"choir audit export FILE writes one")
	}
	return client.VerifyAuditLog(c.Bundle, b, strings.ToLower(strings.TrimSpace(c.Root)))
}
