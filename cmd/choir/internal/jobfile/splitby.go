package jobfile

import (
	"context"
	"fmt"
	"io"

	"choir.example/internal/job/jobspec"
	"choir.example/internal/protocol"
)

// negotiateSplitBy removes splitBy from the job's schema if nodes or coordinators cannot parse it.
// Drafts add the key without being asked, so it must not exclude older nodes. Devices ignore it.
func (s *Submission) negotiateSplitBy(ctx context.Context, to Federation, stderr io.Writer) error {
	if s.schema == nil || s.schema.SplitBy == "" {
		return nil
	}
	why, err := s.unsupportedJobReason(ctx, to, protocol.PeriodSplits, "splitBy")
	if jobspec.Declare(s.Spec).Devices {
		why = "devices split their rows at random"
	}
	if why == "" || err != nil {
		return err
	}
	fmt.Fprintf(stderr, "choir: the job omits splitBy, so its validation metrics and intervals may be "+
		"too optimistic. Reason: %s\n", why)
	s.schema = new(*s.schema)
	s.schema.SplitBy = ""
	s.Spec, err = s.resolve()
	return err
}

// negotiateSplitBy does the same for a pushed model, whose predictions do not depend on the key.
func (p *Pushed) negotiateSplitBy(ctx context.Context, to Federation) error {
	if p.Model.Schema.SplitBy == "" {
		return nil
	}
	why, err := unsupportedReason(ctx, to, protocol.PeriodSplits, 0, "splitBy", "")
	if why != "" {
		p.Model.Schema = new(*p.Model.Schema)
		p.Model.Schema.SplitBy = ""
	}
	return err
}
