package sweep

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"

	"choir.example/internal/config/yamlfile"
	"choir.example/internal/encoding/csvwriter"
	"choir.example/internal/job/mechanism"
	"choir.example/internal/platform/lockdir"
	"choir.example/internal/present/format"
	"choir.example/internal/usererr"
	"choir.example/privacy/seal"
	"choir.example/simulate"
	"choir.example/simulate/report"
)

// runDir is the directory of one experiment run. Its files are replaced atomically. It holds:
//
//   - the experiment and the per-round results
//   - for a finished run, the final result and an HTML page
//   - a snapshot, from which the run can be resumed or extended
//   - for an unfinished run, the data of any real coordinators and nodes that the run uses
//   - the output of external programs, which is appended to
type runDir struct {
	path         string
	system       bool // the run uses real coordinators and nodes (fidelity "system")
	resumed      bool // the directory holds an earlier, unfinished run
	points       []simulate.Point
	lastSnapshot time.Time     // time of the last snapshot, or of the start
	snapshotCost time.Duration // how long the last snapshot took to write
	unlock       func()
	noLocks      bool // the file system does not support locks
}

// openRunDir starts a run in a directory, or resumes the run in it. Besides the directory, it
// returns the run's last snapshot (start) and, if the run has finished, its result (done). Either
// may be nil. The experiment must have exactly one seed.
func openRunDir(
	path string, x *simulate.Experiment, fidelity simulate.Fidelity, resume bool,
) (d *runDir, start *simulate.Snapshot, done *simulate.Result, err error) {
	want, err := experimentText(withClipping(*x, mechanism.CalibratedClipping), fidelity)
	if err != nil {
		return nil, nil, nil, err
	}
	// Also encode the experiment as an older version of choir would have, so that runs started by
	// that version can be recognised and resumed.
	earlier, _ := experimentText(withoutPersonal(*x), fidelity)
	d = &runDir{path: path, system: fidelity == simulate.System, lastSnapshot: time.Now(),
		unlock: func() {}}
	have, err := os.ReadFile(d.file(experimentFile))
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return d, nil, nil, d.create(want)
	case err != nil:
		return nil, nil, nil, err
	case !resume:
		return nil, nil, nil, d.errHasRun()
	case bytes.Equal(have, want):
	// An older version of choir started this run. That version supported only plain clipping for
	// differential privacy, so continue with plain clipping.
	case bytes.Equal(have, earlier):
		*x = *withClipping(*x, mechanism.PlainClipping)
	// The stored experiment differs only in the paths of its input files, so it can be resumed. The
	// contents of the files are checked later.
	case d.relocatedInputs(x, fidelity) != nil:
	default:
		return nil, nil, nil, usererr.WithHint(
			fmt.Errorf("%s contains a run with different settings or fidelity", path),
			fmt.Sprintf("compare %s with your experiment, or choose another directory",
				d.file(experimentFile)))
	}
	if done, err = readResult(d.file(resultFile)); err != nil {
		return nil, nil, nil, err
	}
	if done != nil {
		return d, nil, done, d.resumeCleanUp()
	}
	if err := d.lock(); err != nil {
		return nil, nil, nil, err
	}
	d.resumed = true
	if start, err = d.restore(); err != nil {
		d.unlock()
	}
	return d, start, nil, err
}

// Names of the files in a run's directory.
const (
	experimentFile = "experiment.yaml"
	snapshotFile   = "snapshot"
	roundsFile     = "rounds.jsonl"
	csvFile        = "rounds.csv"
	nodesFile      = "nodes.csv"
	pageFile       = "report.html"
	resultFile     = "result.json"
	partitionFile  = "partition.json"
	ModelFile      = "model.safetensors"
	lockFile       = ".lock"
	FederationDir  = "federation"
)

// errHasRun is the error for a directory that already has a run.
func (d *runDir) errHasRun() error {
	return usererr.WithHint(fmt.Errorf("%s already contains a run", d.path),
		"add --resume to continue it, or choose another directory")
}

// Unfinished reports whether a directory contains an unfinished run.
func Unfinished(path string) bool {
	_, err := os.Stat(filepath.Join(path, resultFile))
	return hasRun(path) && err != nil
}

// RunID returns an id that distinguishes the run in dir from all other runs, including earlier runs
// in the same directory. It returns "" if there is no run.
func RunID(dir string) string {
	// An error from Abs is ignored, because os.Stat below then fails too.
	path, _ := filepath.Abs(filepath.Join(dir, experimentFile))
	info, err := os.Stat(path)
	if dir == "" || err != nil {
		return ""
	}
	return fmt.Sprint(path, " ", info.ModTime().UnixNano())
}

// hasRun reports whether a directory contains a run.
func hasRun(path string) bool {
	_, err := os.Stat(filepath.Join(path, experimentFile))
	return err == nil
}

// experimentText encodes the settings of a run as YAML: the experiment with the run's seed,
// preceded by a comment with the fidelity.
func experimentText(x *simulate.Experiment, fidelity simulate.Fidelity) ([]byte, error) {
	text, err := yamlfile.Encode(*x)
	return append(fidelityLine(fidelity), text...), err
}

func fidelityLine(fidelity simulate.Fidelity) []byte {
	return fmt.Appendf(nil, "# run with --fidelity %s\n", fidelity)
}

// withoutPersonal returns a copy of x without the setting "personalise: true". The copy is used to
// recognise runs that were stored before this setting became the default. Such runs are safe to
// resume, because the setting does not affect any round.
func withoutPersonal(x simulate.Experiment) *simulate.Experiment {
	if x.Personalise != nil && *x.Personalise {
		x.Personalise = nil
	}
	return &x
}

// withClipping returns a copy of x in which privacy.clipping has the given value. The copy is
// unchanged if x already has this setting or does not use differential privacy.
func withClipping(x simulate.Experiment, clipping string) *simulate.Experiment {
	if x.Privacy.Clipping == "" && mechanism.Calibrates(x.Privacy) {
		x.Privacy.Clipping = clipping
	}
	return &x
}

func (d *runDir) file(name string) string { return filepath.Join(d.path, name) }

// create creates and locks the directory of a new run.
func (d *runDir) create(experiment []byte) error {
	if entries, err := os.ReadDir(d.path); err == nil &&
		slices.ContainsFunc(entries, func(e fs.DirEntry) bool { return e.Name() != lockFile }) {
		return usererr.WithHint(fmt.Errorf("%s is not empty and contains no run", d.path),
			"choose a directory that is empty or does not exist")
	}
	err := os.MkdirAll(d.path, 0o755)
	if err == nil {
		err = d.lock()
	}
	if err != nil {
		return err
	}
	// If the experiment file exists by now, another process has created a run in this directory
	// first.
	if _, statErr := os.Stat(d.file(experimentFile)); statErr == nil {
		err = d.errHasRun()
	} else {
		err = d.write(experimentFile, experiment)
	}
	if err != nil {
		d.unlock()
	}
	return err
}

// lock locks the directory against other processes until d.unlock is called. It removes temporary
// files left by a killed process.
func (d *runDir) lock() error {
	return d.handleLock(lockdir.Lock(d.file(lockFile)))
}

// handleLock handles the result of an attempt to lock the run's directory. It continues without a
// lock if the file system has no locks, as on some network file systems. This is safe because the
// machines that share a sweep work on different runs.
func (d *runDir) handleLock(unlock func(), err error) error {
	if errors.Is(err, lockdir.ErrUnsupported) {
		unlock, err, d.noLocks = func() {}, nil, true
	}
	if errors.Is(err, lockdir.ErrLocked) {
		return usererr.WithHint(fmt.Errorf("the run in %s is still in progress: %w", d.path, err),
			"wait for the run to finish, stop it, or choose another directory")
	}
	if err != nil {
		return err
	}
	d.unlock = unlock
	for _, pattern := range []string{".new-*", "." + snapshotFile + "-*"} {
		// Glob fails only for a malformed pattern, so its error is ignored.
		left, _ := filepath.Glob(d.file(pattern))
		for _, name := range left {
			if err := os.Remove(name); err != nil {
				unlock()
				return err
			}
		}
	}
	return nil
}

// abandon removes the directory of a run that was rejected before its first round.
func (d *runDir) abandon() error {
	if d.resumed {
		return nil
	}
	if err := d.remove(experimentFile, lockFile); err != nil {
		return err
	}
	d.unlock() // on Windows an open file can block removal of its directory
	return os.Remove(d.path)
}

// remove removes the named files, ignoring any that do not exist.
func (d *runDir) remove(names ...string) error {
	for _, name := range names {
		if err := os.Remove(d.file(name)); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	return nil
}

func (d *runDir) writeRounds() error {
	var b bytes.Buffer
	if err := simulate.WriteJSONLines(&b, d.points); err != nil {
		return err
	}
	return d.write(roundsFile, b.Bytes())
}

// writeNodes writes the results of each node, if there are any.
func (d *runDir) writeNodes(n *simulate.NodeResults) error {
	if n == nil {
		return nil
	}
	var b bytes.Buffer
	if err := csvwriter.New(&b).WriteAll(simulate.NodeCSVRows(n.Rows)); err != nil {
		return err
	}
	return d.write(nodesFile, b.Bytes())
}

// finish writes the files of a finished run. The result comes last, so a directory with a result is
// complete.
func (d *runDir) finish(run report.Run) error {
	run.Result.Report = d.file(pageFile)
	if err := d.writeRounds(); err != nil {
		return err
	}
	if err := d.writeNodes(run.Result.PerNode); err != nil {
		return err
	}
	var table, page, result, picture bytes.Buffer
	err := errors.Join(simulate.WriteCSV(&table, run.Rounds()), format.WriteJSON(&result, run.Result),
		format.WriteJSON(&picture, run.Picture), report.New([]report.Run{run}).WritePage(&page))
	for _, f := range []struct {
		name string
		body []byte
	}{{csvFile, table.Bytes()}, {partitionFile, picture.Bytes()}, {pageFile, page.Bytes()},
		{resultFile, result.Bytes()}} {
		if err == nil {
			err = d.write(f.name, f.body)
		}
	}
	if err != nil {
		return err
	}
	return d.cleanUp()
}

// cleanUp removes files that a finished run does not need. The snapshot stays, so that the run can
// be extended, unless it depends on the removed coordinators and nodes.
func (d *runDir) cleanUp() error {
	if err := os.RemoveAll(d.file(FederationDir)); err != nil {
		return err
	}
	if d.system {
		return d.remove(snapshotFile, lockFile)
	}
	return d.remove(lockFile)
}

// resumeCleanUp finishes deleting the files that a completed run no longer needs. They are left
// over if the run's process was killed during its own clean-up.
func (d *runDir) resumeCleanUp() error {
	if _, err := os.Stat(d.file(lockFile)); errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err := d.lock(); err != nil {
		return err
	}
	return d.cleanUp()
}

// write writes a world-readable file in the run's directory.
func (d *runDir) write(name string, body []byte) error {
	return writePublicFile(d.file(name), body)
}

// writePublicFile atomically writes a world-readable file.
func writePublicFile(path string, body []byte) error {
	if err := seal.WriteFile(path, body); err != nil {
		return err
	}
	return os.Chmod(path, 0o644)
}

// readResult reads a result file. It returns nil if the file does not exist.
func readResult(path string) (*simulate.Result, error) {
	b, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	r := &simulate.Result{}
	err = json.Unmarshal(b, r)
	if err == nil && r.Name == "" {
		err = errors.New("the file contains no result")
	}
	if err != nil {
		return nil, usererr.WithHint(fmt.Errorf("%s: %w", path, err),
			"the file was modified or not written by choir; remove it and run again with --resume")
	}
	return r, nil
}

// readPoints reads a run's per-round results from a JSON Lines file.
func readPoints(path string) ([]simulate.Point, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	return simulate.ReadJSONLines(f, path)
}
