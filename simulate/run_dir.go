package simulate

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"choir.example/internal/platform/lockdir"
	"choir.example/privacy/seal"
	"choir.example/simulate/federation"
)

// runDir describes where an experiment with real nodes ("fidelity: system") stores its files. The
// files include the directories of the coordinators and nodes, and the state needed to resume the
// run.
type runDir struct {
	federation string // directory of coordinators and nodes
	// testbed is the directory that stores the updates that nodes have computed. It also holds a
	// log of which updates were sent. The path is "" if the run cannot be resumed.
	testbed string
	// run is a hash of the experiment and its seed. It is empty if the run cannot be resumed.
	run     string
	resumed bool // true if the federation already existed
	close   func() error
}

// Names of the files and directories in RunConfig.Dir.
const (
	federationDir = "federation"
	testbedDir    = "lab"
	lockFile      = ".lock"
	// failedStepFile records a round in which training diverged on the coordinators. The file is in
	// testbedDir.
	failedStepFile = "lost.json"
	// inputsFile, inside testbedDir, holds the digests of the run's inputs.
	inputsFile = "inputs.json"
	// tailsFile, inside testbedDir, exists if the run's trees have tail thresholds by default.
	tailsFile = "tails"
	// seriesFile, inside testbedDir, exists if the run reads arrays as time series.
	seriesFile = "series"
	// newestFile, inside testbedDir, exists if the run tests on the newest rows.
	newestFile = "newest"
)

// Founded reports whether a run's directory (RunConfig.Dir) contains a saved federation from which
// the run can be resumed.
func Founded(dir string) bool { return federation.Exists(filepath.Join(dir, federationDir)) }

// startedWithout reports whether the run continues one that lacks a default of later versions. A
// run's directory records the default as a marker file, and a snapshot as a flag.
func (t *trial) startedWithout(marker string, flag func(*Snapshot) bool) bool {
	if t.result.Fidelity == System && t.cfg.Dir != "" && Founded(t.cfg.Dir) {
		_, err := os.Stat(filepath.Join(t.cfg.Dir, testbedDir, marker))
		return err != nil
	}
	return t.cfg.Start != nil && !flag(t.cfg.Start)
}

// openRunDir opens the run's directory, or creates a temporary one.
func (t *trial) openRunDir() (_ *runDir, err error) {
	if t.cfg.Dir == "" {
		dir, err := os.MkdirTemp("", "choir-simulate-")
		if err != nil {
			return nil, fmt.Errorf("create a directory for coordinators and nodes: %w", err)
		}
		return &runDir{federation: dir, close: func() error { return os.RemoveAll(dir) }}, nil
	}
	// A federation keeps the identity that it was created with, even if the code has changed.
	inputs := t.result.Inputs
	if inputs != nil && Founded(t.cfg.Dir) {
		if inputs, err = readInputs(filepath.Join(t.cfg.Dir, testbedDir)); err != nil {
			return nil, err
		}
	}
	identity, err := t.identityWith(t.exp.Rounds, inputs)
	if err != nil {
		return nil, err
	}
	if err := os.MkdirAll(t.cfg.Dir, 0o700); err != nil {
		return nil, fmt.Errorf("create a directory for coordinators and nodes: %w", err)
	}
	unlock, err := lockdir.Lock(filepath.Join(t.cfg.Dir, lockFile))
	if err != nil {
		return nil, fmt.Errorf("run in %s: %w", t.cfg.Dir, err)
	}
	s := &runDir{
		federation: filepath.Join(t.cfg.Dir, federationDir),
		testbed:    filepath.Join(t.cfg.Dir, testbedDir), run: identity, resumed: Founded(t.cfg.Dir),
		close: func() error { unlock(); return nil },
	}
	markers := map[string]bool{tailsFile: t.tails, seriesFile: t.data.Steps > 0,
		newestFile: t.data.TestsNewest}
	if err := s.prepare(t.cfg.Dir, t.result.Inputs, markers); err != nil {
		unlock()
		return nil, err
	}
	if t.cfg.Start != nil && !s.resumed {
		unlock()
		return nil, fmt.Errorf("%s contains no saved coordinators and nodes to resume from", t.cfg.Dir)
	}
	return s, nil
}

// prepare rejects a directory that contains unrelated files, and removes any files left by an
// interrupted start. For a new run, it records the digests of the inputs, and the marker files.
func (s *runDir) prepare(dir string, inputs map[string]string, markers map[string]bool) error {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return fmt.Errorf("run in %s: %w", dir, err)
	}
	foreign := func(e fs.DirEntry) bool {
		return !slices.Contains([]string{federationDir, testbedDir, lockFile},
			e.Name())
	}
	if i := slices.IndexFunc(entries, foreign); i >= 0 {
		return fmt.Errorf("run in %s: the directory contains %s, which does not belong to a run; use a "+
			"new or empty directory", dir, entries[i].Name())
	}
	if s.resumed {
		return os.MkdirAll(s.testbed, 0o700)
	}
	err = errors.Join(os.RemoveAll(s.testbed), os.MkdirAll(s.testbed, 0o700))
	for name, set := range markers {
		if err == nil && set {
			err = seal.WriteFile(filepath.Join(s.testbed, name), nil)
		}
	}
	if err != nil || inputs == nil {
		return err
	}
	record, _ := json.Marshal(inputs) // encoding strings cannot fail
	return seal.WriteFile(filepath.Join(s.testbed, inputsFile), record)
}
