// Package overview defines the kinds of alerts, and the wording that choir status, the console and
// the Prometheus metrics use for the federation's overview. Alerts have the type [choirv1.Concern].
// Nodes use the same kinds as the codes of their own alerts.
package overview

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"choir.example/internal/present/format"
	choirv1 "choir.example/proto/choir/v1"
)

// The kinds of alerts.
const (
	Coordinator = "coordinator" // a coordinator is down or unhealthy, or there is no leader
	Fork        = "fork"        // nodes have seen two conflicting versions of the audit log
	LateInput   = "late_input"  // an input changes after the prediction, together with the label
	History     = "history"     // history features lack recent rows or labels
	Labels      = "labels"      // rows do not get their final labels
	Quality     = "quality"     // a model's live metric has degraded
	Baseline    = "baseline"    // a release is not clearly better than its baseline
	Drift       = "drift"       // a column's distribution differs from the training data
	Schema      = "schema"      // many of the nodes' rows do not fit a job's schema
	Job         = "job"         // a job has failed, or its runs keep failing
	Stalled     = "stalled"     // a job cannot start a round or publish a release
	Excluded    = "excluded"    // nodes that a job selects do not participate in it
	Overdue     = "overdue"     // a job makes no progress
	Damage      = "damage"      // a node's files are damaged
	Restore     = "restore"     // restored rows may predate erasures or schema changes
	Silent      = "silent"      // nodes have missed a run, or have been offline for days
	Import      = "import"      // nodes have stopped importing, or rejected their last import
	Disk        = "disk"        // nodes are low on disk space
	Blocked     = "blocked"     // nodes cannot install a release, or reject it
	Certificate = "certificate" // a certificate expires soon
	Approval    = "approval"    // a job, a job update or a new coordinator is awaiting approval
	Canary      = "canary"      // a canary has long been awaiting promotion or rollback
)

// Kinds returns the kinds of alerts that coordinators raise, most severe first.
func Kinds() []string {
	return []string{Coordinator, Fork, LateInput, History, Labels, Quality, Baseline, Drift, Schema,
		Job, Stalled, Excluded, Overdue, Damage, Restore, Silent, Import, Disk, Blocked,
		Certificate, Approval, Canary}
}

// Compare orders alerts with the most severe first: critical alerts before warnings, then by kind,
// then by descending number of affected nodes.
func Compare(a, b *choirv1.Concern) int {
	if a.Critical != b.Critical {
		if a.Critical {
			return -1
		}
		return 1
	}
	kinds := Kinds()
	return cmp.Or(cmp.Compare(slices.Index(kinds, a.Kind), slices.Index(kinds, b.Kind)),
		cmp.Compare(b.NodeCount, a.NodeCount), cmp.Compare(a.Text, b.Text))
}

// Severity returns "critical" or "warning".
func Severity(c *choirv1.Concern) string {
	if c.Critical {
		return "critical"
	}
	return "warning"
}

// DescribeFleet counts the nodes by state, such as "50 nodes: 41 present, 7 resting, 2 away".
func DescribeFleet(o *choirv1.Overview) string {
	if o.Nodes == 0 && o.Devices > 0 {
		return DescribeDevices(o.Devices, o.DevicesOnline)
	}
	text := format.Count(o.Nodes, "node")
	if o.Nodes > 0 {
		text += fmt.Sprintf(": %d present", o.Present)
	}
	if o.Resting > 0 {
		text += fmt.Sprintf(", %d resting", o.Resting)
	}
	if away := CountAway(o); away > 0 {
		text += fmt.Sprintf(", %d away", away)
	}
	if o.Devices > 0 {
		text += "; " + DescribeDevices(o.Devices, o.DevicesOnline)
	}
	return text
}

// CountAway returns the number of nodes that are neither present nor resting.
func CountAway(o *choirv1.Overview) uint32 { return o.Nodes - o.Present - o.Resting }

// DescribeAway names the nodes that are away, as in "a, b, c and 4 more". It may return "".
func DescribeAway(o *choirv1.Overview) string { return firstNames(o.Away, int(CountAway(o))) }

// DescribeDevices counts the devices, such as "900 devices: 12 online".
func DescribeDevices(enrolled, online uint32) string {
	return fmt.Sprintf("%s: %d online", format.Count(enrolled, "device"), online)
}

// Names joins names with commas. For a long list it shows the first three and the number of
// remaining names.
func Names(names []string) string { return firstNames(names, len(names)) }

// firstNames is Names for a list of which only the start is known.
func firstNames(names []string, total int) string {
	const maxShown = 3
	if len(names) <= maxShown+1 {
		return strings.Join(names, ", ")
	}
	return fmt.Sprintf("%s and %d more", strings.Join(names[:maxShown], ", "), total-maxShown)
}

// Nodes formats a list of nodes for use in a sentence: "node a", or "7 nodes (a, b, c and 4 more)".
func Nodes(names []string) string {
	if len(names) == 1 {
		return "node " + names[0]
	}
	return fmt.Sprintf("%d nodes (%s)", len(names), Names(names))
}

// Jobs formats a list of jobs for use in a sentence: "job a", or "jobs a, b". It names all of them.
func Jobs(names []string) string {
	if len(names) == 1 {
		return "job " + names[0]
	}
	return "jobs " + strings.Join(names, ", ")
}

// FormatDuration formats a duration in a single unit, rounded down: 5 minutes, 30 hours, 4 days.
func FormatDuration(d time.Duration) string {
	switch d = max(d, 0); {
	case d < time.Minute:
		return "under a minute"
	case d < 2*time.Hour:
		return format.Count(int64(d/time.Minute), "minute")
	case d < 48*time.Hour:
		return format.Count(int64(d/time.Hour), "hour")
	}
	return format.Count(int64(d/(24*time.Hour)), "day")
}

// RelativeTime formats the time ms relative to nowMs, such as "3 days ago" or "in 5 hours". Both
// are Unix times in milliseconds. It returns "" if ms is 0.
func RelativeTime(ms, nowMs int64) string {
	d := time.Duration(ms-nowMs) * time.Millisecond
	switch {
	case ms == 0:
		return ""
	case d > 0:
		return "in " + FormatDuration(d)
	case d > -time.Minute:
		return "just now"
	}
	return FormatDuration(-d) + " ago"
}

// NextRun formats the time of a model's next training run. If no run is scheduled, it returns the
// job's state, or "" if the job has finished.
func NextRun(m *choirv1.ModelOverview, nowMs int64) string {
	switch {
	case m.NextRunMs > nowMs:
		return RelativeTime(m.NextRunMs, nowMs)
	case m.NextRunMs > 0:
		return "due"
	case m.JobState == "finished":
		return ""
	}
	return m.JobState
}

// DescribeDrift describes how a column differs from the data that a release was trained on.
func DescribeDrift(c *choirv1.DriftedColumn) string {
	where := "new rows"
	if c.Requests {
		where = "requests"
	}
	how := map[string]string{"missing": "more missing values", "unknown": "more unknown values",
		"higher": "higher values", "lower": "lower values", "constant": "a single value"}[c.How]
	return where + " have " + cmp.Or(how, "a different distribution of values")
}
