package tablespec

import (
	"fmt"
	"slices"

	"choir.example/internal/data/schemas"
	choirv1 "choir.example/proto/choir/v1"
)

// StatusesOf returns the label's lists in encoded settings, or nil if there are no valid settings.
func StatusesOf(encoded []byte) *choirv1.LabelStatuses {
	s, err := Parse(encoded)
	if err != nil || len(encoded) == 0 {
		return nil
	}
	return &choirv1.LabelStatuses{NoneOf: s.NoneOf, Pending: s.Pending}
}

// The meanings of a status.
const (
	yes     = "yes"
	no      = "no"
	pending = "pending"
)

// LabelConflict says how a table learns another outcome than a job. It returns "" if it learns
// the same. The job's statuses are nil if they are unknown.
//
// Tables and jobs may list different statuses, because each shop has seen its own. A status that
// the table treats as pending is no conflict either, because nothing is learnt from it.
func LabelConflict(table, job *schemas.Schema, statuses *choirv1.LabelStatuses) string {
	if table == nil || table.Label != job.Label {
		return ""
	}
	if name := ignoredCancellation(table, job); name != "" {
		return "the job skips the lines that column " + name + " marks as cancelled, but the table " +
			"ignores that column"
	}
	own := table.LabelColumn()
	want := &schemas.Column{OneOf: job.LabelColumn().OneOf, NoneOf: statuses.GetNoneOf(),
		Pending: statuses.GetPending()}
	if own.OneOf == nil || want.OneOf == nil {
		return ""
	}
	for _, status := range slices.Concat(own.OneOf, own.NoneOf, want.OneOf) {
		here := meaning(own, status)
		there := meaning(want, status)
		known := statuses != nil || there == yes
		if known && here != "" && here != pending && there != "" && here != there {
			return fmt.Sprintf("the table counts %s as %s, but the job counts it as %s",
				schemas.Quoted(status), here, there)
		}
	}
	return ""
}

// ignoredCancellation returns a column that the table's files have, and without which its totals
// count cancelled lines that the job skips. It returns "" if there is none.
func ignoredCancellation(table, job *schemas.Schema) string {
	for _, c := range job.Columns {
		if c.Cancelled && schemas.HasTotals(job) && slices.Contains(table.Ignore, c.Name) {
			return c.Name
		}
	}
	return ""
}

// meaning returns how a label reads a status, or "" if the label leaves that open.
func meaning(label *schemas.Column, status string) string {
	switch {
	case schemas.Lists(label.OneOf, status):
		return yes
	case schemas.Lists(label.Pending, status):
		return pending
	case label.NoneOf == nil || schemas.Lists(label.NoneOf, status):
		return no
	}
	return ""
}
