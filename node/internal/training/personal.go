package training

import (
	"encoding/binary"
	"errors"
	"strings"

	"choir.example/internal/platform/shred"
)

// statePart is one part of what an external trainer keeps on this node. Its value is the prefix of
// its files.
type statePart string

const (
	// personalPart holds the tensors that stay on this node.
	personalPart statePart = "tensors-"
	// erasablePart holds task.state or a Flower client's context.state. It may contain rows, so
	// DropAll destroys it, and it is sealed with the key of the job's table.
	erasablePart statePart = "state-"
)

func (p statePart) file(job string) string { return string(p) + jobFile(job) }

// previousFile returns the name of a file that starts with the number of the last round trained
// (8 bytes). The rest is the part's content before that round.
func (p statePart) previousFile(job string) string { return string(p) + "previous-" + jobFile(job) }

// loadPersonal returns the trainer's state from which the given round starts. A round may be
// repeated after a crash or a failed attempt, and it then starts from the same state as the first
// time.
func (c *StrategyState) loadPersonal(job string, round uint64, key tableKey) ([]byte, error) {
	c.mu.Lock()
	personal, personalErr := c.loadPart(personalPart, job, round)
	erasable, erasableErr := c.loadPart(erasablePart, job, round)
	c.mu.Unlock() // the table's key may wait for an import
	err := errors.Join(personalErr, erasableErr)
	if err != nil {
		return nil, err
	}
	erasable, err = key.open(job, erasable)
	return append(personal, erasable...), err
}

// loadTensors returns the latest personal tensors without the trainer's state.
func (c *StrategyState) loadTensors(job string) ([]byte, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.loadPart(personalPart, job, 0)
}

func (c *StrategyState) loadPart(p statePart, job string, round uint64) ([]byte, error) {
	if round > 0 {
		previous, err := c.read(p.previousFile(job))
		if err != nil {
			return nil, err
		}
		if len(previous) >= 8 && binary.LittleEndian.Uint64(previous) == round {
			return previous[8:], nil
		}
	}
	return c.read(p.file(job))
}

// savePersonal stores the trainer's state after a round. The given number of bytes at its end are
// the erasable part, which is not stored if rows were erased during the round.
func (c *StrategyState) savePersonal(
	job string, round uint64, state []byte, erasable int, key tableKey,
) error {
	split := len(state) - erasable
	sealed, err := key.seal(job, state[split:])
	if err != nil {
		return err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	err = c.savePart(personalPart, job, round, state[:split])
	if err != nil || c.stale || c.staleTaskState {
		return err
	}
	return c.savePart(erasablePart, job, round, sealed)
}

// savePart also keeps the part's content from before the round, in case the round is repeated.
func (c *StrategyState) savePart(p statePart, job string, round uint64, after []byte) error {
	before, err := c.loadPart(p, job, round)
	if err != nil {
		return err
	}
	if len(before)+len(after) == 0 { // the files may hold an earlier round's or attempt's content
		return c.destroyParts(job, p)
	}
	return c.writePart(p, job, round, before, after)
}

func (c *StrategyState) writePart(
	p statePart, job string, round uint64, before, after []byte,
) error {
	previous := append(binary.LittleEndian.AppendUint64(nil, round), before...)
	if err := c.write(p.previousFile(job), previous); err != nil {
		return err
	}
	return c.write(p.file(job), after)
}

// DestroyPersonal overwrites and removes everything that the trainer keeps for a job.
func (w *Trainer) DestroyPersonal(job string) error {
	return errors.Join(w.StrategyState.destroyParts(job, oldParts...),
		w.StrategyState.destroyParts(job, erasablePart, personalPart))
}

func (c *StrategyState) destroyParts(job string, parts ...statePart) (err error) {
	for _, p := range parts {
		err = errors.Join(err, shred.File(c.file(p.previousFile(job)).Path),
			shred.File(c.file(p.file(job)).Path))
	}
	return err
}

// DropTaskState destroys every job's task.state before rows are hidden. Tasks that start before the
// call to resume save none.
func (c *StrategyState) DropTaskState() (resume func(), err error) {
	return c.drop(&c.hiding, &c.staleTaskState, func(name string) bool {
		return strings.HasPrefix(name, string(erasablePart)) || isOldPart(name)
	})
}
