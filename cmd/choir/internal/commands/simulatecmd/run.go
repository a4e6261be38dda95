package simulatecmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path/filepath"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/experimentfile"
	"choir.example/cmd/choir/internal/mlflow"
	"choir.example/cmd/choir/internal/workflow/sweep"
	"choir.example/fedavg"
	"choir.example/internal/usererr"
	"choir.example/model"
	"choir.example/simulate"
)

// runCommand implements `choir simulate run`.
type runCommand struct {
	experimentfile.Flags
	cli.OutputFlag
	mlflow.Flag
	workersFlag
	Seed     *uint64 `help:"Random seed. Default: the experiment's first seed, or 0." placeholder:"N"`
	Fidelity string  `help:"How to simulate (${enum}): math calls the algorithm directly; system runs real coordinators and nodes." enum:"math,system" default:"math"`
	Out      string  `help:"Write all output files to DIR, which must be empty or not exist. Default: write only the HTML report, to a temporary file." placeholder:"DIR" type:"path"`
	Resume   bool    `help:"Resume or extend the run in --out, or start a new run if there is none."`
	resumeFlags
}

type resumeFlags struct {
	DropSnapshots    bool `help:"Delete the snapshots of finished runs to save space. Such runs cannot be extended."`
	AllowChangedCode bool `help:"Continue runs although the trainer's or strategy's code has changed. Their results record the change. Finished runs are not repeated."`
}

// Help returns the detailed text for --help.
func (runCommand) Help() string {
	return `Runs an experiment with one seed. On the same kind of processor, the same seed always gives the same
model, regardless of the number of cores and of interruptions. --fidelity math calls the training
and aggregation code directly. --fidelity system runs real coordinators and nodes in this process,
and gives the same models.

With --out, the command writes these files to DIR:

  experiment.yaml           all settings of the run
  rounds.jsonl, rounds.csv  one line per round
  nodes.csv                 the final metrics of each node
  report.html, result.json  the results
  model.safetensors         the last or best model, for choir model export
  trainer-N.log             what worker N's trainer printed, if anything
  strategy.log              what an external strategy printed, if anything
  snapshot                  the checkpoint for --resume
  rounds-N/                 the results from before a run of N rounds was extended

--resume continues an interrupted run from its last snapshot. With --fidelity system, it restarts
the run's coordinators and nodes, whose state stays in DIR until the run finishes. A run cannot be
resumed if its data, initial model or code have changed. After you fix a trainer or strategy that
crashed, add --allow-changed-code.

--resume --set rounds=N extends a finished or interrupted run. The result is that of a run of N
rounds. This requires --fidelity math, and noise that does not depend on the number of rounds.

--set rounds=0 evaluates the initial model without training it.

If training diverges, the run stops early with exit code 1. The results of the earlier rounds are
kept, and --resume does not retry the run.

With -o json, the command prints one object with these keys:

  name, seed, fidelity, rounds, seconds, seconds_per_round
  model_digest: SHA-256 of the last model's parameters; neither this nor rounds
    includes a round that diverged
  final: accuracy and loss (cross entropy in nats) on the test set after the
    last round, and auc for binary labels; null if the run diverged
  best: the entry of series that did best on the test set, with the metric that
    chose it and its value; the saved model does not depend on it
  loss_only: true if the run has no accuracy, which is then null everywhere
  rounds_to: the first round that reached each accuracy in evaluation.rounds_to
  series: round, accuracy, loss and model_digest of each evaluated round
  details: round, metrics and warnings of each round that has any
  per_node: rows, as in nodes.csv, and summaries, which has the mean, variance,
    deviation, worst, worst_tenth and best_tenth of one metric for each model
  report: the path of the HTML report
  inputs, version: the SHA-256 of each input, and choir's version
  privacy: epsilon, epsilon_pld, delta and noise_multiplier of a private run
  chance: true if the last model is no better than guessing by class frequency,
    or, for a text label, than the untuned model
  baseline_loss: for a text label, the loss of the untuned model, which series
    has as round 0; losses are then per token
  released_round: the round that model_digest and final refer to; this key and
    the next three are set with stop_early or release: best
  validated: that round's metrics on the nodes' validation rows
  validation: the validation metrics of all rounds
  notes: advice on the settings
  diverged: the round that diverged, and why
  server_diverged: true if the server's optimiser step diverged

Example: choir simulate run quick --set local.learning_rate=0.05 --set rounds=30`
}

// Run runs the experiment.
func (c *runCommand) Run(ctx context.Context, t *cli.Terminal, version cli.Version) error {
	if c.Resume && c.Out == "" {
		return usererr.Usage("--resume requires --out with the directory of the run", "")
	}
	if err := c.checkWorkers(1); err != nil {
		return err
	}
	if c.AllowChangedCode && !c.Resume {
		return usererr.Usage("--allow-changed-code requires --resume", "")
	}
	server, err := c.Server()
	if err != nil {
		return err
	}
	x, err := c.Read()
	if err != nil {
		return err
	}
	x.Seeds = []uint64{c.seed(t.Err, &x)}
	loader := experimentfile.NewLoader(ctx, t)
	stages, meter := cli.NewStages(t.Err, x.Name), cli.NewMeter(t.Err, x.Name)
	x, err = simulate.Resolve(x,
		simulate.RunConfig{Seed: x.Seeds[0], Loader: &loader.Loader, Stage: stages.Begin})
	if err != nil {
		stages.End()
		return c.Explain(err)
	}
	rounds := roundFormatter{x, &loader.Loader}
	track := tracker{server: server, log: t.Err, rounds: rounds, experiment: x,
		fidelity: c.Fidelity, dir: c.Out}
	r, err := sweep.RunOne(ctx, sweep.RunConfig{
		Experiment: x, Fidelity: simulate.Fidelity(c.Fidelity), Loader: &loader.Loader,
		Version: string(version), Dir: c.Out, Resume: c.Resume,
		PackModel:        loader.Attach,
		AllowChangedCode: c.AllowChangedCode, DropSnapshots: c.DropSnapshots,
		Note: func(text string) { fmt.Fprintln(t.Err, text) },
		Stage: func(name string) {
			stages.Begin(name)
			// Restart the meter at each stage, so that its time estimate does not include the setup
			// before the first round.
			meter = cli.NewMeter(t.Err, x.Name)
		},
		Opened: track.opened, Workers: c.Workers,
		Progress: func(first int, p simulate.Point) {
			stages.End()
			track.report(p)
			meter.Rounds(first, p.Round, sweep.Rounds(&x), rounds.text(p))
		},
	})
	stages.End()
	meter.Finish()
	defer track.end(ctx, r, err) // End the MLflow run only after the result has been printed.
	if r == nil || err != nil && len(r.Result.Series) == 0 && !c.JSON() {
		return c.addHint(ctx, &x, err)
	}
	if c.Out == "" {
		// If the HTML report cannot be written, print a warning but do not fail the run.
		if err := sweep.WriteTempPage(r.Run); err != nil {
			fmt.Fprintf(t.Err, "cannot write the HTML report: %v; use --out DIR to write it elsewhere\n",
				err)
		}
	}
	if c.JSON() {
		err = errors.Join(err, cli.PrintJSON(t.Out, r.Result))
	} else {
		run := r.Run
		run.Result = new(*r.Result)
		run.Result.Notes = loader.Unprinted(r.Result.Notes)
		err = errors.Join(err, printRun(t.Out, run, c.Out))
	}
	return c.addHint(ctx, &x, err)
}

// seed returns the seed of the run.
func (c *runCommand) seed(log io.Writer, x *simulate.Experiment) uint64 {
	switch {
	case c.Seed != nil:
		return *c.Seed
	case len(x.Seeds) > 1:
		fmt.Fprintf(log, "using seed %d, the first of %d; choir simulate sweep runs them all\n",
			x.Seeds[0],
			len(x.Seeds))
		fallthrough
	case len(x.Seeds) > 0:
		return x.Seeds[0]
	}
	return 0
}

// addHint adds a hint to the error of a run that ended early.
func (c *runCommand) addHint(ctx context.Context, x *simulate.Experiment, err error) error {
	var file *fs.PathError
	switch {
	case err != nil && ctx.Err() != nil && c.Out != "":
		return usererr.WithHint(errors.New("interrupted"),
			"run the same command with --resume to continue")
	case err != nil && ctx.Err() != nil:
		return errors.New("interrupted; only runs started with --out can be resumed")
	case errors.As(err, &file) && c.Out != "" && sweep.Unfinished(c.Out):
		return usererr.WithHint(err,
			"fix the problem or choose another directory; to continue from the saved state, run the same "+
				"command with --resume")
	case errors.As(err, new(*usererr.Hinted)):
	case errors.Is(err, model.ErrDiverged):
		return usererr.WithHint(err, "try a lower "+learningRateFlags(x, err))
	case err != nil && c.Out != "" && simulate.Founded(filepath.Join(c.Out, sweep.FederationDir)):
		return usererr.WithHint(err,
			"run the same command with --resume to continue; if it fails again, remove "+
				filepath.Join(c.Out, sweep.FederationDir)+" to restart the run from scratch")
	}
	return c.Explain(err)
}

// learningRateFlags returns the flags to suggest for lowering the learning rate after training has
// diverged. If local training on the nodes diverged and a server learning rate is set, it suggests
// both flags, because either rate may be the cause.
func learningRateFlags(x *simulate.Experiment, err error) string {
	const local, server = "--set local.learning_rate=…", "--set strategy.server_rate=…"
	switch byServer := errors.Is(err, fedavg.ErrServerDiverged); {
	case byServer && x.Strategy.Name == "feddf":
		return "--set strategy.distil_rate=…"
	case x.Strategy.ServerRate == 0:
		return local
	case byServer:
		return server
	}
	return local + " or " + server
}
