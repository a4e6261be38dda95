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

// createCommand is `choir token create`.
type createCommand struct {
	client.ContextFlag
	cli.OutputFlag
	Role   string            `help:"What it admits: ${enum}." enum:"node,coordinator" default:"node"`
	Label  map[string]string `help:"A label for the node, KEY=VALUE. Repeat it for several. Jobs choose nodes by their labels." placeholder:"KEY=VALUE"`
	Expiry time.Duration     `help:"How long the token is valid, at most 30d." default:"24h" aliases:"expires"`
	Uses   uint32            `help:"How many nodes each token admits, at most 100000." default:"1"`
	Count  uint32            `help:"How many tokens to make." default:"1"`
	Out    string            `help:"Write the token to FILE with mode 0600 instead of printing it. With --count, write FILE-1, FILE-2 and so on." placeholder:"FILE" type:"path"`
}

// Help is the text of --help.
func (createCommand) Help() string {
	return `A token is one line of text with the root's fingerprint, the coordinators' addresses and a secret.
Anybody who has it can join, so keep it in a file that others cannot read, and send it by a way
you trust.

With --uses, one token admits several nodes, and you can put it into a disk image or a Secret.
Each machine makes its own key and joins under the name in its configuration, or under its host
name. choir token show lists the nodes that joined; choir token revoke closes the token.

Example: choir token create --uses 500 --expires 30d --label site=ulm --out fleet.token`
}

// Run makes tokens.
func (c *createCommand) Run(ctx context.Context, t *cli.Terminal) error {
	if c.Count < 1 || c.Count > 1000 {
		return usererr.Usage(fmt.Sprintf("--count is %d, want 1 to 1000", c.Count), "")
	}
	if c.Expiry < time.Millisecond || c.Expiry > 30*24*time.Hour {
		text := fmt.Sprintf("--expiry is %v, want more than 0 and at most 30d", c.Expiry)
		return usererr.Usage(text, "")
	}
	if c.Uses < 1 || c.Uses > 100_000 || c.Uses > 1 && c.Role != "node" {
		return usererr.Usage(fmt.Sprintf("--uses is %d for a %s, want 1 to 100000 for nodes and 1 for a "+
			"coordinator", c.Uses, c.Role), "")
	}
	for key, value := range c.Label {
		if key == "" || value == "" {
			return usererr.Usage(fmt.Sprintf("--label is %s=%s, want a name and a value", key, value),
				"--label region=north")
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
		uses = 0 // coordinators of protocol 1 do not know the field
	}
	reply, err := f.Operators().CreateToken(ctx, &choirv1.CreateTokenRequest{
		LifetimeMs: uint64(c.Expiry / time.Millisecond), Labels: c.Label, Role: c.Role, Count: c.Count,
		Uses: uses,
	})
	if err != nil {
		return client.Explain(err)
	}
	if c.Uses > 1 && reply.Uses != c.Uses {
		return usererr.WithHint(errors.New("the coordinator runs an older version, which does not "+
			"support --uses"), "upgrade the coordinators; the new token is not shown, and will expire")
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
			"hint: anybody who has this line can join; --out FILE writes it to a file of mode 0600 instead")
	}
	return c.print(t, tokens, nil)
}

// outputPaths returns the files for the tokens. It checks them before a token is made, because the
// secret of a token that cannot be written is lost.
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
				"choose another file for --out; no token was made")
		}
		files = append(files, path)
	}
	probe, err := os.CreateTemp(filepath.Dir(c.Out), ".token-*")
	if err != nil {
		return nil, usererr.WithHint(fmt.Errorf("write tokens: %w", err),
			"choose a directory that you may write to for --out; no token was made")
	}
	return files, errors.Join(probe.Close(), os.Remove(probe.Name()))
}

// write writes each token to a file.
func (c *createCommand) write(t *cli.Terminal, tokens, files []string) error {
	if len(files) != len(tokens) {
		return fmt.Errorf("the coordinator sent %d tokens, want %d", len(tokens), len(files))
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
			return fmt.Errorf("the coordinator's answer: %w", err)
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
