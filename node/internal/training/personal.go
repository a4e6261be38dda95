package training

import (
	"encoding/binary"
	"errors"

	"choir.example/internal/platform/shred"
)

// personalFile returns the name of the file that holds a job's personal state. This state consists
// of the model tensors that stay on this node (personal tensors) and any other state of the
// external trainer.
func personalFile(job string) string { return "personal-" + jobFile(job) }

// previousPersonalFile returns the name of the file that holds a job's previous personal state. The
// file starts with the number of the last round trained (8 bytes). The rest is the content that
// personalFile had before that round.
func previousPersonalFile(job string) string { return "personal-previous-" + jobFile(job) }

// loadPersonal returns the personal state (see personalFile) from which the given round starts. If
// round is 0, it returns the latest state. A round may be repeated after a crash or a failed
// attempt, and it then starts from the same state as the first time.
func (c *StrategyState) loadPersonal(job string, round uint64) ([]byte, error) {
	if round > 0 {
		previous, err := c.read(previousPersonalFile(job))
		if err != nil {
			return nil, err
		}
		if len(previous) >= 8 && binary.LittleEndian.Uint64(previous) == round {
			return previous[8:], nil
		}
	}
	return c.read(personalFile(job))
}

// savePersonal stores two versions of a job's personal state (see personalFile): one from before a
// round's training and one from after it. The earlier version is needed if the round is repeated.
func (c *StrategyState) savePersonal(job string, round uint64, before, after []byte) error {
	previous := append(binary.LittleEndian.AppendUint64(nil, round), before...)
	if err := c.write(previousPersonalFile(job), previous); err != nil {
		return err
	}
	return c.write(personalFile(job), after)
}

// DestroyPersonal overwrites and removes the node's personal tensors for a job.
func (w *Trainer) DestroyPersonal(job string) error {
	return errors.Join(shred.File(w.StrategyState.file(previousPersonalFile(job)).Path),
		shred.File(w.StrategyState.file(personalFile(job)).Path))
}
