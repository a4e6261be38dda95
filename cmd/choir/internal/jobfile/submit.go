package jobfile

import (
	"cmp"
	"context"
	"encoding/hex"
	"fmt"
	"io"

	"choir.example/cmd/choir/internal/client"
	"choir.example/internal/data/schemas"
	"choir.example/internal/job/jobspec"
	"choir.example/internal/job/protect"
	"choir.example/internal/usererr"
	choirv1 "choir.example/proto/choir/v1"
)

// Submit submits the job. It prints notes and warnings to stderr.
func (s *Submission) Submit(
	ctx context.Context, f *client.Federation, stderr io.Writer,
) (err error) {
	if err := checkRareValues(s.SchemaFile, nil); err != nil {
		return err
	}
	if err := s.inheritRelease(ctx, f, stderr); err != nil {
		return client.Explain(err)
	}
	if err := s.maskByDefault(); err != nil {
		return err
	}
	if err := cmp.Or(s.checkSequenceModel(), s.CheckUser()); err != nil {
		return err
	}
	if err := s.checkResults(nil); err != nil {
		return err
	}
	if err := f.SendEncoders(ctx, s.Spec, s.encoderFile, stderr); err != nil {
		return err
	}
	s.WantsBacktest = true
	var reply *choirv1.SubmitJobReply
	if s.Model == nil {
		reply, err = f.Operators().SubmitJob(ctx, s.SubmitJobRequest)
	} else {
		reply, err = f.Push(ctx, s.SubmitJobRequest, s.Model)
	}
	if err != nil {
		return client.JobError(s.Spec.Name, err)
	}
	if settings, err := jobspec.Settings(s.Spec); err == nil {
		// A text label cannot have differential privacy, and gets a warning of its own.
		caveat := protect.Of(settings.Privacy).Caveat(reply.Name)
		if caveat != "" && s.schema.Problem() != schemas.Texts {
			fmt.Fprintln(stderr, "choir:", caveat)
		}
		if settings.Privacy.Protects() && s.schema != nil {
			fmt.Fprintln(stderr, "choir: note: the privacy guarantee (epsilon) does not cover the schema; "+
				"if the schema was drafted from the nodes' rows, its categories and ranges reveal "+
				"information about those rows")
		}
	}
	client.PrintWarnings(stderr, f.Reader.Address(reply.Offers, reply.Warnings...))
	if note := s.EmbeddingsNote(); note != "" {
		fmt.Fprintln(stderr, "choir: note:", note)
	}
	if note := s.NoiseNote(ctx, f); note != "" {
		fmt.Fprintln(stderr, "choir:", note)
	}
	if note := s.intervalNote(s.Spec); note != "" {
		fmt.Fprintln(stderr, "choir:", note)
	}
	if note := s.WindowNote(); note != "" {
		fmt.Fprintln(stderr, "choir: note:", note)
	}
	if note := s.ZoneNote(); note != "" {
		fmt.Fprintln(stderr, "choir: note:", note)
	}
	if note := s.MasksNote(); note != "" {
		fmt.Fprintln(stderr, "choir: note:", note)
	}
	if note := s.TrafficNote(); note != "" {
		fmt.Fprintln(stderr, "choir:", note)
	}
	return nil
}

// Replace submits the job as an update of the existing job whose status is `present`. If `renew` is
// true, the update may let a masked job collect statistics again. If `narrow` is true, the new
// schema may drop columns or values, or restrict their ranges.
func (s *Submission) Replace(
	ctx context.Context, f *client.Federation, present *choirv1.JobStatus, renew, narrow bool,
	stderr io.Writer,
) (*choirv1.SubmitJobReply, error) {
	if present.Spec == nil {
		return nil, usererr.WithHint(fmt.Errorf("only recurring jobs can be updated, and job %s is not "+
			"one", present.Name), "submit a job with a different name, and set model: "+s.Spec.Model)
	}
	if err := s.keepLocalColumns(present); err != nil {
		return nil, err
	}
	if err := s.resolveUpdate(ctx, f, present, stderr); err != nil {
		return nil, client.Explain(err)
	}
	if err := s.checkResults(cmp.Or(present.PendingSpec, present.Spec)); err != nil {
		return nil, err
	}
	if err := f.SendEncoders(ctx, s.Spec, s.encoderFile, stderr); err != nil {
		return nil, err
	}
	if err := s.keepMerged(ctx, f, present, stderr); err != nil {
		return nil, err
	}
	s.RenewStatistics, s.Narrow = renew, narrow
	reply, err := s.SendUpdate(ctx, f, present, stderr)
	if err != nil {
		return nil, err
	}
	if note := s.EmbeddingsNote(); note != "" && len(jobspec.Encoders(present.Spec)) == 0 {
		fmt.Fprintln(stderr, "choir: note:", note)
	}
	if note := s.intervalNote(s.Spec); note != "" && s.intervalNote(present.Spec) == "" {
		fmt.Fprintln(stderr, "choir:", note)
	}
	return reply, nil
}

// SendUpdate lists the nodes that a job update would exclude, and then sends the update.
func (s *Submission) SendUpdate(
	ctx context.Context, f *client.Federation, present *choirv1.JobStatus, stderr io.Writer,
) (*choirv1.SubmitJobReply, error) {
	if err := s.listExclusions(ctx, f, present, stderr); err != nil {
		return nil, err
	}
	req := s.SubmitJobRequest
	req.Spec, req.Update = nil, req.Spec
	defer func() { req.Spec, req.Update = req.Update, nil }()
	reply, err := f.Operators().SubmitJob(ctx, req)
	if err != nil {
		return nil, client.JobError(present.Name, err)
	}
	client.PrintWarnings(stderr, f.Reader.Address(reply.Offers, reply.Warnings...))
	s.noteReplacement(present.Update, reply.Update, stderr)
	return reply, nil
}

func (s *Submission) encoderFile(e jobspec.Encoder) ([]byte, error) {
	return s.Encoders.Bytes[hex.EncodeToString(e.Blob[:])], nil
}
