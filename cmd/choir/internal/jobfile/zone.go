package jobfile

import (
	"context"
	"fmt"
	"io"
	"slices"

	"choir.example/internal/protocol"
	"choir.example/model/data"
)

// fitZone leaves out the schema's zone, which drafts write unasked, if members are too old for it.
func (s *Submission) fitZone(ctx context.Context, to Federation, talk io.Writer) error {
	if s.schema == nil || s.schema.Zone() == "" {
		return nil
	}
	why, err := whyNoZone(ctx, to, s.file.Protocol)
	if why == "" || err != nil {
		return err
	}
	if why == olderNodes {
		why += fmt.Sprintf(", or set protocol: %d to train and release without them", protocol.V4)
	}
	fmt.Fprintf(talk, withoutZone, "job", s.schema.Zone(), why)
	s.schema, s.zoneLeftOut = s.schema.WithZone(""), true
	s.Spec, err = s.resolve()
	return err
}

// FitZone does the same for a pushed model, which older nodes could not read otherwise.
func (p *Pushed) FitZone(ctx context.Context, to Federation) error {
	if p.Model.Schema.Zone() == "" {
		return nil
	}
	why, err := whyNoZone(ctx, to, 0)
	if why == "" || err != nil {
		return err
	}
	fmt.Fprintf(p.Talk, withoutZone, "release", p.Model.Schema.Zone(), why)
	p.Model.Schema = p.Model.Schema.WithZone("")
	return nil
}

const (
	withoutZone = "choir: the %s leaves out the zone %s, and takes hours as they are written unless " +
		"a node's table has a zone, because %s\n"
	olderNodes = "some nodes were last seen with a program that knows no zones; upgrade or revoke them"
)

// whyNoZone says what keeps a job from having a zone, with the cure, or returns "". named is the
// protocol that the job's file names, or 0.
func whyNoZone(ctx context.Context, to Federation, named uint32) (string, error) {
	if named > 0 && named < protocol.V4 {
		return fmt.Sprintf("its file says protocol: %d; remove that key", named), nil
	}
	fleet, err := to.Older(ctx, protocol.V4)
	switch {
	case err != nil:
		return "", err
	case fleet.Protocol < protocol.V4:
		return fmt.Sprintf("the coordinators have agreed on protocol %d; upgrade all of them",
			protocol.Of(fleet.Protocol)), nil
	case fleet.OlderCount > 0 && named == 0:
		return olderNodes, nil
	}
	return "", nil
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
