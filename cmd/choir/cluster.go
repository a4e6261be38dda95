package main

import (
	"context"
	"crypto/ed25519"
	"crypto/sha256"
	"crypto/x509"
	"encoding/hex"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/client"
	"choir.example/cmd/choir/internal/clock"
	"choir.example/coordinator"
	"choir.example/internal/format"
	"choir.example/internal/protocol"
	"choir.example/privacy/seal"
	choirv1 "choir.example/proto/choir/v1"
)

// clusterCommand is `choir cluster`.
type clusterCommand struct {
	Status  clusterStatus  `cmd:"" help:"Show the leader and the state of each coordinator."`
	Joins   clusterJoins   `cmd:"" help:"List coordinators that ask to join."`
	Approve clusterApprove `cmd:"" help:"Admit a coordinator that asks to join, with the root key."`
	Remove  clusterRemove  `cmd:"" help:"Remove a coordinator."`
	Nodes   clusterNodes   `cmd:"" help:"List nodes with their labels, state and charged rounds."`
	Revoke  clusterRevoke  `cmd:"" help:"Revoke a node."`
	Policy  clusterPolicy  `cmd:"" help:"Show the privacy policy, or set it as an officer."`
	Renew   clusterRenew   `cmd:"" help:"Renew a coordinator's certificates, with the root key."`

	Backup  clusterBackup  `cmd:"" help:"Write the cluster's state to an encrypted file."`
	Restore clusterRestore `cmd:"" help:"Restore the federation from a backup when all coordinators are lost."`

	VerifyBackup clusterVerifyBackup `cmd:"" help:"Check a backup, without the root key."`

	RotateRoot clusterRotate `cmd:"" help:"Replace the root key."`
}

// coordinatorLife is how long a coordinator's certificate is valid.
const coordinatorLife = coordinator.CertificateLife

// clusterStatus is `choir cluster status`.
type clusterStatus struct {
	client.ContextFlag
	cli.OutputFlag
}

// Help is the text of --help.
func (clusterStatus) Help() string {
	return `Asks the coordinators of your context, one after the other, for a status that the leader confirms.
If no answer is confirmed, the first coordinator that answers shows what it knows, and the reason
is printed on standard error. The context learns the addresses of new coordinators for later
commands.

Example: choir cluster status -o json`
}

// Run shows the cluster.
func (c *clusterStatus) Run(ctx context.Context, t *cli.Terminal) error {
	f, err := c.Open(t)
	if err != nil {
		return err
	}
	s, err := f.Status(ctx)
	if err != nil {
		return err
	}
	if s.Unconfirmed != "" {
		fmt.Fprintf(t.Err, "choir: warning: this status may be out of date: %s\n", s.Unconfirmed)
	}
	replicas := []statusReplica{}
	tab := cli.NewTable("COORDINATOR", "ADDRESS", "STATE", "APPLIED", "ON DISK", "CERTIFIED UNTIL",
		"PROTOCOL", "VERSION")
	for _, r := range s.Replicas {
		replicas = append(replicas, statusReplica{r.Name, r.Address, r.State, r.Applied,
			cli.Timestamp(r.ExpiresMs), r.Version, r.Protocol, r.Trouble, r.DiskBytes})
		onDisk := "" // unknown for older coordinators
		if r.DiskBytes > 0 {
			onDisk = format.Bytes(r.DiskBytes)
		}
		tab.Add(r.Name, r.Address, r.State, r.Applied, onDisk, cli.Timestamp(r.ExpiresMs),
			formatProtocol(r.Protocol), r.Version)
	}
	root, rootEnds := "", ""
	if cert, err := x509.ParseCertificate(s.Root); err == nil {
		root, rootEnds = seal.Fingerprint(s.Root), cli.Timestamp(cert.NotAfter.UnixMilli())
	}
	officers := []string{}
	for _, key := range s.Officers {
		officers = append(officers, hex.EncodeToString(key))
	}
	if c.JSON() {
		all := map[string]any{
			"cluster": s.Cluster, "leader": s.Leader, "term": s.Term, "applied": s.Applied,
			"replicas": replicas, "nodes": s.Nodes, "records": s.Records,
			"root": root, "root_expires": rootEnds, "officers": officers,
			"protocol": protocol.Of(s.Protocol),
		}
		if s.Unconfirmed != "" {
			all["unconfirmed"], all["unread"] = s.Unconfirmed, s.Unread
		}
		return cli.PrintJSON(t.Out, all)
	}
	printStatus(t.Out, s, root, rootEnds, officers)
	if err := tab.Print(t.Out, "no coordinators"); err != nil {
		return err
	}
	for _, r := range replicas {
		if r.Trouble != "" {
			fmt.Fprintf(t.Out, "%s: %s\n", r.Name, r.Trouble)
		}
	}
	return nil
}

// statusReplica is a coordinator in JSON.
type statusReplica struct {
	Name    string `json:"name"`
	Address string `json:"address"`
	State   string `json:"state"`
	Applied uint64 `json:"applied"`
	Expires string `json:"certificate_expires"`

	Version  string `json:"version"`           // empty if unknown
	Protocol uint32 `json:"protocol"`          // the newest that it speaks; 0 if it does not answer
	Trouble  string `json:"trouble,omitempty"` // why it is not ready, or what was wrong with its disk

	DiskBytes uint64 `json:"disk_bytes,omitempty"` // size of its directory
}

// printStatus prints what the cluster agrees on.
func printStatus(
	w io.Writer, s *choirv1.StatusReply, root, rootEnds string, officers []string,
) {
	leader := s.Leader
	if leader == "" {
		leader = "nobody"
	}
	fmt.Fprintf(w, "%s: %s leads in term %d; ", s.Cluster, leader, s.Term)
	if s.Applied > 0 || s.Unread == 0 {
		fmt.Fprintf(w, "%d entries applied, %d records, %d nodes, protocol %d\n", s.Applied,
			s.Records, s.Nodes, protocol.Of(s.Protocol))
	}
	away := func(r *choirv1.ReplicaStatus) bool { return r.State == "unreachable" }
	if s.Unread > 0 && slices.ContainsFunc(s.Replicas, away) {
		fmt.Fprintf(w,
			"%d log entries wait until a majority of the coordinators runs: start the others\n", s.Unread)
	}
	fmt.Fprintf(w, "root %s, valid until %s\n", root, rootEnds)
	for _, key := range officers {
		fmt.Fprintf(w, "officer's key %s\n", key)
	}
}

// formatProtocol formats a protocol version for a table. It is empty for 0.
func formatProtocol(version uint32) string {
	if version == 0 {
		return ""
	}
	return strconv.Itoa(int(version))
}

// clusterJoins is `choir cluster joins`.
type clusterJoins struct{ listFlags }

// Help is the text of --help.
func (clusterJoins) Help() string { return "Example: choir cluster joins" }

// joinRow is a coordinator's request to join.
type joinRow struct {
	Name    string `json:"name"`
	Address string `json:"address"`
	Key     string `json:"key"`
	Asked   string `json:"asked"`
}

// Run lists requests.
func (c *clusterJoins) Run(ctx context.Context, t *cli.Terminal) error {
	_, err := listing[*choirv1.JoinStatus, joinRow]{
		key: "joins", none: "no coordinator asks to join", get: (*client.Federation).Joins,
		row: func(j *choirv1.JoinStatus) joinRow {
			return joinRow{j.Name, j.Address, keyFingerprint(j.PublicKey), cli.Timestamp(j.TimeMs)}
		},
		head:  []string{"COORDINATOR", "ADDRESS", "KEY FINGERPRINT", "ASKED"},
		cells: func(j joinRow) []any { return []any{j.Name, j.Address, j.Key, j.Asked} },
	}.print(ctx, t, c.listFlags)
	return err
}

// keyFingerprint is the fingerprint of a public key, as choir coordinator --join prints it.
func keyFingerprint(key []byte) string {
	sum := sha256.Sum256(key)
	return hex.EncodeToString(sum[:])
}

// clusterApprove is `choir cluster approve`.
type clusterApprove struct {
	client.ContextFlag
	client.RootFlags
	cli.OutputFlag
	cli.WaitFlag
	Name string `arg:"" help:"The coordinator's name."`
	Key  string `help:"Approve only if the key's fingerprint starts with these hex digits. The joining coordinator prints the fingerprint." placeholder:"FINGERPRINT"`
}

// Help is the text of --help.
func (clusterApprove) Help() string {
	return `Certifies a coordinator that waits in choir coordinator --join, and makes it a voter. First
compare the key's fingerprint with the one that this coordinator prints: anybody who has a token
could ask under any name.

Example: choir cluster approve c2 --root-key root.key`
}

// Run approves a request.
func (c *clusterApprove) Run(ctx context.Context, t *cli.Terminal) error {
	f, err := c.ContextFlag.Open(t)
	if err != nil {
		return err
	}
	var join *choirv1.JoinStatus
	if err := c.Until(ctx, func() (err error) {
		join, err = f.JoinRequest(ctx, c.Name)
		return err
	}); err != nil {
		return err
	}
	print := keyFingerprint(join.PublicKey)
	fmt.Fprintf(t.Err, "%s at %s asks to join; fingerprint of its key: %s\n", join.Name, join.Address,
		print)
	if !strings.HasPrefix(print, strings.ToLower(c.Key)) {
		return cli.WithHint(fmt.Errorf("the key's fingerprint does not start with %s", c.Key),
			"do not approve it: somebody else may have the token; revoke the token with choir token revoke")
	}
	root, err := c.OpenRoot(t, f)
	if err != nil {
		return err
	}
	now := clock.Now()
	chain, err := root.Certify(seal.RoleCoordinator, join.Name, ed25519.PublicKey(join.PublicKey), now,
		coordinatorLife)
	if err != nil {
		return err
	}
	issuer, err := root.CertifyIssuer(join.Name, ed25519.PublicKey(join.IssuerKey), now,
		coordinatorLife)
	if err != nil {
		return err
	}
	if _, err := f.Operators().ApproveCoordinator(ctx,
		&choirv1.ApproveCoordinatorRequest{Name: join.Name, Chain: chain, Issuer: issuer}); err != nil {
		return client.Explain(err)
	}
	if err := c.Tell(t, t.Err, map[string]any{"name": join.Name, "address": join.Address,
		"key": print}, "%s is now a coordinator", join.Name); err != nil {
		return err
	}
	_, err = f.Status(ctx) // stores its address
	return err
}

// clusterRemove is `choir cluster remove`.
type clusterRemove struct {
	client.ContextFlag
	cli.OutputFlag
	Name string `arg:"" help:"The coordinator's name."`
	Yes  bool   `help:"Do not ask for confirmation."`
}

// Help is the text of --help.
func (clusterRemove) Help() string {
	return `The coordinator loses its vote and its certificate. The command fails if the remaining
coordinators would lack a majority for data that is still needed. To bring back a coordinator that
lost its disk, remove it and let it join with a new token.

Example: choir cluster remove c2 --yes`
}

// Run removes a coordinator.
func (c *clusterRemove) Run(ctx context.Context, t *cli.Terminal) error {
	f, err := c.Open(t)
	if err != nil {
		return err
	}
	if err := cli.Confirm(t, c.Yes, "remove coordinator "+c.Name+" for good?"); err != nil {
		return err
	}
	if err := f.AskLast(ctx, c.Name); err != nil {
		return err
	}
	if _, err := f.Operators().RemoveCoordinator(ctx,
		&choirv1.RemoveCoordinatorRequest{Name: c.Name}); err != nil {
		return client.Explain(err)
	}
	if err := c.Tell(t, t.Err, map[string]any{"name": c.Name, "state": "removed"},
		"%s is no longer a coordinator", c.Name); err != nil {
		return err
	}
	_, err = f.Status(ctx)
	return err
}

// clusterRevoke is `choir cluster revoke`.
type clusterRevoke struct {
	client.ContextFlag
	cli.OutputFlag
	Node string `arg:"" help:"The node's name."`
	Yes  bool   `help:"Do not ask for confirmation."`
}

// Help is the text of --help.
func (clusterRevoke) Help() string {
	return `Closes the node's connections and refuses its certificate from then on. No other node can take its
name.

Example: choir cluster revoke n3 --yes`
}

// Run revokes a node.
func (c *clusterRevoke) Run(ctx context.Context, t *cli.Terminal) error {
	f, err := c.Open(t)
	if err != nil {
		return err
	}
	if err := cli.Confirm(t, c.Yes, "revoke node "+c.Node+" for good?"); err != nil {
		return err
	}
	if _, err := f.Operators().RevokeNode(ctx, &choirv1.RevokeNodeRequest{Name: c.Node}); err != nil {
		return client.Explain(err)
	}
	return c.Tell(t, t.Err, map[string]any{"name": c.Node, "state": "revoked"}, "node %s is revoked",
		c.Node)
}
