package consolepages

import (
	"net/http"
	"slices"

	"choir.example/internal/present/oversight"
	"choir.example/internal/state"
	"choir.example/privacy/audit"
)

// regroupingRow describes one command that dissolved a job's fixed sets.
type regroupingRow struct {
	Record  uint64
	Job, By string
	TimeMS  int64 // 0 if the log does not say who acted and when
}

// regroupings returns one page of all regroupings, newest first.
func regroupings(r *http.Request, s *state.State, index logIndex) (rows []regroupingRow, p pager) {
	for _, one := range slices.Backward(index.terms) {
		if c, ok := one.Record.(*audit.JobControlled); ok && c.Action == audit.ActionRegroup {
			rows = append(rows, regroupingRow{Record: one.index, Job: c.Job})
		}
	}
	p = pageBy(r, "regroupings", taskRows, len(rows))
	rows = pageSlice(p, rows)
	for i, row := range rows {
		// If the record cannot be decoded, its own page reports that.
		before, _ := audit.Decode(s.Log.Record(max(row.Record, 1) - 1))
		if person, ok := before.(*audit.Acted); ok {
			rows[i].By, rows[i].TimeMS = oversight.Person(person), person.TimeMS
		}
	}
	return rows, p
}
