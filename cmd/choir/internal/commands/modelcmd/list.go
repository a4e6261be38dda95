package modelcmd

import (
	"context"
	"fmt"
	"strings"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/client"
	"choir.example/internal/present/format"
	choirv1 "choir.example/proto/choir/v1"
)

// listCommand is `choir model list`.
type listCommand struct {
	client.ListFlags
	All bool `help:"Also list old deleted releases. JSON output always includes them."`
}

// recentReleases is how many of a model's newest releases are listed even if they are deleted.
const recentReleases = 10

// Help returns the detailed text for --help.
func (listCommand) Help() string { return "Example: choir model list" }

// Run lists releases.
func (c *listCommand) Run(ctx context.Context, t *cli.Terminal) error {
	seen, hidden := map[string]int{}, 0
	_, err := client.Listing[*choirv1.Release, releaseView]{
		Key: "releases", EmptyText: "no releases", Get: (*client.Federation).Releases,
		Row:  newReleaseView,
		Head: []string{"MODEL", "VERSION", "JOB", "ROUND", "VARIANTS"},
		Cells: func(r releaseView) []any {
			seen[r.Model]++
			if r.Deleted && !r.Recalled && !c.All && seen[r.Model] > recentReleases {
				hidden++
				return nil
			}
			return []any{r.Model, r.Version, r.Job, r.Round, r.variants()}
		},
	}.Print(ctx, t, c.ListFlags)
	if err == nil && hidden > 0 && !c.JSON() {
		_, err = fmt.Fprintf(t.Out, "and %s; list them with --all\n",
			format.Count(hidden, "deleted release"))
	}
	return err
}

// variants returns the text of the VARIANTS column: the names of the published variants, or
// "recalled", "deleted" or "held".
func (r *releaseView) variants() string {
	if r.Recalled {
		return "recalled"
	}
	if r.Deleted {
		return "deleted"
	}
	if r.Held != "" {
		return "held"
	}
	var published []string
	for _, v := range r.Variants {
		if v.Published {
			published = append(published, v.Name)
		}
	}
	if r.Canary != nil {
		published = append(published, fmt.Sprintf("(%d %% of the nodes)", r.Canary.Percent))
	}
	return strings.Join(published, " ")
}
