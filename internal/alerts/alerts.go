// Package alerts holds the alert rules and fixes that nodes and coordinators share. The rules read
// the parts of a [choirv1.Condition]. A node applies them to everything that it knows, and a
// coordinator to what the privacy rules let nodes report.
package alerts

import (
	"fmt"
	"time"

	"choir.example/internal/data/importlog"
	"choir.example/internal/eval/livequality"
	"choir.example/internal/present/advice"
	"choir.example/internal/present/overview"
	choirv1 "choir.example/proto/choir/v1"
)

// Alert is a problem and its fix. Programs may rely on the code, but not on the texts.
type Alert struct {
	Code  string `json:"code"` // one of NodeCodes
	Table string `json:"table,omitempty"`
	Model string `json:"model,omitempty"`
	Text  string `json:"text"`
	Fix   string `json:"fix,omitempty"` // empty if Text includes the fix
	// Critical is true for a model that is clearly worse than its baseline.
	Critical bool `json:"critical,omitempty"`
	// FixParts is Fix with its commands as values. It is empty unless WithFix has set it.
	FixParts advice.Text `json:"fix_parts,omitempty"`
}

// WithFix returns the alert with a fix that may offer commands. The parts are as for [advice.New].
func (a Alert) WithFix(parts ...any) Alert {
	a.FixParts = advice.New(parts...)
	a.Fix = a.FixParts.String()
	return a
}

// Advice returns the alert's fix.
func (a Alert) Advice() advice.Text {
	if a.FixParts == nil {
		return advice.New(a.Fix)
	}
	return a.FixParts
}

// NodeCodes returns the codes that a node can raise, most severe first.
func NodeCodes() []string {
	return []string{overview.Fork, overview.Damage, overview.Restore, overview.Disk, overview.Import,
		overview.Excluded, overview.LateInput, overview.History, overview.Labels, overview.Quality,
		overview.Baseline, overview.Drift}
}

// LowDisk returns the alert for Condition.DiskLow.
func LowDisk() Alert {
	return Alert{Code: overview.Disk, Text: "less than 10% of the disk is free"}.WithFix(
		"free disk space on the machine; run ", advice.Choir("data list"),
		" there to see the imports")
}

// Imports returns an alert for each table whose last import was rejected, or whose next import was
// overdue at the time asOf, when the conditions were current.
func Imports(tables []*choirv1.TableCondition, asOf time.Time) (all []Alert) {
	for _, t := range tables {
		why := t.Refusal
		if why == string(importlog.OtherColumns) {
			why = "a column is missing or unexpected"
		}
		switch {
		case isRejected(t, asOf):
			all = append(all, Alert{Code: overview.Import, Table: t.Table,
				Text: fmt.Sprintf("the last import into %s was rejected (%s)", t.Table, why),
			}.WithFix("correct the export and run ", advice.Choir("data import FILE"),
				" on the node again; the command explains what is wrong and whether --as-is would ",
				"accept the file"))
		case livequality.IsOverdue(t, asOf):
			all = append(all, Alert{Code: overview.Import, Table: t.Table,
				Text: "imports into " + t.Table + " have stopped",
			}.WithFix("check the export and the scheduled task that runs ",
				advice.Choir("data import FILE"), " on the node"))
		}
	}
	return all
}

// isRejected reports whether a table's last import was rejected and should raise an alert. Two
// kinds of rejection raise no alert:
//
//   - The file was rejected only because it had already been imported within the previous 12 hours.
//   - The rejection is old, and the table has since received rows by other means. There may never
//     be another import that would clear the alert.
func isRejected(t *choirv1.TableCondition, asOf time.Time) bool {
	const dayMs = 24 * 60 * 60 * 1000
	repeated := t.Refusal == string(importlog.ImportedBefore) && t.RefusedMs-t.ImportedMs < dayMs/2
	old := t.ArrivedMs > t.RefusedMs && asOf.UnixMilli()-t.RefusedMs > livequality.RecentDays*dayMs
	return t.StillRefused && !repeated && !old
}
