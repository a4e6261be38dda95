package jobfile

import (
	"context"
	"fmt"
	"io"
	"slices"

	"choir.example/internal/data/schemas"
	"choir.example/internal/protocol"
)

// negotiateZone leaves out the schema's zone, which drafts write unasked, if members are too old
// for it.
func (s *Submission) negotiateZone(ctx context.Context, to Federation, stderr io.Writer) error {
	if s.schema == nil || s.schema.Zone() == "" {
		return nil
	}
	why, err := s.unsupportedJobReason(ctx, to, protocol.TimeZones, noZones)
	if why == "" || err != nil {
		return err
	}
	fmt.Fprintf(stderr, withoutZone, "job", s.schema.Zone(), why)
	s.schema, s.zoneOmitted = s.schema.WithZone(""), true
	s.Spec, err = s.resolve()
	return err
}

// NegotiateZone does the same for a pushed model, which older nodes could not read otherwise.
func (p *Pushed) NegotiateZone(ctx context.Context, to Federation) error {
	if p.Model.Schema.Zone() == "" {
		return nil
	}
	why, err := unsupportedReason(ctx, to, protocol.TimeZones, 0, noZones, "")
	if why == "" || err != nil {
		return err
	}
	fmt.Fprintf(p.Stderr, withoutZone, "release", p.Model.Schema.Zone(), why)
	p.Model.Schema = p.Model.Schema.WithZone("")
	return nil
}

const (
	withoutZone = "choir: the %s leaves out the zone %s, and takes hours as they are written unless " +
		"a node's table has a zone, because %s\n"
	noZones    = "no zones"
	olderNodes = "some nodes were last seen with a program that knows %s; upgrade or revoke them"
)

// unsupportedJobReason is unsupportedReason for a job, which can also do without the older nodes.
func (s *Submission) unsupportedJobReason(
	ctx context.Context, to Federation, f protocol.Feature, lack string,
) (string, error) {
	otherFix := fmt.Sprintf(", or set protocol: %d to train and release without them", f.Version())
	return unsupportedReason(ctx, to, f, s.file.Protocol, lack, otherFix)
}

// unsupportedReason says what keeps a job or release from using a feature and how to fix that, or
// returns "". named is the protocol that the job's file names, or 0. lack completes the sentence
// "older programs know …". otherFix follows the advice to upgrade older nodes.
func unsupportedReason(
	ctx context.Context, to Federation, f protocol.Feature, named uint32, lack, otherFix string,
) (string, error) {
	if named > 0 && !f.In(named) {
		return fmt.Sprintf("its file says protocol: %d; remove that key", named), nil
	}
	fleet, err := to.NodesBelowProtocol(ctx, f.Version())
	switch {
	case err != nil:
		return "", err
	case !f.In(fleet.Protocol):
		return fmt.Sprintf("the coordinators have agreed on protocol %d; upgrade all of them",
			protocol.Of(fleet.Protocol)), nil
	case fleet.OlderCount > 0 && named == 0:
		return fmt.Sprintf(olderNodes, lack) + otherFix, nil
	}
	return "", nil
}

// ZoneNote warns of a job whose releases would give one instant several hours; empty for others.
func (s *Submission) ZoneNote() string {
	if s.schema == nil || s.schema.Zone() != "" || s.zoneOmitted {
		return ""
	}
	at := slices.IndexFunc(s.schema.Columns, func(c schemas.Column) bool { return c.Part != "" })
	if at < 0 {
		return ""
	}
	return fmt.Sprintf("column %s has no zone, so outside a node the job's releases answer 14:30Z "+
		"otherwise than 16:30+02:00; for one answer, give it one in %s, such as zone: Europe/Berlin, "+
		"and submit that as a new job", s.schema.Columns[at].Of, s.SchemaFile)
}
