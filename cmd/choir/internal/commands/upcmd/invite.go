package upcmd

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/client"
	"choir.example/cmd/choir/internal/localnode"
	"choir.example/cmd/choir/internal/upfolder"
	"choir.example/internal/config/setting"
	"choir.example/internal/data/dialects"
	"choir.example/internal/present/names"
	"choir.example/internal/usererr"
	"choir.example/node"
	"choir.example/node/store"
	"choir.example/privacy/seal"
)

// invitation is the JSON file that choir invite writes and choir join reads.
type invitation struct {
	Name    string           `json:"name"` // name of the invited node
	Token   string           `json:"token"`
	Job     string           `json:"job"`
	Model   string           `json:"model"`
	Schema  string           `json:"schema"` // contents of the schema file
	Dialect dialects.Dialect `json:"spelling"`
}

// InviteCommand implements `choir invite`.
type InviteCommand struct {
	cli.OutputFlag
	Name   string        `arg:"" help:"Name of the node on the new machine." identifier:""`
	Like   string        `help:"Copy the format options from this existing shop. Choose a shop that formats its files in the same way as the new shop. Default: the first running shop." placeholder:"SHOP" identifier:""`
	Expiry time.Duration `help:"How long the invitation is valid, at most 30d." default:"7d" aliases:"expires"`
	Out    string        `help:"The file to write. Default: NAME.invite." placeholder:"FILE"`
}

// Help returns the detailed text for --help.
func (InviteCommand) Help() string {
	return `Writes an invitation file that lets one more machine join the federation. Run this command in the
directory of choir up, while choir up is running with --address. Then copy the file to the new
machine and run choir join there.

The file contains a join token, the schema and the format options, such as the number and date
formats. It contains no rows. Anyone who has the file can join, so send it over a trusted channel.

Example: choir invite east`
}

// Run writes an invitation.
func (c *InviteCommand) Run(ctx context.Context, t *cli.Terminal) error {
	if err := setting.CheckName(c.Name); err != nil {
		return usererr.Usage("name "+err.Error(), "")
	}
	if c.Expiry < time.Millisecond || c.Expiry > 30*24*time.Hour {
		return usererr.Usage(fmt.Sprintf("--expiry is %v; expected more than 0 and at most 30d",
			c.Expiry),
			"")
	}
	out := cmp.Or(c.Out, names.Display(c.Name)+".invite")
	if _, err := readInvitation(out); err != nil && cli.Exists(out) {
		return usererr.WithHint(fmt.Errorf("%s already exists and is not an invitation", out),
			"choose another file with --out")
	}
	d, err := c.openDeployment(ctx, t)
	if err != nil {
		return err
	}
	inv, err := c.newInvitation(ctx, d)
	if err != nil {
		return err
	}
	f, err := client.ContextFlag{Context: d.folder.Context()}.Open(t)
	if err != nil {
		return err
	}
	if err := c.checkNameUnused(ctx, f); err != nil {
		return err
	}
	if inv.Token, err = newToken(ctx, f, c.Expiry); err != nil {
		return err
	}
	text, err := json.MarshalIndent(inv, "", "  ")
	if err != nil {
		return err
	}
	if err := seal.WriteFile(out, append(text, '\n')); err != nil {
		return err
	}
	return c.printInstructions(t, out, inv)
}

// checkNameUnused returns an error if a node has ever enrolled under the invited name.
func (c *InviteCommand) checkNameUnused(ctx context.Context, f *client.Federation) error {
	nodes, err := f.Nodes(ctx)
	if err != nil {
		return client.Explain(err)
	}
	for _, n := range nodes {
		if n.Name != c.Name {
			continue
		}
		reason := "is already enrolled"
		if n.Revoked {
			reason = "was revoked or has left"
		}
		return usererr.WithHint(fmt.Errorf("node %s %s", n.Name, reason),
			"node names cannot be reused, so choose another name, such as "+n.Name+"-2")
	}
	return nil
}

// openDeployment returns the running federation of the `choir up` directory in which the command
// was run. It returns an error if other machines cannot reach the federation.
func (c *InviteCommand) openDeployment(ctx context.Context, t *cli.Terminal) (*deployment, error) {
	folder := upfolder.Nearest()
	if folder == "" {
		return nil, usererr.WithHint(errors.New("the working directory is not a choir up directory"),
			"change to the directory that you passed to choir up; for other federations, add nodes "+
				"with choir token create")
	}
	d, err := openDeployment(string(folder), t, "")
	if err != nil {
		return nil, err
	}
	if err := d.readJob(ctx); err != nil {
		return nil, err
	}
	runsSeparately := func() bool { return d.firstRunningShop(ctx) != "" }
	if err := folder.Await(ctx, t.Err, runsSeparately); err != nil {
		return nil, err
	}
	if d.state, err = readState(folder); err != nil {
		return nil, err
	}
	if !d.state.Opened {
		return nil, usererr.WithHint(errors.New("no other machine can reach this federation"),
			"stop choir up with Ctrl-C, restart it with choir up --address HOST:PORT, and run choir "+
				"invite again")
	}
	return d, nil
}

// newInvitation returns the invitation without its token.
func (c *InviteCommand) newInvitation(
	ctx context.Context, d *deployment,
) (inv invitation, err error) {
	for _, s := range d.shops {
		if strings.EqualFold(s.Name, c.Name) {
			return inv, usererr.WithHint(fmt.Errorf("shop %s already has a node on this machine", s.Name),
				"node names cannot be reused, so choose another name, "+
					"such as "+s.Name+"-2; see docs/how-to/grow.md")
		}
	}
	shops := d.shopNames()
	like := cmp.Or(c.Like, d.firstRunningShop(ctx), shops[0])
	if !slices.Contains(shops, like) {
		return inv, usererr.Usage(fmt.Sprintf("--like: there is no shop %q", like),
			usererr.Suggest(like, shops))
	}
	table, err := d.tableOf(ctx, like)
	if err != nil {
		return inv, err
	}
	schema, err := os.ReadFile(d.job.SchemaFile)
	inv = invitation{Name: c.Name, Job: d.jobOnDisk.Name, Model: d.model, Schema: string(schema),
		Dialect: table.Dialect}
	inv.Dialect.Odd = dialects.Dialect{}.Odd
	return inv, err
}

// firstRunningShop returns the name of the first shop whose node is running and has the job's
// table. It returns "" if there is none.
func (d *deployment) firstRunningShop(ctx context.Context) string {
	for _, s := range d.shops {
		if _, err := d.tableOf(ctx, s.Name); err == nil {
			return s.Name
		}
	}
	return ""
}

// tableOf requests the description of the job's table from a shop's running node.
func (d *deployment) tableOf(ctx context.Context, shop string) (store.Table, error) {
	file, err := localnode.ReadConfig(d.folder.NodeConfig(shop))
	if err != nil {
		return store.Table{}, err
	}
	control, err := node.Control(ctx, file.Dir)
	if err != nil {
		return store.Table{}, err
	}
	tables, err := control.Tables(ctx)
	for _, table := range tables {
		if table.Name == d.schema.Name {
			return table, nil
		}
	}
	return store.Table{}, cmp.Or(err, fmt.Errorf("node %s has no table %s", shop, d.schema.Name))
}

func (c *InviteCommand) printInstructions(t *cli.Terminal, out string, inv invitation) error {
	token, err := seal.ParseToken(inv.Token)
	if err != nil {
		return fmt.Errorf("parse the coordinator's response: %w", err)
	}
	if !slices.ContainsFunc(token.Addresses, func(a string) bool { return !isLoopback(a) }) {
		fmt.Fprintf(t.Err, "choir: warning: only this machine can reach %s\nhint: to invite another "+
			"machine, restart choir up with an --address that it can reach, and run choir invite again\n",
			token.Addresses[0])
	}
	expires := token.Expires.UTC().Format(time.RFC3339)
	return c.PrintResult(t, t.Out, map[string]any{"name": c.Name, "file": out, "id": token.ID,
		"expires": expires, "addresses": token.Addresses},
		"%s lets one machine join until %s. Send it over a trusted channel, and run this on the new "+
			"machine:\n  choir join %s [DATA FILE]", out, expires, cli.ShellQuote(filepath.Base(out)))
}

// maxInvitationBytes is the maximum size of an invitation file. It is large because a schema may
// list many IDs.
const maxInvitationBytes = 16 << 20

func readInvitation(path string) (inv invitation, err error) {
	file, err := os.Open(path)
	if err != nil {
		return inv, usererr.FileError("invitation", err)
	}
	defer file.Close()
	err = json.NewDecoder(io.LimitReader(file, maxInvitationBytes)).Decode(&inv)
	// Validate the names, because they end up in paths, in a systemd unit, and in commands that
	// users paste.
	err = cmp.Or(err, setting.CheckName(inv.Name), setting.CheckName(inv.Job),
		setting.CheckName(inv.Model))
	if err != nil || !strings.HasPrefix(inv.Token, "choir-token-") || inv.Schema == "" {
		return inv, usererr.WithHint(fmt.Errorf("%s is not an invitation, or is damaged", path),
			"create an invitation with choir invite; to join with a plain token, use choir node --join-file")
	}
	return inv, nil
}
