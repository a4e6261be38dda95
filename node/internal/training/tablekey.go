package training

import (
	"bytes"
	"errors"

	"choir.example/internal/data/schemas"
	"choir.example/node/store"
	"choir.example/privacy/seal"
)

// tableKey returns a key that a table destroys with any of its rows (see store.Snapshot.Box). A
// trainer's state that is sealed with it cannot outlive rows that expire or are deleted, even on a
// stopped node. It is nil for a job without a table, whose state is stored as it is.
type tableKey func(purpose string) (*seal.Box, error)

// tableSealed starts a state that is sealed with a tableKey. It is also the key's purpose.
const tableSealed = "choir trainer state\n"

// taskKey returns the key of the rows that the current task reads.
func (w *Trainer) taskKey() tableKey {
	if w.source == nil {
		return nil
	}
	return w.source.Box
}

// currentKey returns the key of the rows that a schema's table has when the key is used.
func (w *Trainer) currentKey(schema *schemas.Schema) tableKey {
	if schema == nil || w.Tables == nil {
		return nil
	}
	return func(purpose string) (*seal.Box, error) {
		table, err := w.Tables.For(schema)
		if err != nil {
			return nil, store.ErrErased // a node also serves models whose table it has dropped
		}
		rows := table.Snapshot()
		defer rows.Close()
		return rows.Box(purpose)
	}
}

// seal encrypts a job's state. It returns an empty state if the key has been destroyed.
func (k tableKey) seal(job string, state []byte) ([]byte, error) {
	if k == nil || len(state) == 0 {
		return state, nil
	}
	box, err := k(tableSealed)
	if err != nil {
		return nil, unlessDestroyed(err)
	}
	return box.AppendSeal([]byte(tableSealed), []byte(job), state), nil
}

// open is the inverse of seal. It returns an empty state if its key has been destroyed.
func (k tableKey) open(job string, stored []byte) ([]byte, error) {
	sealed, isSealed := bytes.CutPrefix(stored, []byte(tableSealed))
	if !isSealed {
		return stored, nil
	}
	if k == nil {
		return nil, nil
	}
	box, err := k(tableSealed)
	if err != nil {
		return nil, unlessDestroyed(err)
	}
	state, err := box.Open([]byte(job), sealed)
	return state, unlessDestroyed(err)
}

// unlessDestroyed returns nil for an error that means that a table has replaced its key.
func unlessDestroyed(err error) error {
	if errors.Is(err, store.ErrErased) || errors.Is(err, seal.ErrSealed) {
		return nil
	}
	return err
}
