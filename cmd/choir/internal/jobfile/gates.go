package jobfile

import (
	"context"
	"fmt"
	"io"

	"choir.example/internal/job/jobspec"
	"choir.example/internal/protocol"
	"choir.example/internal/usererr"
)

const labelMetricOnlyNote = "choir: the quality gates will check only the metric and will not " +
	"compare predictions, because the coordinators use protocol version %d; upgrade all coordinators\n"

// negotiateGates turns off the gate_answers setting if the coordinators are too old to support it.
// That setting makes the quality gates compare predictions. It is left unchanged if the job file
// sets it explicitly. Old nodes need no such fallback, because they skip the comparison.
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

// NegotiateGates adapts a pushed model's job to coordinators that are too old to compare
// predictions in quality gates. It turns off that comparison (the gate_answers setting) and prints
// a note. Such coordinators do not support "--student none" either, so that flag causes an error.
func (p *Pushed) NegotiateGates(ctx context.Context, to Federation) error {
	fleet, err := to.NodesBelowProtocol(ctx, protocol.PredictionGates.Version())
	if err != nil || protocol.PredictionGates.In(fleet.Protocol) {
		return err
	}
	if p.Student.Name == jobspec.NoStudent {
		return usererr.WithHint(fmt.Errorf("--student none is not supported: coordinators that use "+
			"protocol version %d always distil a student from a tabular model", protocol.Of(fleet.Protocol)),
			"upgrade all coordinators, or omit --student")
	}
	p.olderProtocol = true
	fmt.Fprintf(p.Stderr, labelMetricOnlyNote, protocol.Of(fleet.Protocol))
	if p.Model.Schema.ImageInput() != "" && p.Validation+p.Public != "" {
		fmt.Fprintln(p.Stderr, "choir: if the PNG images exceed 3 MiB, they are sent to these older "+
			"coordinators as JPEG; the coordinators' metrics may then differ from those of choir model "+
			"compress")
	}
	return nil
}
