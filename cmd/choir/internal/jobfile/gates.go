package jobfile

import (
	"context"
	"fmt"
	"io"

	"choir.example/internal/job/jobspec"
	"choir.example/internal/protocol"
	"choir.example/internal/usererr"
)

const metricAlone = "choir: the gates judge the label's metric alone, because the coordinators " +
	"have agreed on protocol %d; upgrade all of them\n"

// fitGates leaves out the default of gate_answers if coordinators are too old for it. Older nodes
// just compare no answers.
func (s *Submission) fitGates(ctx context.Context, to Federation, talk io.Writer) error {
	if !s.Spec.GateAnswers || s.file.GateAnswers != nil {
		return nil
	}
	fleet, err := to.Older(ctx, protocol.PredictionGates.Version())
	if err == nil && !protocol.PredictionGates.In(fleet.Protocol) {
		s.Spec.GateAnswers = false
		fmt.Fprintf(talk, metricAlone, protocol.Of(fleet.Protocol))
	}
	return err
}

// FitGates does the same for a pushed model.
func (p *Pushed) FitGates(ctx context.Context, to Federation) error {
	fleet, err := to.Older(ctx, protocol.PredictionGates.Version())
	if err != nil || protocol.PredictionGates.In(fleet.Protocol) {
		return err
	}
	if p.Student.Name == jobspec.NoStudent {
		return usererr.WithHint(fmt.Errorf("--student is none, and coordinators of protocol %d always make "+
			"the student of a table", protocol.Of(fleet.Protocol)), "upgrade all of them, or leave it out")
	}
	p.earlier = true
	fmt.Fprintf(p.Talk, metricAlone, protocol.Of(fleet.Protocol))
	if p.Model.Schema.ImageInput() != "" && p.Validation+p.Public != "" {
		fmt.Fprintln(p.Talk, "choir: they also get images as JPEG if 3 MiB do not hold them as PNG, "+
			"and may then measure other figures than choir model compress")
	}
	return nil
}
