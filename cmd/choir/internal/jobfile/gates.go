package jobfile

import (
	"context"
	"fmt"
	"io"

	"choir.example/internal/job/jobspec"
	"choir.example/internal/protocol"
	"choir.example/internal/usererr"
)

const labelMetricOnlyNote = "choir: the gates judge the label's metric alone, because the coordinators " +
	"have agreed on protocol %d; upgrade all of them\n"

// negotiateGates leaves out the default of gate_answers if coordinators are too old for it. Older
// nodes just compare no answers.
func (s *Submission) negotiateGates(ctx context.Context, to Federation, stderr io.Writer) error {
	if !s.Spec.GateAnswers || s.file.GateAnswers != nil {
		return nil
	}
	fleet, err := to.NodesBelowProtocol(ctx, protocol.PredictionGates.Version())
	if err == nil && !protocol.PredictionGates.In(fleet.Protocol) {
		s.Spec.GateAnswers = false
		fmt.Fprintf(stderr, labelMetricOnlyNote, protocol.Of(fleet.Protocol))
	}
	return err
}

// NegotiateGates does the same for a pushed model.
func (p *Pushed) NegotiateGates(ctx context.Context, to Federation) error {
	fleet, err := to.NodesBelowProtocol(ctx, protocol.PredictionGates.Version())
	if err != nil || protocol.PredictionGates.In(fleet.Protocol) {
		return err
	}
	if p.Student.Name == jobspec.NoStudent {
		return usererr.WithHint(fmt.Errorf("--student is none, and coordinators of protocol %d always make "+
			"the student of a table", protocol.Of(fleet.Protocol)), "upgrade all of them, or leave it out")
	}
	p.olderProtocol = true
	fmt.Fprintf(p.Stderr, labelMetricOnlyNote, protocol.Of(fleet.Protocol))
	if p.Model.Schema.ImageInput() != "" && p.Validation+p.Public != "" {
		fmt.Fprintln(p.Stderr, "choir: they also get images as JPEG if 3 MiB do not hold them as PNG, "+
			"and may then measure other figures than choir model compress")
	}
	return nil
}
