package simulatecmd

import (
	"context"
	"crypto/rand"
	"io"
	"time"

	"choir.example/cmd/choir/internal/mlflow"
	"choir.example/internal/workflow/sweep"
	"choir.example/simulate"
)

// tracker reports an experiment to MLflow. Without a server it does nothing.
type tracker struct {
	server     *mlflow.Server
	log        io.Writer
	rounds     roundFormatter
	experiment simulate.Experiment
	fidelity   string
	dir        string // of the run; may be empty

	run   *mlflow.Run // nil before the first round
	round int         // the last that was reported
}

// start starts the report. If the run has begun in its directory, --resume continues the report.
func (t *tracker) start(begun bool) {
	if t.run != nil {
		return
	}
	identity := sweep.RunID(t.dir)
	if !begun || identity == "" {
		identity = rand.Text()
	}
	x := t.experiment
	t.run = t.server.Start(x.Name, identity, t.log)
	x.Trainer = simulate.TrainerSettings{} // its arguments and variables may be secrets
	t.run.Settings(x)
	t.run.Settings(map[string]any{"fidelity": t.fidelity})
}

// opened takes the experiment as its directory has it, and reports the restored rounds.
func (t *tracker) opened(x simulate.Experiment, restored []simulate.Point) {
	t.experiment = x
	for _, p := range restored {
		t.report(p)
	}
}

// report reports a round.
func (t *tracker) report(p simulate.Point) {
	if t.server == nil || p.Round <= t.round {
		return
	}
	t.start(true)
	t.round = p.Round
	for name, value := range t.rounds.metrics(p) { // one by one, as JSON has no NaN
		t.run.Metrics(name, int64(p.Round), time.Now(), value)
	}
}

// end reports the result, which may be nil, and how the run ended.
func (t *tracker) end(ctx context.Context, r *sweep.RunResult, err error) {
	if t.server == nil {
		return
	}
	t.start(r != nil)
	if r != nil {
		t.reportResult(r.Result)
	}
	switch {
	case err == nil:
		t.run.End(mlflow.Finished)
	case ctx.Err() != nil:
		t.run.End(mlflow.Killed)
	default:
		t.run.End(mlflow.Failed)
	}
}

func (t *tracker) reportResult(r *simulate.Result) {
	for _, m := range r.Series { // of a run that had finished before
		t.report(simulate.Point{Round: m.Round, Accuracy: m.Accuracy, Loss: m.Loss, AUC: m.AUC,
			Counted: m.Counted})
	}
	now, last := time.Now(), int64(r.Rounds)
	for _, v := range r.Validation {
		t.run.Metrics("validation", int64(v.Round), now, map[string]any{"value": v.Value, "loss": v.Loss})
	}
	t.run.Tags(map[string]any{"model_digest": r.ModelDigest})
	t.run.Metrics("", last, now, r.Spent)
	t.run.Metrics("privacy", last, now, r.Privacy)
	if r.Ended() {
		final := t.rounds.metrics(simulate.Point{Accuracy: r.Final.Accuracy, Loss: r.Final.Loss,
			AUC: r.Final.AUC})
		delete(final, "updates")
		// If several have the same name, the first counts.
		for _, metrics := range []map[string]float64{r.Figures, final, r.Metrics} {
			for name, value := range metrics {
				t.run.Metrics("final."+name, last, now, value)
			}
		}
	}
}
