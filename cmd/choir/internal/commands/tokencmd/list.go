package tokencmd

import (
	"context"
	"fmt"
	"time"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/client"
	"choir.example/cmd/choir/internal/clock"
	choirv1 "choir.example/proto/choir/v1"
)

// listCommand implements `choir token list`.
type listCommand struct{ client.ListFlags }

// Help returns the detailed text for --help.
func (listCommand) Help() string { return "Example: choir token list" }

// Run lists tokens.
func (c *listCommand) Run(ctx context.Context, t *cli.Terminal) error {
	_, err := client.Listing[*choirv1.TokenStatus, tokenRow]{
		Key: "tokens", EmptyText: "no tokens", Get: (*client.Federation).Tokens, Row: newTokenRow,
		Head: []string{"TOKEN", "ROLE", "STATE", "USED BY", "EXPIRES", "LABELS"},
		Cells: func(r tokenRow) []any {
			return []any{r.ID, r.Role, r.State, r.usedBy(), r.Expires, cli.FormatPairs(r.Labels)}
		},
	}.Print(ctx, t, c.ListFlags)
	return err
}

// tokenRow is the JSON form of a token.
type tokenRow struct {
	ID       string            `json:"id"`
	Role     string            `json:"role"`
	Labels   map[string]string `json:"labels"`
	Expires  string            `json:"expires"`
	State    string            `json:"state"`
	UsedBy   string            `json:"used_by"`
	Incident bool              `json:"incident"`
	// Uses is the number of nodes that may join with the token. It is omitted for a single-use
	// token.
	Uses     uint32 `json:"uses,omitempty"`
	Admitted uint32 `json:"admitted,omitempty"`
}

func newTokenRow(k *choirv1.TokenStatus) tokenRow {
	r := tokenRow{k.Id, k.Role, k.Labels, cli.Timestamp(k.ExpiresMs), tokenState(k, clock.Now()),
		k.UsedBy, k.Incident, k.Uses, k.Admitted}
	if r.Labels == nil {
		r.Labels = map[string]string{}
	}
	return r
}

func (r tokenRow) usedBy() string {
	if r.Uses > 0 {
		return fmt.Sprintf("%d of %d nodes", r.Admitted, r.Uses)
	}
	return r.UsedBy
}

func tokenState(k *choirv1.TokenStatus, now time.Time) string {
	switch {
	case k.Incident:
		return "incident"
	case k.Revoked:
		return "revoked"
	case k.UsedBy != "" || k.Uses > 0 && k.Admitted == k.Uses:
		return "used"
	case now.UnixMilli() >= k.ExpiresMs:
		return "expired"
	}
	return "open"
}
