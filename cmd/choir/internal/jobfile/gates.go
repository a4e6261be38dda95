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

// negotiateGates turns off gate_answers, which makes the quality gates compare predictions, if the
// coordinators are too old to support it. It does nothing if the job file sets that key. Older
// nodes need no fallback: they skip the comparison of predictions.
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

// NegotiateGates turns off gate_answers, which makes the quality gates compare predictions, if the
// coordinators are too old to support it. It then prints a note. Such coordinators also do not
// support "--student none", so NegotiateGates returns an error if that flag is set.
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
