package sweep

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"

	"choir.example/internal/config/yamlfile"
	"choir.example/internal/job/mechanism"
	"choir.example/internal/present/format"
	"choir.example/internal/usererr"
	"choir.example/simulate"
)

// A run is extended by resuming it from its snapshot with another number of rounds. A single run is
// extended in its directory. A sweep copies the snapshot to a new cell instead, because the shorter
// cell may belong to this sweep, another shard or an earlier report.

// extend prepares the run in cfg.Dir for cfg's number of rounds, if that is the only setting that
// differs. It changes nothing if the run cannot be extended.
func (cfg *RunConfig) extend() error {
	d := &runDir{path: cfg.Dir, system: cfg.Fidelity == simulate.System}
	x := cfg.Experiment
	rounds, key := d.plannedRounds()
	if !cfg.Resume || key == "" || rounds == x.Rounds {
		return nil
	}
	x.Rounds = rounds
	if key != keyWithoutRounds(x, cfg.Fidelity) && d.relocatedInputs(&x, cfg.Fidelity) == nil {
		// Setting `rounds` can itself change other settings, by switching off default early stopping.
		return usererr.WithHint(fmt.Errorf("%s contains a run with different settings or fidelity",
			d.path), fmt.Sprintf("to change only its rounds, pass %s as the experiment; otherwise, "+
			"choose another directory", d.file(experimentFile)))
	}
	if err := d.lock(); err != nil {
		return err
	}
	defer d.unlock()
	if _, err := cfg.snapshotToExtend(d); err != nil {
		err = cfg.explainChange(fmt.Errorf("cannot extend the run in %s to %s: %w", d.path,
			format.Count(Rounds(&cfg.Experiment), "round"), err))
		if errors.As(err, new(*usererr.Hinted)) {
			return err
		}
		return usererr.WithHint(err, "choose another --out to run the experiment from the beginning")
	}
	text, err := experimentText(withClipping(cfg.Experiment, mechanism.CalibratedClipping),
		cfg.Fidelity)
	if err != nil {
		return err
	}
	if err := cfg.keepResults(d, Rounds(&x)); err != nil {
		return err
	}
	// Remove the result first, so that it can never pass for that of the longer run.
	if err := d.remove(resultFile, pageFile, csvFile, nodesFile, ModelFile); err != nil {
		return err
	}
	return d.write(experimentFile, text)
}

// keepResults copies a finished run's results to a subdirectory, because its extension may fail.
func (cfg *RunConfig) keepResults(d *runDir, rounds int) error {
	if Unfinished(d.path) {
		return nil
	}
	kept := &runDir{path: d.file(fmt.Sprint("rounds-", rounds))}
	if err := os.MkdirAll(kept.path, 0o755); err != nil {
		return err
	}
	for _, name := range []string{experimentFile, roundsFile, csvFile, partitionFile, pageFile,
		nodesFile, ModelFile, resultFile} {
		body, err := os.ReadFile(d.file(name))
		if errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if name == experimentFile {
			name = "settings.yaml" // so that ReadRuns does not count the copy as a run
		}
		if err := cmp.Or(err, kept.write(name, body)); err != nil {
			return err
		}
	}
	cfg.notef("%s: the earlier results are kept in %s", cfg.Experiment.Name, kept.path)
	return nil
}

// checkExtensible returns an error if no longer run can continue the finished run of x.
func checkExtensible(x *simulate.Experiment, done *simulate.Result) error {
	switch {
	case done.Diverged != "":
		return errors.New("the run diverged")
	case x.Privacy.Protects() && x.Privacy.NoiseMultiplier == 0:
		return errors.New("privacy: the noise is calibrated to the number of rounds")
	case done.Rounds < Rounds(x) && (x.StopEarly.Patience > 0 || x.Target.Accuracy > 0):
		return fmt.Errorf("stop_early or target ended the run after round %d", done.Rounds)
	}
	return nil
}

// pruneSnapshot deletes the snapshot of a finished run if it is unwanted or useless. r may be nil.
func (cfg *RunConfig) pruneSnapshot(d *runDir, r *RunResult) error {
	if r == nil || Unfinished(d.path) ||
		!cfg.DropSnapshots && checkExtensible(&cfg.Experiment, r.Result) == nil {
		return nil
	}
	return d.remove(snapshotFile)
}

// snapshotToExtend returns the snapshot from which cfg's run continues the run in d, and loads its
// rounds into d.points. The snapshot is nil if that run ended too soon to save one.
func (cfg *RunConfig) snapshotToExtend(d *runDir) (*simulate.Snapshot, error) {
	if d.system {
		return nil, errors.New("with --fidelity system, the number of rounds is fixed")
	}
	done, err := readResult(d.file(resultFile))
	if err != nil {
		return nil, err
	}
	sim := cfg.simulation()
	if sim.Start, err = d.restore(); err != nil {
		return nil, err
	}
	earlier := cfg.Experiment
	earlier.Rounds, _ = d.plannedRounds()
	switch {
	case done == nil:
	case checkExtensible(&earlier, done) != nil:
		return nil, checkExtensible(&earlier, done)
	case done.Rounds >= Rounds(&cfg.Experiment):
		return nil, fmt.Errorf("the run has already finished round %d", done.Rounds)
	case sim.Start == nil && done.Rounds > 1:
		return nil, errors.New("the run kept no snapshot, as with --drop-snapshots or an older choir")
	}
	return sim.Start, simulate.Check(cfg.Experiment, sim)
}

// plannedRounds returns the `rounds` setting of the run in the directory, and its keyWithoutRounds.
// The key is empty if there is no readable run with d's fidelity.
func (d *runDir) plannedRounds() (rounds int, key string) {
	fidelity := simulate.Math
	if d.system {
		fidelity = simulate.System
	}
	var x simulate.Experiment
	text, _ := os.ReadFile(d.file(experimentFile))
	if !bytes.HasPrefix(text, fidelityLine(fidelity)) || yamlfile.Decode("", text, &x) != nil {
		return 0, ""
	}
	return x.Rounds, keyWithoutRounds(*withClipping(x, mechanism.PlainClipping), fidelity)
}

// keyWithoutRounds returns a text that is the same for runs that differ only in their rounds.
func keyWithoutRounds(x simulate.Experiment, fidelity simulate.Fidelity) string {
	x.Rounds = 0
	// openRunDir reports an experiment that cannot be encoded.
	text, _ := experimentText(withClipping(x, mechanism.CalibratedClipping), fidelity)
	return string(text)
}

// extendShorterRuns lets each new cell continue the longest run in the sweep's directory that
// differs only in having fewer rounds. If that is impossible, the cell starts from the beginning.
func (s *sweeper) extendShorterRuns(ctx context.Context, cells []cell) {
	type run struct {
		dir    string
		rounds int
	}
	byKey := map[string][]run{}
	entries, _ := os.ReadDir(s.cfg.Dir) // each cell reports an unusable directory
	for _, e := range entries {
		rounds, key := s.runDir(e.Name()).plannedRounds()
		byKey[key] = append(byKey[key], run{e.Name(), cmp.Or(rounds, simulate.DefaultRounds)})
	}
	for _, c := range cells {
		var longest run
		for _, r := range byKey[keyWithoutRounds(c.experiment, s.cfg.Fidelity)] {
			if r.rounds > longest.rounds && r.rounds < Rounds(&c.experiment) {
				longest = r
			}
		}
		cfg := s.runConfig(c)
		cfg.AllowChangedCode = false // a new cell must not inherit rounds from other code
		if longest.dir == "" || hasRun(cfg.Dir) || ctx.Err() != nil {
			continue
		}
		if round, err := cfg.copyRun(s.runDir(longest.dir)); err != nil {
			s.notef("%s: starting from the beginning; cannot extend %s: %v", c.dir, longest.dir, err)
		} else if round > 0 {
			s.notef("%s: continuing %s after round %d", c.dir, longest.dir, round)
		}
	}
}

// copyRun creates cfg.Dir as an unfinished run that continues a shorter one. It returns the number
// of rounds that it copied.
func (cfg *RunConfig) copyRun(shorter *runDir) (rounds int, _ error) {
	start, err := cfg.snapshotToExtend(shorter)
	if err != nil || start == nil {
		return 0, err
	}
	d, _, _, err := openRunDir(cfg.Dir, &cfg.Experiment, cfg.Fidelity, false)
	if err != nil {
		return 0, err
	}
	defer d.unlock()
	if err := d.copyLogs(shorter); err != nil {
		return 0, err
	}
	d.points = shorter.points
	return start.Round, d.saveSnapshot(start)
}
