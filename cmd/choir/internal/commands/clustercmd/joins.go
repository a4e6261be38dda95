package clustercmd

import (
	"context"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/client"
	choirv1 "choir.example/proto/choir/v1"
)

// joinsCommand implements `choir cluster joins`.
type joinsCommand struct{ client.ListFlags }

// Help returns the detailed text for --help.
func (joinsCommand) Help() string { return "Example: choir cluster joins" }

// joinRow is a join request as choir cluster joins shows it.
type joinRow struct {
	Name    string `json:"name"`
	Address string `json:"address"`
	Key     string `json:"key"`
	Asked   string `json:"asked"`
}

// Run lists the join requests.
func (c *joinsCommand) Run(ctx context.Context, t *cli.Terminal) error {
	_, err := client.Listing[*choirv1.JoinStatus, joinRow]{
		Key: "joins", EmptyText: "no join requests", Get: (*client.Federation).Joins,
		Row: func(j *choirv1.JoinStatus) joinRow {
			return joinRow{j.Name, j.Address, client.KeyFingerprint(j.PublicKey), cli.Timestamp(j.TimeMs)}
		},
		Head:  []string{"COORDINATOR", "ADDRESS", "KEY FINGERPRINT", "REQUESTED"},
		Cells: func(j joinRow) []any { return []any{j.Name, j.Address, j.Key, j.Asked} },
	}.Print(ctx, t, c.ListFlags)
	return err
}
