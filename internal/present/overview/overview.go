// Package overview has the kinds of concerns, and the words with which choir status, the console
// and metrics show an overview. The coordinator decides what is a concern.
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

// The kinds of concerns.
const (
	Coordinator = "coordinator" // one is down or in trouble, or none leads
	Fork        = "fork"        // nodes have seen two histories of the audit log
	Quality     = "quality"     // a model has become worse
	Drift       = "drift"       // a column is unlike what the model has learnt from
	Schema      = "schema"      // a job's schema does not cover many of the nodes' rows
	Job         = "job"         // it has failed, or its runs fail
	Stalled     = "stalled"     // a job cannot start a round, or cannot release
	Excluded    = "excluded"    // nodes take no part in a job that is meant for them
	Overdue     = "overdue"     // a job makes no progress
	Damage      = "damage"      // of a node's files
	Silent      = "silent"      // nodes have not called for days
	Import      = "import"      // nodes have stopped importing, or refused their last import
	Disk        = "disk"        // of nodes
	Blocked     = "blocked"     // nodes cannot take a release, or refuse it
	Certificate = "certificate" // one ends soon
	Approval    = "approval"    // a job, an update or a new coordinator waits for one
	Canary      = "canary"      // it has waited long for a decision
)

// Kinds returns all kinds, worst first.
func Kinds() []string {
	return []string{Coordinator, Fork, Quality, Drift, Schema, Job, Stalled, Excluded, Overdue,
		Damage, Silent, Import, Disk, Blocked, Certificate, Approval, Canary}
}

// Compare orders concerns worst first: critical ones, then by kind, then those of more nodes.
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

// Severity returns critical or warning.
func Severity(c *choirv1.Concern) string {
	if c.Critical {
		return "critical"
	}
	return "warning"
}

// DescribeFleet counts the nodes by state, such as "50 nodes: 41 present, 7 resting, 2 away".
func DescribeFleet(o *choirv1.Overview) string {
	text := format.Count(o.Nodes, "node")
	if o.Nodes > 0 {
		text += fmt.Sprintf(": %d present", o.Present)
	}
	if o.Resting > 0 {
		text += fmt.Sprintf(", %d resting", o.Resting)
	}
	if away := o.Nodes - o.Present - o.Resting; away > 0 {
		text += fmt.Sprintf(", %d away", away)
	}
	return text
}

// Names lists the first few of some names, and counts the others.
func Names(names []string) string {
	const maxShown = 3
	if len(names) <= maxShown+1 {
		return strings.Join(names, ", ")
	}
	return fmt.Sprintf("%s and %d more", strings.Join(names[:maxShown], ", "), len(names)-maxShown)
}

// Nodes names nodes within a sentence: "node a", or "7 nodes (a, b, c and 4 more)".
func Nodes(names []string) string {
	if len(names) == 1 {
		return "node " + names[0]
	}
	return fmt.Sprintf("%d nodes (%s)", len(names), Names(names))
}

// FormatDuration writes a duration in one unit, rounded down: 5 minutes, 30 hours, 4 days.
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

// RelativeTime writes a Unix time in milliseconds as seen from another: "3 days ago", "in 5 hours".
// It is empty for 0.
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

// NextRun is the time of the next run, or else the state of a job that has not finished.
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

// DescribeDrift says how a column differs from what a release has learnt from.
func DescribeDrift(c *choirv1.DriftedColumn) string {
	where := "new rows"
	if c.Requests {
		where = "requests"
	}
	how := map[string]string{"missing": "more missing values", "unknown": "more unknown values",
		"higher": "higher values", "lower": "lower values"}[c.How]
	return where + " have " + cmp.Or(how, "other shares of its values")
}
