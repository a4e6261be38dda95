package auditreport

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"choir.example/internal/present/oversight"
	"choir.example/privacy/audit"
)

// String formats the trace as human-readable lines.
func (r ReleaseTrace) String() string {
	var b strings.Builder
	fmt.Fprintf(&b, "release %s, digest %s\n", r.Name, r.Digest)
	if r.RollbackTo > 0 {
		fmt.Fprintf(&b, "this release is a rollback to version %d\n", r.RollbackTo)
	}
	if r.Recalled {
		b.WriteString("this release was recalled\n")
	}
	for _, t := range r.Trainings {
		t.write(&b)
		if len(t.Rounds) > 0 {
			fmt.Fprintf(&b, "  rounds %s, from %s to %s\n", formatRanges(t.Rounds),
				t.FirstDay, t.LastDay)
			fmt.Fprintf(&b, "  rounds per node: %s\n", formatNodeCounts(t.Nodes))
		}
		switch {
		case t.StartRelease != "":
			fmt.Fprintf(&b, "  started from release %s\n", t.StartRelease)
		case t.CopyOf != nil:
			fmt.Fprintf(&b, "  started from an operator's file, %s, with the weights of %v\n",
				t.StartFile, t.CopyOf)
		case t.MayBeCopy:
			fmt.Fprintf(&b, "  started from an operator's file, %s; it may be a copy of an earlier model, "+
				"because the log has no weights digest for some older files\n", t.StartFile)
		case t.StartFile != "":
			fmt.Fprintf(&b, "  started from an operator's file, %s; the log does not record its "+
				"training data\n",
				t.StartFile)
		default:
			b.WriteString("  started from an untrained model\n")
		}
	}
	return b.String()
}

// String returns a human-readable name for the model.
func (c *OriginModel) String() string {
	if c.Release == "" {
		return fmt.Sprintf("round %d of job %s", c.Round, c.Job)
	}
	return fmt.Sprintf("release %s (%s)", c.Release, c.Variant)
}

// String formats the trace as human-readable lines.
func (n *NodeTrace) String() string {
	var b strings.Builder
	fmt.Fprintf(&b, "node %s has spent epsilon %s at delta %g in private jobs\n", n.Name,
		oversight.FormatEpsilon(n.Epsilon), n.Delta)
	for _, j := range n.Jobs {
		j.write(&b)
		fmt.Fprintf(&b, "  updates in rounds %s\n", formatRanges(j.Rounds))
	}
	b.WriteString("\n")
	if len(n.Releases)+len(n.PossibleReleases) == 0 {
		b.WriteString("no release was trained on this node's data\n")
	}
	if len(n.Releases) > 0 {
		fmt.Fprintf(&b, "releases trained on this node's data: %s\n", strings.Join(n.Releases, ", "))
	}
	if len(n.PossibleReleases) > 0 {
		fmt.Fprintf(&b, "releases possibly trained on this node's data (they may be copies of older "+
			"models whose weights digests are not in the log): %s\n", strings.Join(n.PossibleReleases, ", "))
	}
	if len(n.Recalled) > 0 {
		fmt.Fprintf(&b, "recalled: %s\n", strings.Join(n.Recalled, ", "))
	}
	return b.String()
}

func (j JobTrace) write(b *strings.Builder) {
	fmt.Fprintf(b, "\njob %s", j.Name)
	if j.SubmittedBy != "" {
		fmt.Fprintf(b, ", submitted by %q", j.SubmittedBy)
	}
	b.WriteString("\n")
	if j.Terms != nil {
		for line := range strings.Lines(j.Terms.String()) {
			fmt.Fprintf(b, "  %s\n", strings.TrimSpace(line))
		}
	}
	for _, e := range j.Earlier {
		changes := e.Terms.Changes(j.Terms)
		if len(changes) > 0 {
			fmt.Fprintf(b, "  rounds %s had earlier terms:\n", formatRanges(e.Rounds))
		}
		for _, c := range changes {
			fmt.Fprintf(b, "    %-12s %s\n", c.Name+":", c.From)
		}
	}
	for _, d := range j.Decisions {
		b.WriteString("  ")
		if d.Later {
			b.WriteString("later: ")
		}
		if d.OtherTerms {
			b.WriteString("for other terms: ")
		}
		action := "approved"
		if d.Action == audit.DecideHalt {
			action = "halted"
		}
		fmt.Fprintf(b, "%s by %q at %s", action, d.Officer, d.Time.Format(time.RFC3339))
		if d.Until != "" {
			fmt.Fprintf(b, ", until %s", d.Until)
		}
		if d.Reason != "" {
			fmt.Fprintf(b, ": %q", d.Reason)
		}
		b.WriteString("\n")
	}
	if len(j.Decisions) == 0 {
		b.WriteString("  no officer approved or halted the job under these terms\n")
	}
	if j.Private {
		fmt.Fprintf(b, "  epsilon spent in this job: %s at delta %g\n",
			oversight.FormatEpsilon(j.Epsilon), j.Delta)
	}
}

// formatRanges formats ascending numbers as ranges, such as "0-4, 7".
func formatRanges(numbers []uint64) string {
	var parts []string
	for i := 0; i < len(numbers); i++ {
		part, first := fmt.Sprint(numbers[i]), i
		for i+1 < len(numbers) && numbers[i+1] == numbers[i]+1 {
			i++
		}
		if i > first {
			part += fmt.Sprint("-", numbers[i])
		}
		parts = append(parts, part)
	}
	return strings.Join(parts, ", ")
}

// formatNodeCounts lists the first 20 nodes by name, each with its count. The JSON output contains
// all nodes.
func formatNodeCounts(nodes map[string]int) string {
	const maxShown = 20
	var parts []string
	for _, node := range slices.Sorted(maps.Keys(nodes))[:min(len(nodes), maxShown)] {
		parts = append(parts, fmt.Sprintf("%s %d", node, nodes[node]))
	}
	if len(nodes) > maxShown {
		parts = append(parts, fmt.Sprintf("and %d more (use -o json to list all)", len(nodes)-maxShown))
	}
	return strings.Join(parts, ", ")
}
