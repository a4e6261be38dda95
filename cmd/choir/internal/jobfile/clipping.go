package jobfile

import (
	"context"
	"fmt"
	"io"

	"choir.example/internal/job/jobspec"
	"choir.example/internal/job/mechanism"
	"choir.example/internal/protocol"
	choirv1 "choir.example/proto/choir/v1"
)

// calibratesByDefault reports whether the job has calibrated clipping without naming it.
func (s *source) calibratesByDefault() bool {
	return s.file.Privacy.Clipping == "" && mechanism.Calibrates(s.file.Privacy)
}

// negotiateClipping falls back on plain clipping if the federation needs it, and says what that
// costs. A job that names calibrated clipping keeps it, with a note of who cannot take part.
func (s *Submission) negotiateClipping(ctx context.Context, to Federation, stderr io.Writer) error {
	if !mechanism.Calibrates(s.file.Privacy) {
		return nil
	}
	why, err := s.unsupportedJobReason(ctx, to, protocol.CalibratedClipping, "no calibrated clipping")
	if why == "" || err != nil {
		return err
	}
	if !s.calibratesByDefault() {
		fmt.Fprintf(stderr, "choir: privacy.clipping: calibrated needs protocol %d, so older programs "+
			"cannot take part in the job: %s\n", protocol.CalibratedClipping.Version(), why)
		return nil
	}
	fmt.Fprintf(stderr, "choir: the job gets privacy.clipping: plain, so its model will underrate "+
		"rare classes and large numbers, because %s\n", why)
	s.file.Privacy.Clipping = mechanism.PlainClipping
	s.Spec, err = s.resolve()
	return err
}

// keepClipping leaves a job its plain clipping, because no update may change its privacy.
func (s *Submission) keepClipping(present *choirv1.JobSpec) error {
	if !s.calibratesByDefault() {
		return nil
	}
	settings, err := jobspec.Settings(present)
	if err == nil && !mechanism.Calibrates(settings.Privacy) {
		s.file.Privacy.Clipping = mechanism.PlainClipping
	}
	return err
}
