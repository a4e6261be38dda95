package jobfile

import (
	"fmt"
	"slices"

	"choir.example/internal/data/schemas"
)

// ZoneNote says how times are read if the job derives inputs from a time column that has no time
// zone. It returns "" for other jobs.
func (s *Submission) ZoneNote() string {
	if s.schema == nil || s.schema.Zone() != "" || s.schema.Problem() == schemas.Totals {
		return ""
	}
	at := slices.IndexFunc(s.schema.Columns, func(c schemas.Column) bool { return c.Part != "" })
	if at < 0 {
		return ""
	}
	return fmt.Sprintf("column %s has no time zone, so hours and days are taken as written, except on "+
		"a node whose table has a zone; to convert times that have a UTC offset, set one in %s, such as "+
		"zone: Europe/Berlin, and submit a new job", s.schema.Columns[at].Of, s.SchemaFile)
}
