package tablespec

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"choir.example/internal/data/schemas"
	choirv1 "choir.example/proto/choir/v1"
)

// StatusesOf returns the part of encoded settings that defines the label, or nil if there are no
// valid settings.
func StatusesOf(encoded []byte) *choirv1.LabelStatuses {
	s, err := Parse(encoded)
	if err != nil || len(encoded) == 0 {
		return nil
	}
	return &choirv1.LabelStatuses{NoneOf: s.NoneOf, Pending: s.Pending,
		CancelledAliases: s.CancelledAliases}
}

// Label describes the outcome that a job learns.
type Label struct {
	Name                   string
	OneOf, NoneOf, Pending []string
	Filled                 bool
	// Known is false if the job has no table settings, so that NoneOf and Pending are unknown.
	Known bool
	// Cancelled maps the names and aliases of the columns whose lines the job's totals skip to the
	// columns' names.
	Cancelled map[string]string
}

// LabelOf returns a job's label. The statuses are nil if they are unknown.
func LabelOf(job *schemas.Schema, statuses *choirv1.LabelStatuses) *Label {
	own := job.LabelColumn()
	l := &Label{Name: job.Label, OneOf: own.OneOf, Filled: own.Filled, Known: statuses != nil,
		NoneOf: statuses.GetNoneOf(), Pending: statuses.GetPending()}
	if job.Problem() != schemas.Totals {
		return l
	}
	l.Cancelled = map[string]string{}
	for _, c := range job.Columns {
		if c.Cancelled {
			l.Cancelled[c.Name] = c.Name
		}
	}
	for alias, name := range statuses.GetCancelledAliases() {
		if l.Cancelled[name] == name { // the settings may be those of a pending update
			l.Cancelled[alias] = name
		}
	}
	return l
}

// Conflict says how a table learns another outcome than the job. It returns "" if it learns the
// same. The table may be nil.
func (l *Label) Conflict(table *schemas.Schema) string {
	if table == nil || table.Label != l.Name {
		return ""
	}
	return cmp.Or(l.StatusConflict(table), l.CancellationConflict(table))
}

// The meanings of a status.
const (
	yes     = "yes"
	no      = "no"
	pending = "pending"
)

// StatusConflict is the part of Conflict that makes the table's stored labels wrong for the job.
//
// Tables and jobs may list different statuses, because each shop has seen its own. A status that
// the table treats as pending is no conflict either, because nothing is learnt from it.
func (l *Label) StatusConflict(table *schemas.Schema) string {
	own := table.LabelColumn()
	want := &schemas.Column{OneOf: l.OneOf, NoneOf: l.NoneOf, Pending: l.Pending, Filled: l.Filled}
	alike := own.OneOf != nil && want.OneOf != nil || own.Filled && want.Filled
	if table.Label != l.Name || !alike {
		return ""
	}
	for _, status := range slices.Concat(own.OneOf, own.NoneOf, want.OneOf, want.Pending) {
		here := meaning(own, status)
		there := meaning(want, status)
		known := l.Known || there == yes
		if known && here != "" && here != pending && there != "" && here != there {
			return fmt.Sprintf("the table counts %s as %s, but the job counts it as %s",
				schemas.Quoted(status), here, there)
		}
	}
	return ""
}

// CancellationConflict is the part of Conflict that makes the table's totals count cancelled lines
// which the job skips. totals.Builder.Follow handles the opposite case.
func (l *Label) CancellationConflict(table *schemas.Schema) string {
	for _, name := range slices.Sorted(maps.Keys(l.Cancelled)) {
		if schemas.Ignores(table, name) && schemas.ColumnIndex(table, l.Cancelled[name]) < 0 {
			return "the job skips the lines that column " + name + " marks as cancelled, but the table " +
				"ignores that column"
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
	case label.OneOf != nil && schemas.IsEmptyCell(label, status):
		return ""
	case label.Filled && schemas.IsFilled(label, status):
		return yes
	case label.NoneOf == nil || schemas.Lists(label.NoneOf, status):
		return no
	}
	return ""
}
