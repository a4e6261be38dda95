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

// negotiateClipping handles a federation that is too old for calibrated clipping, which avoids the
// bias that gradient clipping adds to predictions. By default, the job falls back to plain
// clipping, and a note explains the effect on the model. If the job file asks for calibrated
// clipping explicitly, the job keeps it, and a note explains that older versions of choir cannot
// participate.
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

// keepClipping is called when a job file updates an existing job (present). If that job uses plain
// gradient clipping, keepClipping prevents the default, calibrated clipping, from replacing it.
// Updating a job must not change its privacy settings.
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
