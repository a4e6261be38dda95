package jobfile

import (
	"context"
	"fmt"
	"io"
	"slices"

	"choir.example/internal/data/schemas"
	"choir.example/internal/protocol"
)

// negotiateZone removes the time zone from the job's schema if nodes or coordinators are too old to
// support time zones. This fallback is needed because schema inference adds a time zone even if the
// user did not ask for one.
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

// NegotiateZone removes the time zone from a pushed model's schema if nodes or coordinators are too
// old to support time zones. Older nodes could not read the model otherwise. The same applies to
// splitBy.
func (p *Pushed) NegotiateZone(ctx context.Context, to Federation) error {
	if err := p.negotiateSplitBy(ctx, to); err != nil {
		return err
	}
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
	withoutZone = "choir: the %s omits the time zone %s. Times will not be converted, except on " +
		"nodes whose table has its own time zone. Reason: %s\n"
	noZones    = "time zones"
	olderNodes = "some nodes were last seen running a version of choir that does not support %s; " +
		"upgrade or revoke them"
)

// unsupportedJobReason returns the reason why the job cannot use a protocol feature, or "" if it
// can. The text suggests upgrading older nodes, or running the job without them.
func (s *Submission) unsupportedJobReason(
	ctx context.Context, to Federation, f protocol.Feature, lack string,
) (string, error) {
	otherFix := fmt.Sprintf(", or set protocol: %d to train and release without them", f.Version())
	return unsupportedReason(ctx, to, f, s.file.Protocol, lack, otherFix)
}

// unsupportedReason explains why a job or release cannot use a protocol feature, and how to fix
// that. It returns "" if the feature can be used.
//
//   - `named` is the protocol version that the job file sets, or 0.
//   - `lack` is the feature's name, such as "time zones".
//   - `otherFix` is an alternative to upgrading. It is appended to the message if some nodes are
//     too old.
func unsupportedReason(
	ctx context.Context, to Federation, f protocol.Feature, named uint32, lack, otherFix string,
) (string, error) {
	if named > 0 && !f.In(named) {
		return fmt.Sprintf("the job file sets protocol: %d; remove that key", named), nil
	}
	fleet, err := to.NodesBelowProtocol(ctx, f.Version())
	switch {
	case err != nil:
		return "", err
	case !f.In(fleet.Protocol):
		return fmt.Sprintf("the coordinators use protocol version %d; upgrade all coordinators",
			protocol.Of(fleet.Protocol)), nil
	case fleet.OlderCount > 0 && named == 0:
		return fmt.Sprintf(olderNodes, lack) + otherFix, nil
	}
	return "", nil
}

// ZoneNote returns a warning if the job derives inputs from a time column that has no time zone.
// Predictions then depend on the UTC offset in which a time is written. It returns "" for other
// jobs.
func (s *Submission) ZoneNote() string {
	if s.schema == nil || s.schema.Zone() != "" || s.zoneOmitted || schemas.HasTotals(s.schema) {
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
