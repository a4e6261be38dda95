package sweep

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"choir.example/internal/config/yamlfile"
	"choir.example/internal/data/filedigest"
	"choir.example/internal/job/mechanism"
	"choir.example/internal/present/format"
	"choir.example/internal/usererr"
	"choir.example/simulate"
)

// matchEarlierRuns returns an error if the input files of a sweep cell have changed since the cell
// last ran. It also handles input files that have moved: a cell without a directory reuses an
// earlier run that differs only in the paths of its inputs.
func (s *sweeper) matchEarlierRuns(ctx context.Context, cells []cell) error {
	// An error is ignored here, because each run of the sweep reports it later.
	entries, _ := os.ReadDir(s.cfg.Dir)
	// `found` lists the names of the existing run directories. The map key is a directory's name
	// without its digest suffix.
	found := map[string][]string{}
	for _, e := range entries {
		found[withoutDigest(e.Name())] = append(found[withoutDigest(e.Name())], e.Name())
	}
	bySetup := map[int]map[string]string{}
	var stale, changes []string
	onlyCode := true
	for i := range cells {
		c := &cells[i]
		similar := found[withoutDigest(c.dir)]
		if similar == nil || ctx.Err() != nil {
			continue
		}
		if _, known := bySetup[c.setup]; !known {
			// An error in computing the input files' digests is ignored here. The comparison with
			// earlier runs is then skipped, and the same error is reported when the experiment
			// runs.
			bySetup[c.setup], _ = simulate.Inputs(c.experiment,
				simulate.RunConfig{Seed: c.seed(), Loader: s.cfg.Loader})
		}
		if c.inputs = bySetup[c.setup]; c.inputs == nil {
			continue
		}
		if !slices.Contains(similar, c.dir) {
			s.adoptRelocated(c, similar, cells)
			continue
		}
		earlier := s.runDir(c.dir).recordedInputs()
		var changed *filedigest.Changed
		if earlier == nil ||
			!errors.As(filedigest.Compare(&c.experiment, earlier, c.inputs), &changed) {
			continue
		}
		unfinished := Unfinished(s.runDir(c.dir).path)
		if !changed.OnlyCode || !s.cfg.AllowChangedCode {
			stale, changes = append(stale, c.dir), append(changes, changed.Inputs...)
			onlyCode = onlyCode && changed.OnlyCode
		} else if !unfinished {
			s.notef("%s: %v; the result is that of the earlier code", c.dir, changed)
		}
	}
	if stale == nil {
		return nil
	}
	slices.Sort(changes)
	const shown = 10
	count := format.Count(len(stale), "cell")
	if len(stale) > shown {
		stale = append(stale[:shown], "…")
	}
	return usererr.WithHint(fmt.Errorf("%s changed since %s ran in %s; affected cells: %s",
		strings.Join(slices.Compact(changes), ", "), count, s.cfg.Dir, strings.Join(stale, ", ")),
		"choose another --out, or move these cells' directories elsewhere to run them again"+
			changedCodeHint(onlyCode))
}

// runDir returns the directory of a cell, for reading.
func (s *sweeper) runDir(name string) *runDir {
	return &runDir{path: filepath.Join(s.cfg.Dir, name), system: s.cfg.Fidelity == simulate.System}
}

// withoutDigest removes the digest suffix from the name of a cell's directory.
func withoutDigest(name string) string { return name[:strings.LastIndexByte(name, '_')+1] }

// adoptRelocated lets the sweep cell c reuse an earlier run after the input files have moved. It
// searches the named directories for a run that differs from c only in the paths of its input
// files. It assigns c the first such directory that no other cell uses.
func (s *sweeper) adoptRelocated(c *cell, names []string, cells []cell) {
	for _, name := range names {
		if maps.Equal(s.runDir(name).relocatedInputs(&c.experiment, s.cfg.Fidelity), c.inputs) &&
			!slices.ContainsFunc(cells, func(other cell) bool { return other.dir == name }) {
			c.dir = name
			return
		}
	}
}

// recordedInputs returns the input digests stored in the run's result or snapshot, or nil if there
// are none. It ignores damaged files, because openRunDir reports them.
func (d *runDir) recordedInputs() map[string]string {
	if r, _ := readResult(d.file(resultFile)); r != nil {
		return r.Inputs
	}
	if s, _ := d.readSnapshot(); s != nil {
		return s.Result.Inputs
	}
	return nil
}

// relocatedInputs returns the digests of the input files that this directory's run recorded. It
// returns nil unless that run's experiment is the same as x, apart from the paths of those files.
func (d *runDir) relocatedInputs(
	x *simulate.Experiment, fidelity simulate.Fidelity,
) map[string]string {
	var earlier simulate.Experiment
	text, _ := os.ReadFile(d.file(experimentFile))
	if !bytes.HasPrefix(text, fidelityLine(fidelity)) ||
		yamlfile.Read(d.file(experimentFile), &earlier) != nil {
		return nil
	}
	if !sameOrMoved(earlier.Trainer.Dir, x.Trainer.Dir) ||
		!sameOrMoved(earlier.Strategy.Dir, x.Strategy.Dir) {
		return nil
	}
	digests := d.recordedInputs()
	have, err1 := filedigest.Settings(&earlier, digests, filedigest.Unnamed)
	want, err2 := filedigest.Settings(withClipping(*x, mechanism.CalibratedClipping), digests,
		filedigest.Unnamed)
	if err1 != nil || err2 != nil || !maps.Equal(have, want) {
		return nil
	}
	return digests
}

// sameOrMoved reports whether a program's directory is unchanged, or the earlier one is gone, which
// indicates a move. Two existing directories may hold different experiments, because a program can
// read files that have no recorded digest.
func sameOrMoved(earlier, now string) bool {
	_, err := os.Stat(earlier)
	return earlier == now || errors.Is(err, fs.ErrNotExist)
}

// checkInputs returns a *filedigest.Changed if the input files have changed since a finished run
// read them.
func (cfg *RunConfig) checkInputs(done *simulate.Result) (err error) {
	if done.Inputs == nil {
		return nil
	}
	now := cfg.inputs
	if now == nil {
		now, err = simulate.Inputs(cfg.Experiment,
			simulate.RunConfig{Seed: cfg.Experiment.Seeds[0], Loader: cfg.Loader, Stage: cfg.Stage})
		if err != nil {
			return err
		}
	}
	return filedigest.Compare(&cfg.Experiment, done.Inputs, now)
}

// explainChange adds a hint to the error for changed inputs.
func (cfg *RunConfig) explainChange(err error) error {
	if !errors.As(err, new(*filedigest.Changed)) {
		return err
	}
	return usererr.WithHint(err,
		fmt.Sprintf("choose another --out, or move %s elsewhere to run the experiment again", cfg.Dir)+
			changedCodeHint(onlyCodeChanged(err)))
}

func onlyCodeChanged(err error) bool {
	changed, ok := errors.AsType[*filedigest.Changed](err)
	return ok && changed.OnlyCode
}

// changedCodeHint returns the end of the hint for changed inputs.
func changedCodeHint(onlyCode bool) string {
	if !onlyCode {
		return ""
	}
	return "; to keep the rounds that the earlier code finished, add --allow-changed-code"
}

// warnIfUnverified warns if a run did not record the digests of all its input files, because
// changes to such files cannot be detected.
func (cfg *RunConfig) warnIfUnverified(r *simulate.Result) {
	x := &cfg.Experiment
	if r.Inputs == nil && len(filedigest.Paths(x, nil)) > 0 {
		cfg.notef("%s: the inputs are unverified: the run recorded no digests of its input files, so "+
			"changes to them cannot be detected", x.Name)
	} else if cfg.Dir != "" && filedigest.LacksSource(x.Trainer.Command, r.Inputs) {
		cfg.notef("%s: %s", x.Name, filedigest.NoSourceWarning)
	}
}
