package tokencmd

import (
	"context"
	"fmt"
	"slices"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/client"
	"choir.example/cmd/choir/internal/view"
	"choir.example/internal/usererr"
	choirv1 "choir.example/proto/choir/v1"
)

// tokenFlags holds the flags of the commands that act on a single token.
type tokenFlags struct {
	client.ContextFlag
	cli.OutputFlag
	ID string `arg:"" help:"The token's ID, as shown by choir token list."`
}

// showCommand implements `choir token show`.
type showCommand struct{ tokenFlags }

// Help returns the detailed text for --help.
func (showCommand) Help() string { return "Example: choir token show 4f1c09ab77d2e310" }

// Run shows a token.
func (c *showCommand) Run(ctx context.Context, t *cli.Terminal) error {
	f, err := c.Open(t)
	if err != nil {
		return err
	}
	tokens, err := f.Tokens(ctx)
	if err != nil {
		return client.Explain(err)
	}
	i := slices.IndexFunc(tokens, func(k *choirv1.TokenStatus) bool { return k.Id == c.ID })
	if i < 0 {
		return usererr.WithHint(fmt.Errorf("token %q does not exist", c.ID),
			"list the tokens with choir token list")
	}
	nodes, err := f.Nodes(ctx)
	if err != nil {
		return client.Explain(err)
	}
	r, names := newTokenRow(tokens[i]), []string{}
	tab := cli.NewTable("NODE", "STATE")
	for _, n := range nodes {
		if n.Token == c.ID {
			names = append(names, n.Name)
			tab.Add(n.Name, view.NodeState(n))
		}
	}
	if c.JSON() {
		return cli.PrintJSON(t.Out, struct {
			tokenRow
			Nodes []string `json:"nodes"`
		}{r, names})
	}
	fmt.Fprintf(t.Out, "%s: %s, role %s, expiry %s\n", r.ID, r.State, r.Role, r.Expires)
	if by := r.usedBy(); by != "" {
		fmt.Fprintf(t.Out, "used by %s\n", by)
	}
	if len(names) == 0 {
		return nil
	}
	return tab.Print(t.Out, "")
}
