package upcmd

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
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
	choirv1 "choir.example/proto/choir/v1"
)

// InviteCommand implements `choir invite`.
type InviteCommand struct {
	client.ContextFlag
	cli.OutputFlag
	Name   string        `arg:"" help:"Name of the new node, or of an enrolled node that must reconnect." identifier:""`
	Job    []string      `help:"A job to invite the node for. Can be repeated. Default: the jobs in the directory of choir up, or elsewhere all active jobs." placeholder:"NAME" identifier:""`
	Like   string        `help:"Copy the format options from this existing shop. Choose a shop that formats its files in the same way as the new shop. Default: the first running shop." placeholder:"SHOP" identifier:""`
	Expiry time.Duration `help:"How long the invitation is valid, at most 30d." default:"7d" aliases:"expires"`
	Plain  bool          `help:"Confirm an invitation to a job without secure aggregation or differential privacy. The coordinators can then read the node's updates."`
	Out    string        `help:"The file to write. Default: NAME.invite." placeholder:"FILE"`

	PublicValues []string `help:"Declare this column's values public, if a schema of version 6 lists some that fewer than three customers have. Can be repeated." placeholder:"COLUMN" sep:"none"`
}

// Help returns the detailed text for --help.
func (InviteCommand) Help() string {
	return `Writes an invitation file that lets one more machine join the federation. Run this command in the
directory of choir up, or on any machine with an operator's credential. Then copy the file to the
new machine and run choir join there.

The file contains a join token and the terms: each job's purpose, schema, protection and minimum
cohort. In a directory with local shops, it also has their number and date formats. It contains no
rows. Anyone who has the file can join, so send it over a trusted channel.

A job with plain updates needs --plain. For a masked job, the command says how many more nodes must
join before the new one trains. Nodes in the coordinator's own directory do not count. Tokens and
directories prove nothing about owners: one owner can run several nodes.

The first invitation moves the root key's passphrase from the directory of choir up to your
configuration directory, and prints it once.

Invite an enrolled node again if the coordinator's address has changed, or if the node's certificate
expired over 30 days ago. The node keeps its name, keys and data.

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
	f, err := c.Open(t)
	if err != nil {
		return err
	}
	inv, jobs, err := c.newInvitation(ctx, f, d)
	if err != nil {
		return err
	}
	if err := c.withholdValues(t, d, &inv); err != nil {
		return err
	}
	nodes, err := f.Nodes(ctx)
	if err != nil {
		return client.Explain(err)
	}
	enrolled, err := c.enrolledNode(nodes)
	if err != nil {
		return err
	}
	if enrolled == nil {
		if err := c.checkPlain(jobs); err != nil {
			return err
		}
	}
	local := d.localNodes()
	// A node that enrols again takes the token's labels, by which jobs select it.
	if inv.Token, err = newToken(ctx, f, c.Expiry, enrolled.GetLabels(), local...); err != nil {
		return err
	}
	text, err := json.MarshalIndent(inv, "", "  ")
	if err != nil {
		return err
	}
	if err := seal.WriteFile(out, append(text, '\n')); err != nil {
		return err
	}
	if d != nil {
		if err := d.movePassphrase(); err != nil {
			fmt.Fprintf(t.Err, "choir: warning: the root key's passphrase stays in %s: %v\nhint: move that "+
				"file away from the key\n", d.folder.Path(passphraseFile), err)
		}
	}
	if enrolled == nil {
		c.noteMasks(t.Err, jobs, nodes, local)
	}
	return c.printInstructions(t, out, inv, enrolled != nil)
}

// enrolledNode returns the node that has the invited name, or nil if the name is unused. It fails
// if that node can never join again.
func (c *InviteCommand) enrolledNode(nodes []*choirv1.NodeStatus) (*choirv1.NodeStatus, error) {
	for _, n := range nodes {
		if n.Name != c.Name {
			continue
		}
		if n.Revoked {
			return nil, usererr.WithHint(fmt.Errorf("node %s was revoked or has left", n.Name),
				"node names cannot be reused, so choose another name, such as "+numberedName(n.Name, 2))
		}
		return n, nil
	}
	return nil, nil
}

// openDeployment returns the running federation of the `choir up` directory in which the command
// was run, and selects its context. It returns nil outside such a directory or with --context, and
// an error if other machines cannot reach the federation.
func (c *InviteCommand) openDeployment(ctx context.Context, t *cli.Terminal) (*deployment, error) {
	folder := upfolder.Nearest()
	if folder == "" || c.Context != os.Getenv("CHOIR_CONTEXT") {
		if c.Like != "" {
			return nil, usererr.Usage("--like works only in the directory of choir up",
				"omit it; choir join detects the format of its file")
		}
		return nil, nil
	}
	c.Context = folder.Context()
	d, err := openDeployment(string(folder), t, "")
	if err != nil {
		return nil, err
	}
	runsSeparately := sync.OnceValue(func() bool {
		known, err := client.Open(c.Context)
		return err == nil && slices.ContainsFunc(known.Addresses, acceptsConnections)
	})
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
	return d, d.readJobs(ctx)
}

func acceptsConnections(address string) bool {
	conn, err := net.DialTimeout("tcp", address, time.Second)
	return err == nil && conn.Close() == nil
}

// newInvitation returns the invitation without its token, and the statuses of its jobs. d is nil
// outside the directory of choir up.
func (c *InviteCommand) newInvitation(
	ctx context.Context, f *client.Federation, d *deployment,
) (inv invitation, statuses []*choirv1.JobStatus, err error) {
	wanted, schemaFiles := c.Job, map[string]string{}
	if d != nil {
		if err := c.checkShops(d.shopNames()); err != nil {
			return inv, nil, err
		}
		for _, j := range d.jobs {
			schemaFiles[j.jobOnDisk.Name] = j.job.SchemaFile
			if c.Job == nil {
				wanted = append(wanted, j.jobOnDisk.Name)
			}
		}
	}
	statuses, err = fetchJobs(ctx, f, wanted)
	if err != nil {
		return inv, nil, err
	}
	var jobs []invitedJob
	for _, status := range statuses {
		if err := c.checkValuesOf(status); err != nil {
			return inv, nil, err
		}
		j, err := describeInvitedJob(ctx, f, status, schemaFiles[status.Name])
		if err == nil && d != nil {
			j.Dialect, err = c.dialectFor(ctx, d, j)
		}
		if err != nil {
			return inv, nil, err
		}
		jobs = append(jobs, j)
	}
	inv = invitation{Name: c.Name, invitedJob: jobs[0], MoreJobs: jobs[1:]}
	if weakened := inv.weakenedJob(); weakened != "" && c.Job == nil {
		return inv, nil, usererr.WithHint(fmt.Errorf("another job lacks the protection of job %s, "+
			"so the node's policy could not require it", weakened), "invite the node only for "+
			"that job with --job "+weakened+", or name every job with --job to accept "+
			"the weaker policy")
	}
	return inv, statuses, nil
}

// checkShops compares the names on the command line with those of the local shops.
func (c *InviteCommand) checkShops(shops []string) error {
	for _, name := range shops {
		if strings.EqualFold(name, c.Name) {
			return usererr.WithHint(fmt.Errorf("shop %s already has a node on this machine", name),
				"choose another name; to move the shop, run choir node move --node "+name)
		}
	}
	if c.Like != "" && !slices.Contains(shops, c.Like) {
		return usererr.Usage(fmt.Sprintf("--like: there is no shop %q", c.Like),
			usererr.Suggest(c.Like, shops))
	}
	return nil
}

// dialectFor returns the format options of a job's table at the shop that --like names, or else at
// the first running shop. Without such a shop, the result is zero.
func (c *InviteCommand) dialectFor(
	ctx context.Context, d *deployment, j invitedJob,
) (dialects.Dialect, error) {
	schema, err := j.table()
	if err != nil {
		return dialects.Dialect{}, err
	}
	shops := d.shopNames()
	if c.Like != "" {
		shops = []string{c.Like}
	}
	for _, shop := range shops {
		table, err := d.tableOf(ctx, shop, schema.Name)
		if err == nil || c.Like != "" {
			table.Dialect.Odd = dialects.OddForms{}
			return table.Dialect, err
		}
	}
	return dialects.Dialect{}, nil
}

// tableOf requests the description of a table from a shop's running node.
func (d *deployment) tableOf(ctx context.Context, shop, name string) (store.Table, error) {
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
		if table.Name == name {
			return table, nil
		}
	}
	return store.Table{}, cmp.Or(err, fmt.Errorf("node %s has no table %s", shop, name))
}

func (c *InviteCommand) printInstructions(
	t *cli.Terminal, out string, inv invitation, enrolled bool,
) error {
	token, err := seal.ParseToken(inv.Token)
	if err != nil {
		return fmt.Errorf("parse the coordinator's response: %w", err)
	}
	if !slices.ContainsFunc(token.Addresses, func(a string) bool { return !isLoopback(a) }) {
		fmt.Fprintf(t.Err, "choir: warning: only this machine can reach %s\nhint: to invite another "+
			"machine, restart choir up with an --address that it can reach, and run choir invite again\n",
			token.Addresses[0])
	}
	file := cli.ShellQuote(filepath.Base(out))
	next := "run this on the new machine:\n  choir join " + file + " [DATA FILE]"
	if enrolled {
		fmt.Fprintf(t.Err, "choir: warning: node %s is already enrolled, so choir join needs that "+
			"node's directory\nhint: for a new machine, choose another name, such as %s\n",
			c.Name, numberedName(c.Name, 2))
		next = "restart the node with it:\n  choir join " + file + " [--dir DIR]\n" +
			"If choir token list shows the token as open afterwards, revoke it:\n" +
			"  choir token revoke " + token.ID
	}
	expires := token.Expires.UTC().Format(time.RFC3339)
	return c.PrintResult(t, t.Out, map[string]any{"name": c.Name, "file": out, "id": token.ID,
		"expires": expires, "addresses": token.Addresses},
		"%s lets one machine join until %s. Send it over a trusted channel, and %s", out, expires, next)
}
