package clustercmd

import (
	"context"
	"crypto/x509"
	"encoding/hex"
	"fmt"
	"io"
	"slices"
	"strconv"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/client"
	"choir.example/internal/present/format"
	"choir.example/internal/present/overview"
	"choir.example/internal/protocol"
	"choir.example/privacy/seal"
	choirv1 "choir.example/proto/choir/v1"
)

// statusCommand implements `choir cluster status`.
type statusCommand struct {
	client.ContextFlag
	cli.OutputFlag
}

// Help returns the detailed text for --help.
func (statusCommand) Help() string {
	return `Queries the coordinators in your context, one at a time, for a status that the leader has confirmed.
If none can provide one, the command shows the local state of the first coordinator that responds,
and prints the reason on standard error. It also saves the addresses of new coordinators in the
context for later commands.

Example: choir cluster status -o json`
}

// Run prints the cluster's status.
func (c *statusCommand) Run(ctx context.Context, t *cli.Terminal) error {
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
	replicas := []replicaStatus{}
	tab := cli.NewTable("COORDINATOR", "ADDRESS", "STATE", "APPLIED", "ON DISK", "CERTIFICATE EXPIRES",
		"PROTOCOL", "VERSION")
	for _, r := range s.Replicas {
		replicas = append(replicas, replicaStatus{r.Name, r.Address, r.State, r.Applied,
			cli.Timestamp(r.ExpiresMs), r.Version, r.Protocol, r.Trouble, r.DiskBytes})
		onDisk := "" // unknown if the coordinator did not respond
		if r.DiskBytes > 0 {
			onDisk = format.Bytes(r.DiskBytes)
		}
		tab.Add(r.Name, r.Address, r.State, r.Applied, onDisk, cli.Timestamp(r.ExpiresMs),
			formatProtocol(r.Protocol), r.Version)
	}
	root, rootExpiry := "", ""
	if cert, err := x509.ParseCertificate(s.Root); err == nil {
		root, rootExpiry = seal.Fingerprint(s.Root), cli.Timestamp(cert.NotAfter.UnixMilli())
	}
	officers := []string{}
	for _, key := range s.Officers {
		officers = append(officers, hex.EncodeToString(key))
	}
	if c.JSON() {
		all := map[string]any{
			"cluster": s.Cluster, "leader": s.Leader, "term": s.Term, "applied": s.Applied,
			"replicas": replicas, "nodes": s.Nodes, "records": s.Records,
			"root": root, "root_expires": rootExpiry, "officers": officers,
			"protocol": protocol.Of(s.Protocol),
		}
		if s.Devices > 0 {
			all["devices"], all["devices_online"] = s.Devices, s.DevicesOnline
		}
		if s.Unconfirmed != "" {
			all["unconfirmed"], all["unread"] = s.Unconfirmed, s.Unread
		}
		return cli.PrintJSON(t.Out, all)
	}
	printStatus(t.Out, s, root, rootExpiry, officers)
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

// replicaStatus is a coordinator's entry in the JSON output.
type replicaStatus struct {
	Name    string `json:"name"`
	Address string `json:"address"`
	State   string `json:"state"`
	Applied uint64 `json:"applied"`
	Expires string `json:"certificate_expires"`

	Version  string `json:"version"`           // empty if unknown
	Protocol uint32 `json:"protocol"`          // newest supported protocol version; 0 if unreachable
	Trouble  string `json:"trouble,omitempty"` // why the coordinator is not ready, or a disk problem

	DiskBytes uint64 `json:"disk_bytes,omitempty"` // size of the coordinator's data directory
}

// printStatus prints the cluster-wide part of the status: the leader, the log, the root and the
// officers' keys.
func printStatus(
	w io.Writer, s *choirv1.StatusReply, root, rootExpiry string, officers []string,
) {
	leader := "leader " + s.Leader
	if s.Leader == "" {
		leader = "no leader"
	}
	fmt.Fprintf(w, "%s: %s, term %d; ", s.Cluster, leader, s.Term)
	if s.Applied > 0 || s.Unread == 0 {
		fmt.Fprintf(w, "%d log entries applied, %d audit records, %d nodes, protocol %d\n", s.Applied,
			s.Records, s.Nodes, protocol.Of(s.Protocol))
	}
	if s.Devices > 0 {
		fmt.Fprintln(w, overview.DescribeDevices(s.Devices, s.DevicesOnline))
	}
	away := func(r *choirv1.ReplicaStatus) bool { return r.State == "unreachable" }
	if s.Unread > 0 && slices.ContainsFunc(s.Replicas, away) {
		fmt.Fprintf(w,
			"%d log entries cannot be applied until a majority of the coordinators is running; start the "+
				"other coordinators\n", s.Unread)
	}
	fmt.Fprintf(w, "root %s, valid until %s\n", root, rootExpiry)
	for _, key := range officers {
		fmt.Fprintf(w, "officer's key %s\n", key)
	}
}

// formatProtocol formats a protocol version for a table cell. It returns "" for 0.
func formatProtocol(version uint32) string {
	if version == 0 {
		return ""
	}
	return strconv.Itoa(int(version))
}
