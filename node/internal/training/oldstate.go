package training

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"iter"
	"os"
	"slices"
	"strings"

	outside "choir.example/internal/job/trainer"
	"choir.example/model"
)

// Up to version 6, a node stored the personal tensors together with any state that the trainer had
// not marked as erasable, such as a Flower client's context.state. It sealed no state with the key
// of a table. Only the job's model says where the tensors end, so the files are migrated as soon as
// the node has one. Until then, an erasure destroys them whole, and a marked state is sealed with
// the keys of all tables, because the job's own is unknown.
const (
	oldPersonalPart statePart = "personal-"
	oldErasablePart statePart = "trainer-"
)

func isOldPart(name string) bool {
	return strings.HasPrefix(name, string(oldPersonalPart)) ||
		strings.HasPrefix(name, string(oldErasablePart))
}

// MigrateStates migrates what earlier versions stored for the jobs of the saved releases. Call it
// before any erasure. It reads the releases only if there is something to migrate.
func (w *Trainer) MigrateStates(saved iter.Seq[*model.Model]) (err error) {
	entries, _ := os.ReadDir(w.StrategyState.dir) // OpenStrategyState has reported any error
	if !slices.ContainsFunc(entries, func(e os.DirEntry) bool { return isOldPart(e.Name()) }) {
		return nil
	}
	for m := range saved {
		if m.External != nil {
			err = errors.Join(err, w.migrateState(m, w.currentKey(m.Schema)))
		}
	}
	return errors.Join(err, w.StrategyState.sealOld(w.allKeys()))
}

// tableKeys seal a state in layers, so that it ends with a row of any of their tables.
type tableKeys []tableKey

func (w *Trainer) allKeys() (keys tableKeys) {
	if w.Tables == nil {
		return nil
	}
	tables, _ := w.Tables.All() // a damaged table has no key
	for _, table := range tables {
		if schema := table.Schema(); schema != nil {
			keys = append(keys, w.currentKey(schema))
		}
	}
	return keys
}

func (keys tableKeys) seal(state []byte) (_ []byte, err error) {
	for _, key := range keys {
		if state, err = key.seal("", state); err != nil {
			return nil, err
		}
	}
	return state, nil
}

// open is the inverse of seal. It returns an empty state if the key of any layer has been destroyed.
func (keys tableKeys) open(state []byte) ([]byte, error) {
	if !bytes.HasPrefix(state, []byte(tableSealed)) {
		return state, nil
	}
	for _, key := range keys {
		inner, err := key.open("", state)
		if err != nil {
			return nil, err
		}
		if inner != nil {
			return keys.open(inner)
		}
	}
	return nil, nil
}

// sealOld seals the marked states that are not migrated yet. No task or erasure may be running.
func (c *StrategyState) sealOld(keys tableKeys) error {
	entries, err := os.ReadDir(c.dir)
	for _, e := range entries {
		if strings.HasPrefix(e.Name(), string(oldErasablePart)) {
			err = errors.Join(err, c.sealOldFile(e.Name(), keys))
		}
	}
	return err
}

func (c *StrategyState) sealOldFile(name string, keys tableKeys) error {
	state, err := c.read(name)
	var round []byte
	if strings.HasPrefix(name, oldErasablePart.previousFile("")) && len(state) >= 8 {
		round, state = state[:8], state[8:]
	}
	if err != nil || len(keys) == 0 || len(state) == 0 || bytes.HasPrefix(state, []byte(tableSealed)) {
		return err
	}
	if state, err = keys.seal(state); err != nil {
		return err
	}
	return c.write(name, slices.Concat(round, state))
}

// migrateState moves what earlier versions stored for a model's job to the current files.
func (w *Trainer) migrateState(m *model.Model, key tableKey) error {
	c := w.StrategyState
	job := m.External.Job
	if !c.hasPart(job, oldPersonalPart, oldErasablePart) {
		return nil
	}
	size, err := outside.PersonalBytes(m)
	if err == nil {
		err = c.migrate(job, size, w.Tables != nil && w.Tables.HasErased(), key, w.allKeys())
	}
	if err != nil {
		return fmt.Errorf("migrate the trainer's state of job %s: %w", job, err)
	}
	return nil
}

// splitState is what a trainer keeps between two rounds.
type splitState struct{ tensors, state []byte }

// migrate splits a job's old files after tensorBytes. If `erased` is true, it drops a state that
// earlier erasures did not reach. It may be repeated after a crash.
func (c *StrategyState) migrate(
	job string, tensorBytes int, erased bool, key tableKey, all tableKeys,
) error {
	round, roundErr := c.lastOldRound(job)
	before, beforeErr := c.loadOld(job, round, tensorBytes, erased, all)
	after, afterErr := c.loadOld(job, 0, tensorBytes, erased, all)
	if err := errors.Join(roundErr, beforeErr, afterErr); err != nil {
		return err
	}
	before.state, beforeErr = key.seal(job, before.state)
	after.state, afterErr = key.seal(job, after.state)
	if err := errors.Join(beforeErr, afterErr); err != nil {
		return err
	}

	c.mu.Lock()
	defer c.mu.Unlock()
	// An erasure may have destroyed the old files meanwhile. The file of the tensors is written
	// last, so it shows that the new files are complete.
	if c.hasPart(job, oldPersonalPart, oldErasablePart) && !c.exists(personalPart.file(job)) {
		if err := c.writePart(erasablePart, job, round, before.state, after.state); err != nil {
			return err
		}
		if err := c.writePart(personalPart, job, round, before.tensors, after.tensors); err != nil {
			return err
		}
	}
	return c.destroyParts(job, oldErasablePart, oldPersonalPart)
}

// lastOldRound returns the last round that the old files record, or 0.
func (c *StrategyState) lastOldRound(job string) (round uint64, _ error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, p := range []statePart{oldPersonalPart, oldErasablePart} {
		previous, err := c.read(p.previousFile(job))
		if err != nil {
			return 0, err
		}
		if len(previous) >= 8 {
			round = max(round, binary.LittleEndian.Uint64(previous))
		}
	}
	return round, nil
}

func (c *StrategyState) loadOld(
	job string, round uint64, tensorBytes int, erased bool, keys tableKeys,
) (splitState, error) {
	c.mu.Lock()
	personal, personalErr := c.loadPart(oldPersonalPart, job, round)
	erasable, erasableErr := c.loadPart(oldErasablePart, job, round)
	c.mu.Unlock() // a table's key may wait for an import
	erasable, openErr := keys.open(erasable)
	split := min(tensorBytes, len(personal))
	s := splitState{tensors: personal[:split]}
	if !erased || split == len(personal) {
		s.state = slices.Concat(personal[split:], erasable)
	}
	return s, errors.Join(personalErr, erasableErr, openErr)
}

func (c *StrategyState) hasPart(job string, parts ...statePart) bool {
	return slices.ContainsFunc(parts, func(p statePart) bool {
		return c.exists(p.file(job)) || c.exists(p.previousFile(job))
	})
}

func (c *StrategyState) exists(name string) bool {
	_, err := os.Stat(c.file(name).Path)
	return !errors.Is(err, os.ErrNotExist)
}
