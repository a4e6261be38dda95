package sweep

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"choir.example/internal/usererr"
	"choir.example/simulate"
	"choir.example/simulate/dataset"
	"choir.example/simulate/federation"
	"choir.example/simulate/report"
)

// RunConfig describes one run: an experiment with one seed, with or without a directory.
type RunConfig struct {
	Experiment simulate.Experiment // the experiment to run; only its first seed is used
	Fidelity   simulate.Fidelity
	Workers    int             // 0 means one per core
	Loader     *dataset.Loader // loads the data sets; must not be nil
	Version    string          // version of choir, recorded in the result
	Dir        string          // output directory; empty to keep no files
	Resume     bool            // continue an existing run in Dir, possibly with more rounds
	// AllowChangedCode accepts a run in Dir that used other code for its trainer or strategy.
	AllowChangedCode bool
	DropSnapshots    bool // delete the snapshot once the run has finished
	// If PackModel is set, the final model is saved in Dir. PackModel receives the path of the run's
	// schema and the model file, and adds whatever is needed to make predictions with that file.
	PackModel func(schema string, file []byte) ([]byte, error)

	// The callbacks may be nil.
	Note  func(text string) // receives one-line notes and warnings for the user
	Stage func(name string) // called at the start of each setup stage, such as reading data
	// Opened receives the experiment as stored in Dir, and the rounds restored from an earlier run.
	// The stored experiment may use the defaults of an older version of choir.
	Opened func(x simulate.Experiment, restored []simulate.Point)
	// Progress receives the results of each round. Its first parameter is the number of the round
	// at which the run started or resumed.
	Progress func(first int, p simulate.Point)

	inputs map[string]string // digests of the current inputs; nil if they are not known yet
	isCell bool              // the run is part of a sweep

	firstWorker, totalWorkers int // see simulate.RunConfig.FirstWorker
}

// RunResult is the outcome of one run.
type RunResult struct {
	report.Run
	// Skipped is true if the run had already finished earlier and was not repeated. The Points and
	// Picture fields are then empty.
	Skipped bool
}

// RunOne runs or resumes an experiment. If training diverges, it returns both a result and an
// error.
func RunOne(ctx context.Context, cfg RunConfig) (*RunResult, error) {
	sim := cfg.simulation()
	sim.FirstWorker, sim.TotalWorkers = cfg.firstWorker, cfg.totalWorkers
	if cfg.Dir == "" {
		return cfg.train(ctx, &runDir{}, sim)
	}
	if err := cfg.extend(); err != nil {
		return nil, err
	}
	clipping := cfg.Experiment.Privacy.Clipping
	d, start, done, err := openRunDir(cfg.Dir, &cfg.Experiment, cfg.Fidelity, cfg.Resume)
	if err != nil {
		return nil, err
	}
	defer d.unlock()
	name := cfg.Experiment.Name
	if cfg.Experiment.Privacy.Clipping != clipping {
		cfg.notef("%s: the run in %s was started by an older version of choir, so it continues with "+
			"plain instead of calibrated clipping", name, cfg.Dir)
	}
	if d.noLocks {
		cfg.notef("%s: the file system of %s does not support locks; make sure that no other process "+
			"uses this run", name, cfg.Dir)
	}
	if d.resumed {
		cfg.notef("%s: %s", name, d.describeResume(start, Rounds(&cfg.Experiment)))
	}
	if cfg.Opened != nil {
		cfg.Opened(cfg.Experiment, d.points)
	}
	if done != nil {
		r, err := cfg.reuse(done)
		return r, errors.Join(err, cfg.pruneSnapshot(d, r))
	}
	sim.Start, sim.Keep, sim.Dir = start, d.saveSnapshotIfDue, d.file(FederationDir)
	logs := &logFiles{dir: d}
	sim.KeepLast, sim.Output = d.saveSnapshot, logs.writer
	if cfg.PackModel != nil {
		sim.Model = func(file []byte) error {
			file, err := cfg.PackModel(cfg.Experiment.Data.Schema, file)
			if err != nil {
				return err
			}
			return d.write(ModelFile, file)
		}
	}
	r, err := cfg.train(ctx, d, sim)
	return r, errors.Join(err, logs.close(), cfg.pruneSnapshot(d, r))
}

func (cfg *RunConfig) simulation() simulate.RunConfig {
	return simulate.RunConfig{Seed: cfg.Experiment.Seeds[0], Fidelity: cfg.Fidelity,
		Workers: cfg.Workers, Loader: cfg.Loader, Stage: cfg.Stage,
		AllowChangedCode: cfg.AllowChangedCode}
}

// train runs the remaining rounds, and writes the files of the finished run.
func (cfg *RunConfig) train(
	ctx context.Context, d *runDir, sim simulate.RunConfig,
) (*RunResult, error) {
	first := 1
	if sim.Start != nil {
		first = sim.Start.Round + 1
	}
	sim.Progress = func(p simulate.Point) {
		d.points = append(d.points, p)
		if cfg.Progress != nil {
			cfg.Progress(first, p)
		}
	}
	r, err := simulate.Run(ctx, cfg.Experiment, sim)
	// A nil result means that the experiment was rejected before its first round. Clean up its
	// directory.
	if r == nil && cfg.Dir != "" {
		err = errors.Join(cfg.explainChange(err), d.abandon())
	}
	if errors.Is(err, federation.ErrFederation) && cfg.Dir != "" {
		err = usererr.WithHint(err,
			fmt.Sprintf("remove %s; the run then restarts from the beginning and gives the same result",
				d.file(FederationDir)))
	} else if err != nil && r != nil && r.Diverged == "" && cfg.Dir != "" {
		err = cfg.explainCrash(err, d)
	}
	if err != nil && (r == nil || r.Diverged == "") {
		return nil, err
	}
	cfg.warnIfUnverified(r)
	r.Version = cfg.Version // set here because package simulate does not know choir's version
	run := report.Run{Experiment: cfg.Experiment, Result: r, Points: d.points}
	picture, pictureErr := simulate.Picture(cfg.Experiment,
		simulate.RunConfig{Seed: sim.Seed, Loader: cfg.Loader, Start: sim.Start})
	err = errors.Join(err, pictureErr)
	if pictureErr == nil {
		run.Picture = &picture
	}
	if cfg.Dir != "" {
		err = errors.Join(err, d.finish(run))
	}
	return &RunResult{Run: run}, err
}

// explainCrash adds a hint on how to continue a run whose trainer or strategy may have failed.
func (cfg *RunConfig) explainCrash(err error, d *runDir) error {
	if x := &cfg.Experiment; !x.Trainer.IsSet() && len(x.Strategy.Command) == 0 {
		return err
	}
	hint, how := "fix the problem", "with --resume"
	if hinted, ok := errors.AsType[*usererr.Hinted](err); ok {
		hint = hinted.Hint
	}
	if cfg.isCell {
		how = "again"
	}
	hint += "; to continue, run the same command " + how +
		", and add --allow-changed-code if you edit the code"
	if len(d.logs()) > 0 {
		hint += "; the full output is in " + d.file("*"+logSuffix)
	}
	return usererr.WithHint(err, hint)
}

// reuse returns the stored result of a finished run, unless its inputs have changed.
func (cfg *RunConfig) reuse(r *simulate.Result) (*RunResult, error) {
	if err := cfg.checkInputs(r); cfg.AllowChangedCode && onlyCodeChanged(err) {
		cfg.notef("%s: %v; the result is that of the earlier code", cfg.Dir, err)
	} else if err != nil {
		return nil, cfg.explainChange(err)
	}
	cfg.warnIfUnverified(r)
	by := ""
	if r.Version != "" && r.Version != cfg.Version {
		by = " by choir " + r.Version
	}
	cfg.notef("%s: already finished%s", cfg.Dir, by)
	stored := &RunResult{Run: report.Run{Experiment: cfg.Experiment, Result: r}, Skipped: true}
	if err := r.Err(); err != nil {
		return stored, fmt.Errorf("experiment %s: %w", r.Name, err)
	}
	return stored, nil
}

func (cfg *RunConfig) notef(format string, args ...any) {
	if cfg.Note != nil {
		cfg.Note(fmt.Sprintf(format, args...))
	}
}

// Rounds returns the maximum number of rounds of an experiment.
func Rounds(x *simulate.Experiment) int {
	if x.Rounds == simulate.NoRounds {
		return 0
	}
	return cmp.Or(x.Rounds, simulate.DefaultRounds)
}
