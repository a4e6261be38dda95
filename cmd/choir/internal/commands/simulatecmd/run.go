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
	"choir.example/fedavg"
	"choir.example/internal/usererr"
	"choir.example/internal/workflow/sweep"
	"choir.example/model"
	"choir.example/simulate"
)

// runCommand is `choir simulate run`.
type runCommand struct {
	experimentfile.Flags
	cli.OutputFlag
	mlflow.Flag
	Seed     *uint64 `help:"Random seed. Default: the experiment's first seed, or 0." placeholder:"N"`
	Fidelity string  `help:"math calls the algorithm directly, system runs real coordinators and nodes: ${enum}." enum:"math,system" default:"math"`
	Out      string  `help:"Keep all files in DIR, which must be empty or not exist. Default: keep only the page." placeholder:"DIR" type:"path"`
	Resume   bool    `help:"Continue the run in --out if it was stopped, or start it."`
}

// Help is the text of --help.
func (runCommand) Help() string {
	return `Runs an experiment with one seed. The same seed gives the same model on the same kind of
processor, with any number of cores, with or without an interruption. Fidelity math calls the code
of nodes and coordinators directly. Fidelity system runs real coordinators and nodes in this
process, and gives the same models.

With --out, DIR gets these files: experiment.yaml, all settings of the run; rounds.jsonl and
rounds.csv, a line for each round; report.html; result.json; and model.safetensors, the last
or best model, which choir model export takes. --resume continues a run that was stopped: from its
last snapshot, or, with fidelity system, with its coordinators and nodes, which stay in DIR until
the run has finished. It refuses a run whose data, first model or trainer have changed.

If the numbers diverge, the run ends early and exits 1. It keeps the rounds before that one, and
--resume does not try again.

With -o json it prints one object with the keys
  name, seed, fidelity, rounds, seconds, seconds_per_round
  model_digest: SHA-256 of the last model's parameters; like rounds, without a
    round that diverged
  final: accuracy and loss (cross entropy in nats) on the test set after the last
    round, and auc if the label has two classes; null if the run diverged
  rounds_to: the first round that reached each accuracy of evaluation.rounds_to
  series: a list of round, accuracy, loss and model_digest of measured rounds
  report: the path of the page
  inputs, version: the SHA-256 of each input, and choir's version
  privacy: epsilon, epsilon_pld, delta and noise_multiplier of a private run
  chance: true if the last model is no better than guessing by class frequency
  released_round, validated, validation, notes: with stop_early or release: best,
    the round that model_digest and final belong to, its metrics on the nodes'
    validation rows, those of all rounds, and advice
  diverged: the round that diverged, and why; server_diverged is true if it was
    the server's step

Example: choir simulate run quick --set local.learning_rate=0.05 --set rounds=30`
}

// Run runs the experiment.
func (c *runCommand) Run(ctx context.Context, t *cli.Terminal, version cli.Version) error {
	if c.Resume && c.Out == "" {
		return usererr.Usage("--resume needs --out, the directory of the run", "")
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
		Version: string(version), Dir: c.Out, Resume: c.Resume, PackModel: loader.Attach,
		Note: func(text string) { fmt.Fprintln(t.Err, text) },
		Stage: func(name string) {
			stages.Begin(name)
			meter = cli.NewMeter(t.Err, x.Name) // measure the time of rounds alone
		},
		Opened: track.opened,
		Progress: func(first int, p simulate.Point) {
			stages.End()
			track.report(p)
			meter.Rounds(first, p.Round, sweep.Rounds(&x), rounds.text(p))
		},
	})
	stages.End()
	meter.Finish()
	defer track.end(ctx, r, err) // after the result is printed
	if r == nil || err != nil && len(r.Result.Series) == 0 && !c.JSON() {
		return c.addHint(ctx, &x, err)
	}
	if c.Out == "" {
		if err := sweep.WriteTempPage(r.Run); err != nil { // a missing page is only a warning
			fmt.Fprintf(t.Err, "cannot write the page: %v; use --out DIR to write it elsewhere\n",
				err)
		}
	}
	if c.JSON() {
		err = errors.Join(err, cli.PrintJSON(t.Out, r.Result))
	} else {
		err = errors.Join(err, printRun(t.Out, r.Run, c.Out))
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
		return errors.New("interrupted; with --out you could resume it")
	case errors.As(err, &file) && c.Out != "" && sweep.Unfinished(c.Out):
		return usererr.WithHint(err,
			"mend that, or name another directory; run the same command with --resume to continue with "+
				"what there is")
	case errors.As(err, new(*usererr.Hinted)):
	case errors.Is(err, model.ErrDiverged):
		return usererr.WithHint(err, "try a lower "+learningRateFlags(x, err))
	case err != nil && c.Out != "" && simulate.Founded(filepath.Join(c.Out, sweep.FederationDir)):
		return usererr.WithHint(err,
			"run the same command with --resume to continue; should that come to the same, remove "+
				filepath.Join(c.Out, sweep.FederationDir)+": the run then begins anew")
	}
	return c.Explain(err)
}

// learningRateFlags names the flags that may lower the learning rate that diverged. If nodes
// diverge and the server has a rate, too, either may be the cause.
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
