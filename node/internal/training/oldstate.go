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
	"choir.example/internal/platform/shred"
	"choir.example/model"
)

// Up to version 6, a node stored the personal tensors together with any state that the trainer had
// not marked as erasable, such as a Flower client's context.state. It sealed no state with the key
// of a table. Only the job's model says where the tensors end, so the files are migrated as soon as
// the node has one. Until then, they end whole with an erasure or with any row of any table,
// because the job's own is unknown.
const (
	oldPersonalPart statePart = "personal-"
	oldErasablePart statePart = "trainer-"
	// sealedOld starts the name of such a file once it is sealed with the keys of all tables. Under
	// its former name, a downgraded node would take the ciphertext for tensors.
	sealedOld = "sealed-"
)

var oldParts = []statePart{oldErasablePart, oldPersonalPart, sealedOld + oldErasablePart,
	sealedOld + oldPersonalPart}

func isOldPart(name string) bool {
	return slices.ContainsFunc(oldParts,
		func(p statePart) bool { return strings.HasPrefix(name, string(p)) })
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

// sealOld seals the files that are not migrated yet. No task or erasure may be running.
func (c *StrategyState) sealOld(keys tableKeys) error {
	if len(keys) == 0 {
		return nil
	}
	entries, err := os.ReadDir(c.dir)
	for _, e := range entries {
		if isOldPart(e.Name()) && !strings.HasPrefix(e.Name(), sealedOld) {
			err = errors.Join(err, c.sealOldFile(e.Name(), keys))
		}
	}
	return err
}

func (c *StrategyState) sealOldFile(name string, keys tableKeys) error {
	content, err := c.read(name)
	if err != nil || content == nil { // a crash may have interrupted the shredding below
		return err
	}
	if content, err = keys.seal(content); err != nil {
		return err
	}
	if err := c.write(sealedOld+name, content); err != nil {
		return err
	}
	return shred.File(c.file(name).Path)
}

// migrateState moves what earlier versions stored for a model's job to the current files.
func (w *Trainer) migrateState(m *model.Model, key tableKey) error {
	c := w.StrategyState
	job := m.External.Job
	if !c.hasPart(job, oldParts...) {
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
	personal, personalErr := c.loadOld(oldPersonalPart, job, all)
	erasable, erasableErr := c.loadOld(oldErasablePart, job, all)
	if err := errors.Join(personalErr, erasableErr); err != nil {
		return err
	}
	round := max(personal.round, erasable.round)
	before := splitOld(personal.startOf(round), erasable.startOf(round), tensorBytes, erased)
	after := splitOld(personal.after, erasable.after, tensorBytes, erased)
	var beforeErr, afterErr error
	before.state, beforeErr = key.seal(job, before.state)
	after.state, afterErr = key.seal(job, after.state)
	if err := errors.Join(beforeErr, afterErr); err != nil {
		return err
	}

	c.mu.Lock()
	defer c.mu.Unlock()
	// An erasure may have destroyed the old files meanwhile. The file of the tensors is written
	// last, so it shows that the new files are complete.
	if c.hasPart(job, oldParts...) && !c.exists(personalPart.file(job)) {
		if err := c.writePart(erasablePart, job, round, before.state, after.state); err != nil {
			return err
		}
		if err := c.writePart(personalPart, job, round, before.tensors, after.tensors); err != nil {
			return err
		}
	}
	return c.destroyParts(job, oldParts...)
}

func splitOld(personal, erasable []byte, tensorBytes int, erased bool) splitState {
	if len(personal) < tensorBytes { // without the tensors, a trainer would take the state for them
		return splitState{tensors: personal}
	}
	s := splitState{tensors: personal[:tensorBytes]}
	if !erased || len(personal) == tensorBytes {
		s.state = slices.Concat(personal[tensorBytes:], erasable)
	}
	return s
}

// oldContent is a part's content before and after the last round that it records.
type oldContent struct {
	round         uint64 // 0 if it records none
	before, after []byte
}

func (o oldContent) startOf(round uint64) []byte {
	if round > 0 && round == o.round {
		return o.before
	}
	return o.after
}

func (c *StrategyState) loadOld(p statePart, job string, keys tableKeys) (oldContent, error) {
	previous, previousErr := c.readOld(p.previousFile(job), keys)
	after, afterErr := c.readOld(p.file(job), keys)
	o := oldContent{after: after}
	if len(previous) >= 8 {
		o.round = binary.LittleEndian.Uint64(previous)
		o.before = previous[8:]
	}
	return o, errors.Join(previousErr, afterErr)
}

// readOld returns the content of an old file, whether or not sealOld has reached it.
func (c *StrategyState) readOld(name string, keys tableKeys) ([]byte, error) {
	c.mu.Lock()
	plain, plainErr := c.read(name)
	sealed, sealedErr := c.read(sealedOld + name)
	c.mu.Unlock() // a table's key may wait for an import
	if err := errors.Join(plainErr, sealedErr); err != nil || plain != nil {
		return plain, err
	}
	return keys.open(sealed)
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
