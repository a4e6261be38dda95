package jobfile

import (
	"fmt"
	"slices"

	"choir.example/model/data"
)

// ZoneNote warns of a job whose releases would give one instant several hours; empty for others.
func (s *Submission) ZoneNote() string {
	if s.schema == nil || s.schema.Zone() != "" {
		return ""
	}
	at := slices.IndexFunc(s.schema.Columns, func(c data.Column) bool { return c.Part != "" })
	if at < 0 {
		return ""
	}
	return fmt.Sprintf("column %s has no zone, so outside a node the job's releases answer 14:30Z "+
		"otherwise than 16:30+02:00; for one answer, give it one in %s, such as zone: Europe/Berlin, "+
		"and submit that as a new job", s.schema.Columns[at].Of, s.SchemaFile)
}
