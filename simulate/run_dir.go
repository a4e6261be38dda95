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

// runDir is where a run of fidelity system keeps its coordinators, its nodes and what else it needs
// to be resumed.
type runDir struct {
	federation string // directory of coordinators and nodes
	testbed    string // directory of computed and sent updates; empty if nothing outlives the process
	run        string // identity of the run; empty if nothing outlives the process
	resumed    bool   // the federation existed before
	close      func() error
}

// The contents of RunConfig.Dir.
const (
	federationDir  = "federation"
	testbedDir     = "lab"
	lockFile       = ".lock"
	failedStepFile = "lost.json"   // in testbedDir
	inputsFile     = "inputs.json" // in testbedDir
)

// Founded reports whether dir, a RunConfig.Dir, has coordinators and nodes with which their run can
// be resumed.
func Founded(dir string) bool { return federation.Exists(filepath.Join(dir, federationDir)) }

// openRunDir opens the run's directory, or creates a temporary one.
func (t *trial) openRunDir() (*runDir, error) {
	if t.cfg.Dir == "" {
		dir, err := os.MkdirTemp("", "choir-simulate-")
		if err != nil {
			return nil, fmt.Errorf("make a directory for coordinators and nodes: %w", err)
		}
		return &runDir{federation: dir, close: func() error { return os.RemoveAll(dir) }}, nil
	}
	identity, err := t.identity()
	if err != nil {
		return nil, err
	}
	if err := os.MkdirAll(t.cfg.Dir, 0o700); err != nil {
		return nil, fmt.Errorf("make a directory for coordinators and nodes: %w", err)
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
	if err := s.prepare(t.cfg.Dir, t.result.Inputs); err != nil {
		unlock()
		return nil, err
	}
	if t.cfg.Start != nil && !s.resumed {
		unlock()
		return nil, fmt.Errorf("%s has no coordinators and nodes from which to resume", t.cfg.Dir)
	}
	return s, nil
}

// prepare refuses a directory with other content, and clears what an unfinished start left. For a
// new run it records the digests of the inputs.
func (s *runDir) prepare(dir string, inputs map[string]string) error {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return fmt.Errorf("run in %s: %w", dir, err)
	}
	foreign := func(e fs.DirEntry) bool {
		return !slices.Contains([]string{federationDir, testbedDir, lockFile},
			e.Name())
	}
	if i := slices.IndexFunc(entries, foreign); i >= 0 {
		return fmt.Errorf("run in %s: it contains %s, which does not belong to a run; want a new or empty directory", dir, entries[i].Name())
	}
	if s.resumed {
		return os.MkdirAll(s.testbed, 0o700)
	}
	err = errors.Join(os.RemoveAll(s.testbed), os.MkdirAll(s.testbed, 0o700))
	if err != nil || inputs == nil {
		return err
	}
	record, _ := json.Marshal(inputs) // texts always encode
	return seal.WriteFile(filepath.Join(s.testbed, inputsFile), record)
}
