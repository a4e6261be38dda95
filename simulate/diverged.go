package simulate

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"choir.example/fedavg"
	"choir.example/internal/present/format"
	"choir.example/model"
)

// A run diverges in the first round that yields no usable model: training on a node or the server's
// step overflows, or the loss on the test set explodes. That round does not count. The result is
// that of the rounds before.

// roundError says why a round, and so every later one, has no model.
type roundError struct {
	round int
	err   error
}

func (e *roundError) Error() string { return fmt.Sprintf("round %d: %v", e.round, e.err) }
func (e *roundError) Unwrap() error { return e.err }

// maxLoss is a cross entropy in nat that no working model has: it gives the truth a probability of
// e^-10000.
const maxLoss = 1e4

// checkLoss returns model.ErrDiverged if the loss exploded.
func checkLoss(m Measured) error {
	if !(m.Loss < maxLoss) {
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
		err = round // without the other errors
	}
	r.Diverged, r.ServerDiverged = err.Error(), errors.Is(err, fedavg.ErrServerDiverged)
}

// Err returns why the run diverged, or nil if it did not. Like the error of Run, it is a
// model.ErrDiverged, and a fedavg.ErrServerDiverged if the server's step diverged. It also works
// for results that were read from a file.
func (r *Result) Err() error {
	if r.Diverged == "" {
		return nil
	}
	return &savedDivergence{r.Diverged, r.ServerDiverged}
}

// savedDivergence is a divergence in its file form.
type savedDivergence struct {
	Text   string `json:"text"`
	Server bool   `json:"server"` // the server's step diverged
}

func (e *savedDivergence) Error() string { return e.Text }

// Is implements errors.Is.
func (e *savedDivergence) Is(target error) bool {
	return target == model.ErrDiverged || e.Server && target == fedavg.ErrServerDiverged
}

// failedStep is a round for which coordinators could make no model. It is kept in a file,
// because coordinators give up such a round and do not repeat the reason when the run is resumed.
type failedStep struct {
	Round int             `json:"round"`
	Why   savedDivergence `json:"why"`
}

// saveFailedStep saves a step that diverged. If that fails, a run that is stopped just then has to
// start again.
func (s *runDir) saveFailedStep(round int, err error) {
	if s.testbed == "" || !errors.Is(err, model.ErrDiverged) {
		return
	}
	if b, failed := json.Marshal(failedStep{round,
		savedDivergence{err.Error(), errors.Is(err, fedavg.ErrServerDiverged)}}); failed == nil {
		_ = os.WriteFile(filepath.Join(s.testbed, failedStepFile), b, 0o600)
	}
}

// loadFailedStep returns what saveFailedStep saved, or nil.
func (s *runDir) loadFailedStep() *failedStep {
	step := &failedStep{}
	b, err := os.ReadFile(filepath.Join(s.testbed, failedStepFile))
	if s.testbed == "" || err != nil || json.Unmarshal(b, step) != nil {
		return nil
	}
	return step
}
