package clustercmd

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strings"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/client"
	"choir.example/cmd/choir/internal/view"
	"choir.example/internal/present/oversight"
	"choir.example/internal/present/overview"
	"choir.example/internal/present/rollout"
	"choir.example/internal/reasons/reasonpb"
	"choir.example/node"
	choirv1 "choir.example/proto/choir/v1"
)

// nodesCommand implements `choir cluster nodes`.
type nodesCommand struct{ client.ListFlags }

// Help returns the detailed text for --help.
func (nodesCommand) Help() string {
	return `Lists each node with its last contact, its version of choir, its certificate expiry and the releases
that it serves. Notes below the table explain why a node is missing a release, and report damaged
files. The state "resting" means that a node is connected but accepts no tasks, because it is
outside its training hours, on battery or paused. An offline node is shown with its last report.

Example: choir cluster nodes -o json`
}

// nodeRow is a node as choir cluster nodes shows it.
type nodeRow struct {
	Name    string            `json:"name"`
	State   string            `json:"state"`
	Labels  map[string]string `json:"labels"`
	Key     string            `json:"key"`
	Spent   uint32            `json:"spent"`
	Epsilon float64           `json:"epsilon"` // epsilon that the node has spent in all private jobs
	// The epsilon spent on a row depends on the day on which the row reached the node. The
	// `Periods` field lists the epsilon for some ranges of days. `NewRows` is the epsilon for all
	// rows outside these ranges, including new rows.
	NewRows float64            `json:"epsilon_of_new_rows"`
	Periods []node.SpentPeriod `json:"periods,omitempty"`

	Protocol uint32         `json:"protocol"`  // the node's newest protocol version; 0 if offline
	TookPart uint64         `json:"took_part"` // training rounds that included the node's update
	Rounds   uint64         `json:"rounds"`    // training rounds that the node was eligible for
	LeftOut  []jobExclusion `json:"left_out,omitempty"`

	LastContact string `json:"last_contact,omitempty"`
	Expires     string `json:"certificate_expires,omitempty"`
	Reported    bool   `json:"reported"`
	Version     string `json:"version,omitempty"`
	Trouble     string `json:"trouble,omitempty"` // why the node cannot install releases
	Damage      string `json:"damage,omitempty"`  // the most severe unrepaired file damage
	// Repaired is true if the node repaired files in the last 30 days.
	Repaired bool            `json:"mended,omitempty"`
	Releases []view.Delivery `json:"releases,omitempty"`

	status *choirv1.NodeStatus
}

func newNodeRow(n *choirv1.NodeStatus) nodeRow {
	r := nodeRow{Name: n.Name, State: view.NodeState(n), Labels: n.Labels,
		Key: client.KeyFingerprint(n.Key), Spent: n.Spent, Protocol: n.Protocol,
		TookPart: n.TookPart, Rounds: n.Rounds,
		LastContact: cli.Timestamp(n.LastContactMs), Expires: cli.Timestamp(n.CertificateExpiresMs),
		Reported: n.Report != nil, Version: n.Report.GetVersion(),
		Trouble: reasonpb.Trouble(n.Report).String(),
		Damage:  n.Report.GetDamage(), Repaired: n.Report.GetMended(), Epsilon: n.Epsilon, status: n}
	spent := view.SpendingOfStatus(n)
	r.NewRows, r.Periods = spent.NewRows, spent.Periods
	for _, u := range n.Uptake {
		r.Releases = append(r.Releases, view.NewDelivery(u))
	}
	for _, job := range n.LeftOut {
		r.LeftOut = append(r.LeftOut, jobExclusion{job.Job, reasonpb.Of(job).String()})
	}
	if r.Labels == nil {
		r.Labels = map[string]string{}
	}
	return r
}

// Run lists nodes.
func (c *nodesCommand) Run(ctx context.Context, t *cli.Terminal) error {
	nodes, err := client.Listing[*choirv1.NodeStatus, nodeRow]{
		Key: "nodes", EmptyText: "no nodes", Omitted: describeDevices,
		Get: (*client.Federation).Nodes, Row: newNodeRow,
		Head: []string{"NODE", "STATE", "PARTICIPATION", "ROUNDS CHARGED", "PROTOCOL", "VERSION",
			"LAST CONTACT", "CERTIFICATE EXPIRES", "EPSILON", "SERVES", "LABELS"},
		Cells: func(n nodeRow) []any {
			return []any{n.Name, n.state(), n.participation(), n.Spent, formatProtocol(n.Protocol),
				n.Version, n.LastContact, n.Expires, oversight.FormatEpsilon(n.Epsilon),
				strings.Join(rollout.ServedReleases(n.status), ", "),
				cli.FormatPairs(n.Labels)}
		},
	}.Print(ctx, t, c.ListFlags)
	if err != nil || c.JSON() {
		return err
	}
	printNodeNotes(t.Out, nodes)
	return nil
}

// describeDevices counts the devices, which the table omits. It returns "" if it finds none.
func describeDevices(ctx context.Context, f *client.Federation) string {
	s, err := f.Operators().GetStatus(ctx, &choirv1.StatusRequest{})
	if err != nil || s.Devices == 0 {
		return ""
	}
	return overview.DescribeDevices(s.Devices, s.DevicesOnline)
}

// printNodeNotes prints the details that do not fit in the table.
func printNodeNotes(w io.Writer, nodes []nodeRow) {
	verified := false
	var spending []view.Spending
	for _, n := range nodes {
		spending = append(spending, view.Spending{Node: n.Name, Epsilon: n.Epsilon,
			NewRows: n.NewRows, Periods: n.Periods})
		for _, job := range n.LeftOut {
			fmt.Fprintf(w, "%s is excluded from job %s: %s\n", n.Name, job.Job, job.Reason)
		}
		if damage := rollout.Damage(n.status); damage != nil {
			fmt.Fprintf(w, "%s: %s\n", n.Name, damage)
		}
		for _, remark := range rollout.Remarks(n.status) {
			fmt.Fprintf(w, "%s: %s\n", n.Name, remark)
		}
		verified = verified || slices.ContainsFunc(n.status.Uptake, (*choirv1.Uptake).GetVerifiedOnly)
	}
	if verified {
		fmt.Fprintln(w, rollout.VerifiedNote)
	}
	for _, line := range view.DescribePeriods(spending...) {
		fmt.Fprintln(w, line)
	}
}

// jobExclusion explains why a running job does not invite a node that is online.
type jobExclusion struct {
	Job    string `json:"job"`
	Reason string `json:"reason"`
}

// state returns the node's state, with ", damaged" appended if the node has damaged files and is
// not revoked.
func (n *nodeRow) state() string {
	if n.Damage != "" && !n.status.Revoked {
		return n.State + ", damaged"
	}
	return n.State
}

// participation formats the share of training rounds that included the node's update.
func (n *nodeRow) participation() string {
	if n.Rounds == 0 {
		return ""
	}
	return fmt.Sprintf("%d of %d, %d %%", n.TookPart, n.Rounds, 100*n.TookPart/n.Rounds)
}
