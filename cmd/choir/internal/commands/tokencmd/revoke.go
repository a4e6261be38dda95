package tokencmd

import (
	"context"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/client"
	"choir.example/internal/usererr"
	choirv1 "choir.example/proto/choir/v1"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// tokenRevokeError adds a hint to an error from the RevokeToken call.
func tokenRevokeError(err error) error {
	switch status.Code(err) {
	case codes.NotFound:
		return usererr.WithHint(client.Explain(err), "list the tokens with choir token list")
	case codes.FailedPrecondition:
		return usererr.WithHint(client.Explain(err),
			"to remove a member, use choir cluster revoke NODE or choir cluster remove COORDINATOR")
	}
	return client.Explain(err)
}

// revokeCommand implements `choir token revoke`.
type revokeCommand struct{ tokenFlags }

// Help returns the detailed text for --help.
func (revokeCommand) Help() string { return "Example: choir token revoke 4f1c09ab77d2e310" }

// Run revokes a token.
func (c *revokeCommand) Run(ctx context.Context, t *cli.Terminal) error {
	f, err := c.Open(t)
	if err != nil {
		return err
	}
	if _, err := f.Operators().RevokeToken(ctx, &choirv1.RevokeTokenRequest{Id: c.ID}); err != nil {
		return tokenRevokeError(err)
	}
	return c.PrintResult(t, t.Err, map[string]any{"id": c.ID, "state": "revoked"},
		"token %s is revoked",
		c.ID)
}
