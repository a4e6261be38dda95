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

// calibratesByDefault reports whether the job uses calibrated gradient clipping only because that
// is the default, and not because the job file sets privacy.clipping.
func (s *source) calibratesByDefault() bool {
	return s.file.Privacy.Clipping == "" && mechanism.Calibrates(s.file.Privacy)
}

// negotiateClipping handles a federation that is too old for calibrated clipping. (Calibration
// removes the bias that gradient clipping adds to predictions.) If the job file explicitly asks for
// calibrated clipping, the job keeps it. Otherwise the job falls back to plain clipping. In both
// cases, a note on stderr explains the consequences.
func (s *Submission) negotiateClipping(ctx context.Context, to Federation, stderr io.Writer) error {
	if !mechanism.Calibrates(s.file.Privacy) {
		return nil
	}
	why, err := s.unsupportedJobReason(ctx, to, protocol.CalibratedClipping, "calibrated clipping")
	if why == "" || err != nil {
		return err
	}
	if !s.calibratesByDefault() {
		fmt.Fprintf(stderr, "choir: privacy.clipping: calibrated requires protocol version %d, so "+
			"older versions of choir cannot participate in the job: %s\n",
			protocol.CalibratedClipping.Version(), why)
		return nil
	}
	fmt.Fprintf(stderr, "choir: the job falls back to privacy.clipping: plain, which makes the "+
		"model underestimate rare classes and large values. Reason: %s\n", why)
	s.file.Privacy.Clipping = mechanism.PlainClipping
	s.Spec, err = s.resolve()
	return err
}

// keepClipping ensures that updating a job does not change its kind of gradient clipping by
// default. `present` is the job before the update. If that job uses plain clipping and the job file
// does not set privacy.clipping, the job keeps plain clipping. It would otherwise get the default,
// calibrated clipping.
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
