package tokencmd

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/client"
	"choir.example/internal/usererr"
	"choir.example/privacy/seal"
	choirv1 "choir.example/proto/choir/v1"
)

// createCommand implements `choir token create`.
type createCommand struct {
	client.ContextFlag
	cli.OutputFlag
	Role   string            `help:"Role of the machine that joins with the token: ${enum}." enum:"node,device,coordinator" default:"node"`
	Label  map[string]string `help:"Label to give the node; repeat the flag for several. Jobs can select nodes by label." placeholder:"KEY=VALUE"`
	Expiry time.Duration     `help:"How long the token is valid, at most 30d." default:"24h" aliases:"expires"`
	Uses   uint32            `help:"Number of nodes that can join with each token, at most 100000." default:"1"`
	Count  uint32            `help:"Number of tokens to create." default:"1"`
	Out    string            `help:"Write the token to FILE with mode 0600 instead of printing it. With --count, write FILE-1, FILE-2 and so on." placeholder:"FILE" type:"path"`
}

// Help returns the detailed text for --help.
func (createCommand) Help() string {
	return `A token is one line of text that contains the federation's root fingerprint, the coordinators'
addresses and a secret. Anyone who has the token can join, so keep it in a file that others cannot
read, and send it over a trusted channel.

With --uses, several nodes can join with the same token, so you can put it in a disk image or a
Kubernetes Secret. Each machine generates its own key and joins under the name in its configuration,
or else under its host name. choir token show lists the nodes that have joined, and
choir token revoke prevents further use of the token.

With --role device, the token admits one installation of a mobile app. The app's server can create
such tokens with an enroller credential. choir token list omits them.

Example: choir token create --uses 500 --expires 30d --label site=ulm --out fleet.token`
}

// Run creates the tokens and prints them or writes them to files.
func (c *createCommand) Run(ctx context.Context, t *cli.Terminal) error {
	if c.Count < 1 || c.Count > 1000 {
		return usererr.Usage(fmt.Sprintf("--count is %d; expected 1 to 1000", c.Count), "")
	}
	if c.Expiry < time.Millisecond || c.Expiry > 30*24*time.Hour {
		text := fmt.Sprintf("--expiry is %v; expected more than 0 and at most 30d", c.Expiry)
		return usererr.Usage(text, "")
	}
	if c.Uses < 1 || c.Uses > 100_000 || c.Uses > 1 && c.Role != "node" {
		return usererr.Usage(fmt.Sprintf("--uses is %d for a %s token; expected 1 to 100000 for nodes, "+
			"or 1 for a coordinator or device", c.Uses, c.Role), "")
	}
	for key, value := range c.Label {
		if key == "" || value == "" {
			return usererr.Usage(fmt.Sprintf("--label is %s=%s; expected both a name and a value",
				key, value),
				"for example, --label region=north")
		}
	}
	files, err := c.outputPaths()
	if err != nil {
		return err
	}
	f, err := c.Open(t)
	if err != nil {
		return err
	}
	uses := c.Uses
	if uses == 1 {
		// Send 0 for a single-use token. The replicated state stores such a token that way.
		uses = 0
	}
	reply, err := f.Operators().CreateToken(ctx, &choirv1.CreateTokenRequest{
		LifetimeMs: uint64(c.Expiry / time.Millisecond), Labels: c.Label, Role: c.Role, Count: c.Count,
		Uses: uses,
	})
	if err != nil {
		return client.Explain(err)
	}
	tokens := reply.Tokens
	if len(tokens) == 0 {
		tokens = []string{reply.Token}
	}
	if c.Out != "" {
		return c.write(t, tokens, files)
	}
	if cli.IsTerminal(t.Out) {
		defer fmt.Fprintln(t.Err,
			"hint: anyone who has this token can join; use --out FILE to write it to a file with mode "+
				"0600 instead")
	}
	return c.print(t, tokens, nil)
}

// outputPaths returns the paths of the token files and checks that they can be created. The check
// comes before the tokens are requested, because a token's secret is lost if it cannot be written.
func (c *createCommand) outputPaths() (files []string, err error) {
	if c.Out == "" {
		return nil, nil
	}
	for i := range c.Count {
		path := c.Out
		if c.Count > 1 {
			ext := filepath.Ext(c.Out)
			path = fmt.Sprintf("%s-%d%s", strings.TrimSuffix(c.Out, ext), i+1, ext)
		}
		if _, err := os.Lstat(path); err == nil {
			return nil, usererr.WithHint(fmt.Errorf("%s already exists", path),
				"choose another file for --out; no token was created")
		}
		files = append(files, path)
	}
	probe, err := os.CreateTemp(filepath.Dir(c.Out), ".token-*")
	if err != nil {
		return nil, usererr.WithHint(fmt.Errorf("write tokens: %w", err),
			"choose a writable directory for --out; no token was created")
	}
	return files, errors.Join(probe.Close(), os.Remove(probe.Name()))
}

// write writes each token to its own file.
func (c *createCommand) write(t *cli.Terminal, tokens, files []string) error {
	if len(files) != len(tokens) {
		return fmt.Errorf("the coordinator sent %d tokens; expected %d", len(tokens), len(files))
	}
	for i, token := range tokens {
		if err := seal.WriteFile(files[i], []byte(token+"\n")); err != nil {
			return err
		}
	}
	return c.print(t, tokens, files)
}

func (c *createCommand) print(t *cli.Terminal, tokens, files []string) error {
	type made struct {
		ID      string `json:"id"`
		Token   string `json:"token,omitempty"`
		File    string `json:"file,omitempty"`
		Expires string `json:"expires"`
	}
	all := []made{}
	for i, text := range tokens {
		token, err := seal.ParseToken(text)
		if err != nil {
			return fmt.Errorf("parse the coordinator's response: %w", err)
		}
		m := made{ID: token.ID, Token: text, Expires: token.Expires.UTC().Format(time.RFC3339)}
		if files != nil {
			m.Token, m.File = "", files[i]
		}
		all = append(all, m)
	}
	if c.JSON() {
		return cli.PrintJSON(t.Out, map[string]any{"tokens": all})
	}
	for _, m := range all {
		line := m.Token
		if m.File != "" {
			line = m.File
		}
		if _, err := fmt.Fprintln(t.Out, line); err != nil {
			return err
		}
	}
	return nil
}
