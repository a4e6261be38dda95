package jobfile

import (
	"fmt"
	"slices"

	"choir.example/internal/data/schemas"
)

// ZoneNote returns a warning if the job derives inputs from a time column that has no time zone.
// Predictions then depend on the UTC offset in which a time is written. It returns "" for other
// jobs.
func (s *Submission) ZoneNote() string {
	if s.schema == nil || s.schema.Zone() != "" || s.schema.Problem() == schemas.Totals {
		return ""
	}
	at := slices.IndexFunc(s.schema.Columns, func(c schemas.Column) bool { return c.Part != "" })
	if at < 0 {
		return ""
	}
	return fmt.Sprintf("column %s has no time zone. Outside a node, the model will therefore "+
		"predict differently for 14:30Z and 16:30+02:00, although these are the same instant. To fix "+
		"this, set a zone in %s, such as zone: Europe/Berlin, and submit a new job",
		s.schema.Columns[at].Of, s.SchemaFile)
}
