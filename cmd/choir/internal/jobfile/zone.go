package jobfile

import (
	"context"
	"fmt"
	"io"
	"slices"

	"choir.example/internal/protocol"
	"choir.example/internal/timezone"
	"choir.example/model/data"
)

// fitZone leaves out the zone UTC, which drafts write unasked, if members are too old for zones.
func (s *Submission) fitZone(ctx context.Context, to Federation, talk io.Writer) error {
	if s.schema == nil || s.schema.Zone() == "" {
		return nil
	}
	fleet, err := to.Older(ctx, protocol.V4)
	if err != nil || fleet.Protocol >= protocol.V4 && fleet.OlderCount == 0 {
		return err
	}
	const why = "a zone needs protocol 4, which some nodes or coordinators lack; upgrade them"
	if !timezone.IsUTC(s.schema.Zone()) {
		fmt.Fprintf(talk, "choir: %s, or remove zone from %s\n", why, s.SchemaFile)
		return nil
	}
	fmt.Fprintf(talk, "choir: the job takes hours as they are written, because %s\n", why)
	s.schema, s.zoneLeftOut = s.schema.WithZone(""), true
	s.Spec, err = s.resolve()
	return err
}

// ZoneNote warns of a job whose releases would give one instant several hours; empty for others.
func (s *Submission) ZoneNote() string {
	if s.schema == nil || s.schema.Zone() != "" || s.zoneLeftOut {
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
