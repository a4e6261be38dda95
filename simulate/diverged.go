package simulate

import (
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"os"
	"path/filepath"

	"choir.example/fedavg"
	"choir.example/internal/present/format"
	"choir.example/model"
)

// A run diverges when a round produces no usable model. This happens if the numbers overflow in
// local training or in the server step, which computes the new model from the updates. It also
// happens if the test loss explodes. The diverged round is discarded, and the result covers only
// the earlier rounds.

// roundError is the error of a round that produced no model and so ended the run.
type roundError struct {
	round int
	err   error
}

func (e *roundError) Error() string { return fmt.Sprintf("round %d: %v", e.round, e.err) }
func (e *roundError) Unwrap() error { return e.err }

// maxLoss is the cross entropy, in nats, at which a run is considered to have diverged. It
// corresponds to a probability of e^-10000 for the true label.
const maxLoss = 1e4

// maxOwnLoss limits an evaluator's loss, whose scale is unknown. The variance of a much larger loss
// would not be finite.
const maxOwnLoss = 1e100

// checkLoss returns model.ErrDiverged if the loss exploded.
func (t *trial) checkLoss(m Measured) error {
	limit := maxLoss
	if t.exp.usesTrainerData() {
		limit = maxOwnLoss
	}
	if !(math.Abs(m.Loss) < limit) {
		return fmt.Errorf("the loss on the test set is %s: %w", format.Metric(m.Loss), model.ErrDiverged)
	}
	return nil
}

// recordDivergence records the run's error if the run diverged.
func (r *Result) recordDivergence(err error) {
	if !errors.Is(err, model.ErrDiverged) {
		return
	}
	if round := (*roundError)(nil); errors.As(err, &round) && errors.Is(round, model.ErrDiverged) {
		// Report only the error of the diverged round, without any other errors that were joined to
		// it.
		err = round
	}
	r.Diverged, r.ServerDiverged = err.Error(), errors.Is(err, fedavg.ErrServerDiverged)
}

// Err returns the reason why the run diverged, or nil if it did not. Like the error from Run, it
// matches model.ErrDiverged, and also fedavg.ErrServerDiverged if the server step diverged. Err
// also works for results that were read from a file.
func (r *Result) Err() error {
	if r.Diverged == "" {
		return nil
	}
	return &savedDivergence{r.Diverged, r.ServerDiverged}
}

// savedDivergence is the serialisable form of a divergence error.
type savedDivergence struct {
	Text string `json:"text"`
	// Server is true if the divergence occurred while the updates were being combined into the new
	// model.
	Server bool `json:"server"`
}

func (e *savedDivergence) Error() string { return e.Text }

// Is implements errors.Is.
func (e *savedDivergence) Is(target error) bool {
	return target == model.ErrDiverged || e.Server && target == fedavg.ErrServerDiverged
}

// failedStep records why the coordinators could not produce a model in a round. It is saved to a
// file, because the coordinators do not report the reason again when the run is resumed.
type failedStep struct {
	Round int             `json:"round"`
	Why   savedDivergence `json:"why"`
}

// saveFailedStep saves the error to a file if a round diverged while the coordinators were
// computing the new model. It ignores write errors. At worst, a run that is interrupted immediately
// afterwards has to be restarted from scratch.
func (s *runDir) saveFailedStep(round int, err error) {
	if s.testbed == "" || !errors.Is(err, model.ErrDiverged) {
		return
	}
	if b, failed := json.Marshal(failedStep{round,
		savedDivergence{err.Error(), errors.Is(err, fedavg.ErrServerDiverged)}}); failed == nil {
		_ = os.WriteFile(filepath.Join(s.testbed, failedStepFile), b, 0o600)
	}
}

// loadFailedStep returns the record that saveFailedStep saved, or nil if there is none.
func (s *runDir) loadFailedStep() *failedStep {
	step := &failedStep{}
	b, err := os.ReadFile(filepath.Join(s.testbed, failedStepFile))
	if s.testbed == "" || err != nil || json.Unmarshal(b, step) != nil {
		return nil
	}
	return step
}
