package training

import (
	"context"
	"errors"
	"log/slog"
	"runtime"
	"time"

	outside "choir.example/internal/job/trainer"
	"choir.example/internal/reasons"
	"choir.example/model"
	"choir.example/node/internal/refusal"
)

// predictionTimeout is how long a trainer may take for a prediction. It may have to start first.
const predictionTimeout = 30 * time.Second

// Runnable returns a released model in a form that predicts: in choir's own layers if it can be,
// otherwise through the trainer, which must pass the probe.
func (w *Trainer) Runnable(
	m *model.Model, probe func(*outside.Session) error, log *slog.Logger,
) (*model.Model, error) {
	if native, err := m.Native(); err == nil {
		return native, nil
	}
	s, err := w.session(w.Programs.of(m.Name).predictions, m, 0)
	if err != nil {
		return nil, err
	}
	if err := probe(s); err != nil {
		s.Close()
		return nil, refusal.Because(err, reasons.TrainerRejects)
	}
	name, served, external := m.Name, *m, *m.External
	served.Params, served.External = nil, &external
	external.Predict = func(x, out []float32) error {
		defer runtime.KeepAlive(&external)
		ctx, cancel := context.WithTimeout(context.Background(), predictionTimeout)
		defer cancel()
		if err := s.Predict(ctx, x, out); err != nil { // its lines may show rows, so callers get none
			log.Warn("prediction failed", "model", name, "error", err)
			return errors.New("the trainer failed; the node's log says why")
		}
		return nil
	}
	// requests may still use a release that was replaced
	runtime.AddCleanup(&external, (*outside.Session).Close, s)
	return &served, nil
}

// ProbeNew wants one good answer before a release is served. A trainer that needs longer to start
// goes on starting, and the release is tried again.
func ProbeNew(ctx context.Context) func(*outside.Session) error {
	return func(s *outside.Session) error {
		ctx, cancel := context.WithTimeout(ctx, predictionTimeout)
		defer cancel()
		return s.Probe(ctx)
	}
}

// savedProbeTimeout is how long a saved release may delay the node's start.
const savedProbeTimeout = 10 * time.Second

// ProbeSaved refuses a saved release on which the trainer fails. A trainer that is slow or not up
// yet says nothing about the release, and a node without coordinators would not get it again.
func ProbeSaved(s *outside.Session) error {
	ctx, cancel := context.WithTimeout(context.Background(), savedProbeTimeout)
	defer cancel()
	if err := s.Probe(ctx); ctx.Err() == nil && !errors.Is(err, outside.ErrNotStarted) {
		return err
	}
	return nil
}
