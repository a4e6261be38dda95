package training

import (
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
// the node has one. Until then, an erasure destroys them whole.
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
	return err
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
		err = c.migrate(job, size, w.Tables != nil && w.Tables.HasErased(), key)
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
func (c *StrategyState) migrate(job string, tensorBytes int, erased bool, key tableKey) error {
	c.mu.Lock()
	round, roundErr := c.lastOldRound(job)
	before, beforeErr := c.loadOld(job, round, tensorBytes, erased)
	after, afterErr := c.loadOld(job, 0, tensorBytes, erased)
	c.mu.Unlock() // the table's key may wait for an import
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
	job string, round uint64, tensorBytes int, erased bool,
) (splitState, error) {
	personal, personalErr := c.loadPart(oldPersonalPart, job, round)
	erasable, erasableErr := c.loadPart(oldErasablePart, job, round)
	split := min(tensorBytes, len(personal))
	s := splitState{tensors: personal[:split]}
	if !erased || split == len(personal) {
		s.state = slices.Concat(personal[split:], erasable)
	}
	return s, errors.Join(personalErr, erasableErr)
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
