// Package sweep runs experiments in directories of their own, and resumes those that were stopped.
package sweep

import (
	"context"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"runtime"
	"sync"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/experimentfile"
	"choir.example/internal/present/format"
	"choir.example/internal/usererr"
	"choir.example/simulate"
	"choir.example/simulate/dataset"
	"choir.example/simulate/report"
	"golang.org/x/sync/errgroup"
)

// Sweep runs cells.
type Sweep struct {
	Dir      string
	Fidelity simulate.Fidelity
	Version  cli.Version
	Meter    *cli.Meter
	Total    int // cells
	rounds   int // of all cells
	parallel int // cells at a time
	workers  int // of a cell
	Loader   *dataset.Loader

	mu             sync.Mutex // guards what follows
	finishedCells  int        // cells that are done or failed
	finishedRounds int        // finished rounds
	// finished rounds that took no time: from an earlier sweep, or after a target was reached
	savedRounds  int
	Runs         []report.Run
	Failed       []FailedCell
	Skipped      int // cells that were finished before
	OtherVersion int // those of them that another version of choir finished
}

// FailedCell is a cell that did not finish.
type FailedCell struct {
	Cell   string `json:"cell"`
	Reason string `json:"reason"`
	Hint   string `json:"-"` // may be empty
}

// newFailedCell makes a FailedCell with the reason.
func newFailedCell(c *Cell, err error) FailedCell {
	err = c.from.Explain(err)
	f := FailedCell{Cell: c.dir, Reason: err.Error()}
	var known *usererr.Hinted
	if errors.As(err, &known) {
		f.Hint = known.Hint
	}
	return f
}

// CheckDirectory refuses a directory that has a run of its own, whose report a sweep would replace.
func CheckDirectory(path string) error {
	if !hasRun(path) {
		return nil
	}
	return usererr.WithHint(fmt.Errorf("%s already contains a run", path),
		"choose a directory that is empty or does not exist")
}

// Check removes cells with invalid settings, so that they are reported before the sweep starts, and
// counts the rounds of the rest. It checks the first seed of each setup, and the others only if the
// first is invalid. Cells that were started before are not checked again.
func (s *Sweep) Check(ctx context.Context, cells []Cell, early *cli.Stages) (left []Cell) {
	defer early.End()
	early.Begin("checking cells")
	var setup *experimentfile.Source // the last one that was checked
	fine := false
	for _, c := range cells {
		if setup == c.from && fine || ctx.Err() != nil || hasRun(filepath.Join(s.Dir, c.dir)) {
			left = append(left, c)
			continue
		}
		setup = c.from
		err := simulate.Check(c.Experiment,
			simulate.RunConfig{Seed: c.Experiment.Seeds[0], Fidelity: s.Fidelity, Loader: s.Loader})
		if fine = err == nil; fine {
			left = append(left, c)
			continue
		}
		s.Failed = append(s.Failed, newFailedCell(&c, err))
		s.finishedCells++
	}
	for i := range left {
		x := &left[i].Experiment
		// after an error x stays as it is, and its run reports the error
		*x, _ = simulate.Resolve(*x, simulate.RunConfig{Seed: x.Seeds[0], Loader: s.Loader})
		s.rounds += experimentfile.Rounds(x)
	}
	return left
}

// Divide divides the cores. It runs one cell for each core, because one core alone does parts of a
// small model's round. If there are fewer cells, each gets several cores.
func (s *Sweep) Divide(parallel, cells int) {
	cores := runtime.GOMAXPROCS(0)
	s.parallel = parallel
	if parallel == 0 {
		s.parallel = max(1, min(cores, cells))
	}
	s.workers = max(1, cores/s.parallel)
}

// Run runs the cells until all have finished or ctx ends.
func (s *Sweep) Run(ctx context.Context, cells []Cell) {
	var g errgroup.Group
	g.SetLimit(s.parallel)
	for _, c := range cells {
		g.Go(func() error {
			if ctx.Err() == nil {
				s.runCell(ctx, c)
			}
			return nil
		})
	}
	_ = g.Wait() // a failed cell does not stop the others
}

// runCell runs a cell, or the rest of it.
func (s *Sweep) runCell(ctx context.Context, c Cell) {
	behind := 0 // rounds
	one := Run{
		Experiment: c.Experiment, Fidelity: s.Fidelity, workers: s.workers, Loader: s.Loader,
		Dir: filepath.Join(s.Dir, c.dir), Resume: true, Version: s.Version, inputs: c.inputs,
		Progress: func(first int, p simulate.Point) {
			s.addRounds(p.Round-behind, max(first-1-behind, 0))
			behind = p.Round
		},
	}
	r, err := one.Do(ctx, io.Discard)
	diverged := r != nil && r.Diverged != ""
	if err != nil && ctx.Err() != nil && !diverged {
		return
	}
	rest := experimentfile.Rounds(&c.Experiment) - behind
	defer s.addRounds(rest, rest)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.finishedCells++
	if one.skipped {
		s.Skipped++
		if r.Version != string(s.Version) {
			s.OtherVersion++
		}
	}
	if err == nil || diverged {
		var run *report.Run
		if run, err = readRun(one.Dir); err == nil {
			s.Runs = append(s.Runs, *run)
		}
	}
	switch {
	case err != nil:
		s.Failed = append(s.Failed, newFailedCell(&c, err))
	case diverged:
		s.Failed = append(s.Failed, FailedCell{Cell: c.dir, Reason: r.Diverged})
	}
}

// addRounds adds finished rounds to the progress. saved is how many of them took no time.
func (s *Sweep) addRounds(rounds, saved int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.finishedRounds, s.savedRounds = s.finishedRounds+rounds, s.savedRounds+saved
	s.Meter.Rounds(s.savedRounds+1, s.finishedRounds, s.rounds,
		fmt.Sprintf("%d of %s", s.finishedCells, format.Count(s.Total, "cell")))
}
