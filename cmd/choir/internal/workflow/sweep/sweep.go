// Package sweep runs the experiments of `choir simulate`. It stores each run in its own directory
// and resumes interrupted runs.
//
// [Run] performs a sweep, which is a set of experiments (setups), each repeated with several seeds.
// A run of one setup with one seed is called a cell.
//
//	r, err := sweep.Run(ctx, sweep.Config{Setups: setups, Dir: "rates", Loader: loader})
//
// [RunOne] runs a single experiment, and [ReadRuns] collects finished runs for a report.
package sweep

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"sync"

	"choir.example/internal/config/setting"
	"choir.example/internal/usererr"
	"choir.example/simulate"
	"choir.example/simulate/dataset"
	"choir.example/simulate/report"
	"golang.org/x/sync/errgroup"
)

// Config describes a sweep.
type Config struct {
	Setups   []Setup // must be in the same order on every machine
	Shard    Shard   // the share of the sweep's runs to do on this machine
	Dir      string  // output directory for the runs and the report
	Fidelity simulate.Fidelity
	Parallel int             // number of concurrent runs; 0 means one per worker
	Workers  int             // number of workers that the runs share; 0 means one per core
	Version  string          // version of choir, recorded in the results
	Loader   *dataset.Loader // loads the data sets; must not be nil

	// These fields apply to every run; see RunConfig.
	AllowChangedCode bool
	DropSnapshots    bool
	PackModel        func(schema string, file []byte) ([]byte, error)

	// The callbacks below may be nil. They are called in the order listed, and never concurrently.
	//
	// `Planned` receives the number of runs on this machine and the number in the whole sweep.
	Planned  func(cells, total int)
	Checked  func(rejected []Failure)
	Note     func(text string) // receives one-line notes on how earlier runs are reused
	Progress func(Progress)
}

// Progress is the state of a running sweep.
type Progress struct {
	// Cells is the number of runs. FinishedCells is the number that have finished or failed.
	Cells, FinishedCells   int
	Rounds, FinishedRounds int
	// SkippedRounds is the number of rounds that count as finished although this sweep did not
	// execute them. A round is skipped if an earlier sweep executed it, or if its experiment
	// reached the target early.
	SkippedRounds int
}

// Result is the outcome of a sweep's shard.
type Result struct {
	Cells, Total int          // numbers of runs on this machine and in the whole sweep
	Runs         []report.Run // finished runs, including those that diverged
	Rejected     []Failure    // runs that did not start because their settings are invalid
	Failed       []Failure    // runs that failed or diverged
	Skipped      int          // number of runs that were skipped because they had already finished
	// how many of the skipped runs were finished by another version of choir
	OtherVersion int
	Report       *report.Report
	Page         string // path of the HTML report; empty if there are no runs

	SnapshotBytes int64 // total size of the snapshots of Runs
}

// Failure describes why one run of a sweep has no usable result.
type Failure struct {
	Cell  string // name of the run's directory
	Setup int    // index in Config.Setups
	Err   error
	// Attacked is true if the run diverged under a simulated attack, which is a finding.
	Attacked bool
}

// Run performs this machine's unfinished runs of a sweep, and writes the report. A failed run does
// not stop the others. It is listed in the Result and not returned as an error. If ctx is cancelled
// or the report cannot be written, Run returns the error together with the partial result.
func Run(ctx context.Context, cfg Config) (*Result, error) {
	all, err := expand(cfg.Setups, cfg.Fidelity)
	if err != nil {
		return nil, err
	}
	// Reject a directory that holds a single run, because the sweep's report would overwrite that
	// run's report.
	if hasRun(cfg.Dir) {
		return nil, usererr.WithHint(fmt.Errorf("%s already contains a run", cfg.Dir),
			"choose a directory that is empty or does not exist")
	}
	cells := cfg.Shard.filter(all)
	if cfg.Planned != nil {
		cfg.Planned(len(cells), len(all))
	}
	r := &Result{Cells: len(cells), Total: len(all)}
	s := &sweeper{cfg: cfg, result: r, progress: Progress{Cells: len(cells)}}
	cells = s.check(ctx, cells)
	if cfg.Checked != nil {
		cfg.Checked(r.Rejected)
	}
	if err := s.matchEarlierRuns(ctx, cells); err != nil {
		return nil, err
	}
	s.extendShorterRuns(ctx, cells)
	s.runCells(ctx, cells)
	if err := ctx.Err(); err != nil {
		return r, err
	}
	r.Report = report.New(r.Runs)
	if len(r.Runs) == 0 {
		return r, nil
	}
	files, err := WriteReport(cfg.Dir, r.Report)
	r.Page = files.Page
	return r, err
}

// sweeper is a running sweep.
type sweeper struct {
	cfg Config

	mu       sync.Mutex // guards `result` and `progress` during the sweep
	result   *Result
	progress Progress
}

// check validates the settings of each cell (one run of the sweep), so that errors are reported
// before the sweep starts. It returns the valid cells and adds their rounds to the expected total.
//
// Two kinds of cell are accepted without a check: a cell that was started earlier, and a cell that
// differs only in its seed from one that has passed.
func (s *sweeper) check(ctx context.Context, cells []cell) (valid []cell) {
	validSetup := -1 // index in Config.Setups of the last experiment that passed the check
	for _, c := range cells {
		if c.setup == validSetup || ctx.Err() != nil || hasRun(filepath.Join(s.cfg.Dir, c.dir)) {
			valid = append(valid, c)
			continue
		}
		err := simulate.Check(c.experiment,
			simulate.RunConfig{Seed: c.seed(), Fidelity: s.cfg.Fidelity, Loader: s.cfg.Loader})
		if err != nil {
			s.result.Rejected = append(s.result.Rejected,
				Failure{Cell: c.dir, Setup: c.setup, Err: err})
			s.progress.FinishedCells++
			continue
		}
		validSetup, valid = c.setup, append(valid, c)
	}
	for i := range valid {
		x := &valid[i].experiment
		// An error in resolving the experiment's settings is ignored here. It leaves x unchanged,
		// and is reported when the experiment runs.
		*x, _ = simulate.Resolve(*x, simulate.RunConfig{Seed: x.Seeds[0], Loader: s.cfg.Loader})
		s.progress.Rounds += Rounds(x)
	}
	return valid
}

// runCells performs the given runs (cells) of a sweep until all have finished or ctx is cancelled.
// By default it starts one run per core, because a single run of a small model is partly
// single-threaded. If there are fewer runs than cores, each run gets several cores.
func (s *sweeper) runCells(ctx context.Context, cells []cell) {
	cores, parallel := cmp.Or(s.cfg.Workers, runtime.GOMAXPROCS(0)), s.cfg.Parallel
	if parallel == 0 {
		parallel = max(1, min(cores, len(cells)))
	}
	workers := max(1, cores/parallel)
	free := make(chan int, parallel) // the first index of each unused range of workers
	for i := range parallel {
		free <- i * workers
	}
	var g errgroup.Group
	g.SetLimit(parallel)
	for _, c := range cells {
		g.Go(func() error {
			if ctx.Err() == nil {
				first := <-free
				s.runCell(ctx, c, first, workers, parallel*workers)
				free <- first
			}
			return nil
		})
	}
	_ = g.Wait() // The goroutines return no errors, so a failed run does not stop the sweep.
}

// runCell starts or resumes one run (cell) of the sweep.
func (s *sweeper) runCell(ctx context.Context, c cell, firstWorker, workers, totalWorkers int) {
	dir, lastRound := filepath.Join(s.cfg.Dir, c.dir), 0
	cfg := s.runConfig(c)
	cfg.firstWorker, cfg.Workers, cfg.totalWorkers = firstWorker, workers, totalWorkers
	cfg.Progress = func(first int, p simulate.Point) {
		s.addRounds(p.Round-lastRound, max(first-1-lastRound, 0))
		lastRound = p.Round
	}
	r, err := RunOne(ctx, cfg)
	diverged := r != nil && r.Result.Diverged != ""
	if err != nil && ctx.Err() != nil && !diverged {
		return
	}
	rest := Rounds(&c.experiment) - lastRound
	defer s.addRounds(rest, rest)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.progress.FinishedCells++
	if r != nil && r.Skipped {
		s.result.Skipped++
		if r.Result.Version != s.cfg.Version {
			s.result.OtherVersion++
		}
	}
	if err == nil || diverged {
		var run *report.Run
		if run, err = readRun(dir); err == nil {
			s.result.Runs = append(s.result.Runs, *run)
		}
		if info, err := os.Stat(filepath.Join(dir, snapshotFile)); err == nil {
			s.result.SnapshotBytes += info.Size()
		}
	}
	failure := Failure{Cell: c.dir, Setup: c.setup, Err: err}
	if err == nil && diverged {
		liars := c.experiment.Fleet.Liars
		failure.Err = errors.New(r.Result.Diverged)
		failure.Attacked = liars.Nodes > 0 || liars.Share > 0 && !setting.IsExplicitZero(liars.Share)
	}
	if failure.Err != nil {
		s.result.Failed = append(s.result.Failed, failure)
	}
}

func (s *sweeper) runConfig(c cell) RunConfig {
	return RunConfig{Experiment: c.experiment, Fidelity: s.cfg.Fidelity, Loader: s.cfg.Loader,
		Dir: filepath.Join(s.cfg.Dir, c.dir), Resume: true, Version: s.cfg.Version,
		AllowChangedCode: s.cfg.AllowChangedCode, inputs: c.inputs, isCell: true,
		PackModel: s.cfg.PackModel, DropSnapshots: s.cfg.DropSnapshots}
}

func (s *sweeper) notef(format string, args ...any) {
	if s.cfg.Note != nil {
		s.cfg.Note(fmt.Sprintf(format, args...))
	}
}

// addRounds adds finished rounds to the sweep's progress. `skipped` is how many of those rounds did
// not need to run.
func (s *sweeper) addRounds(rounds, skipped int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.progress.FinishedRounds += rounds
	s.progress.SkippedRounds += skipped
	if s.cfg.Progress != nil {
		s.cfg.Progress(s.progress)
	}
}
