package simulatecmd

import (
	"context"
	"crypto/rand"
	"io"
	"time"

	"choir.example/cmd/choir/internal/mlflow"
	"choir.example/cmd/choir/internal/workflow/sweep"
	"choir.example/simulate"
)

// tracker logs a simulation run to MLflow. It does nothing if no server is configured.
type tracker struct {
	server     *mlflow.Server
	log        io.Writer
	rounds     roundFormatter
	experiment simulate.Experiment
	fidelity   string
	dir        string // output directory of the run; may be empty

	run   *mlflow.Run // nil until the first round is logged
	round int         // the last round that was logged
}

// start opens the MLflow run if it is not open yet. `begun` is true if the simulation has started.
//
// A started simulation with an output directory takes its MLflow run ID from that directory, so
// that --resume continues the same MLflow run. Any other simulation gets a random ID.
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
	// Do not log the external trainer's settings, because its arguments and environment may contain
	// secrets.
	x.Trainer = simulate.TrainerSettings{}
	x.Strategy.Command, x.Strategy.Dir = nil, "" // likewise for an external strategy
	if x.Rounds == simulate.NoRounds {
		x.Rounds = 0 // which x's settings omit
		t.run.Settings(map[string]any{"rounds": 0})
	}
	t.run.Settings(x)
	t.run.Settings(map[string]any{"fidelity": t.fidelity})
}

// opened is called once the run's directory has been opened. It records the experiment that is
// stored there, and logs the rounds that were restored from the directory.
func (t *tracker) opened(x simulate.Experiment, restored []simulate.Point) {
	t.experiment = x
	for _, p := range restored {
		t.report(p)
	}
}

// report logs the metrics of a round, unless the round has been logged already.
func (t *tracker) report(p simulate.Point) {
	if t.server == nil || p.Round <= t.round {
		return
	}
	t.start(true)
	t.round = p.Round
	// Log each metric separately. A NaN cannot be encoded as JSON, so logging the metrics together
	// would lose all of them if one is NaN.
	for name, value := range t.rounds.metrics(p) {
		t.run.Metrics(name, int64(p.Round), time.Now(), value)
	}
}

// end logs the result, which may be nil, and the final status of the run.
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
	// Log any rounds that are not logged yet, such as those that ran before this command started.
	for _, m := range r.Series {
		t.report(r.Point(m))
	}
	now, last := time.Now(), int64(r.Rounds)
	for _, v := range r.Validation {
		t.run.Metrics("validation", int64(v.Round), now, map[string]any{"value": v.Value, "loss": v.Loss})
	}
	t.run.Tags(map[string]any{"model_digest": r.ModelDigest})
	t.run.Metrics("", last, now, r.Spent)
	t.run.Metrics("privacy", last, now, r.Privacy)
	if r.Ended() {
		final := t.rounds.metrics(r.Point(simulate.Measurement{Measured: r.Final}))
		delete(final, "updates")
		// If a metric name occurs in more than one of these maps, the first map takes precedence.
		for _, metrics := range []map[string]float64{r.Figures, final, r.Metrics} {
			for name, value := range metrics {
				t.run.Metrics("final."+name, last, now, value)
			}
		}
	}
}
