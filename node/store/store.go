// Package store keeps a node's private rows encrypted on disk. It imports files, gives rows by part
// and schema, deletes an import so that no copy of the file gives its rows back, and makes and
// restores backups.
//
//	s, err := store.Open(dir, dataKey)
//	err = s.SetSchema(schema)
//	_, err = s.Import(ctx, file, store.Source{Name: "sessions.csv"})
//	rows, err := s.Rows(store.Train)
package store

import (
	"time"

	"choir.example/internal/data/schemas"
	"choir.example/node/store/internal/engine"
	"choir.example/privacy/seal"
)

// Open opens the store in a node's directory, or makes one, under the node's data key. It refuses a
// damaged file. It converts the store of an earlier version, which cannot open it afterwards.
func Open(dir string, dataKey *seal.Box) (*Store, error) {
	key := dataKey.Sub("store")
	policy := newPolicy(dir, key)
	if err := policy.load(); err != nil {
		return nil, err
	}
	return open(dir, engine.Config{Key: key}, policy, nil)
}

// open opens the store in a directory. tables may be nil.
func open(dir string, cfg engine.Config, policy *Policy, tables *Tables) (*Store, error) {
	db, err := engine.Open(dir, cfg)
	if err != nil {
		return nil, err
	}
	return &Store{DB: db, policy: policy, tables: tables}, nil
}

// Revision counts the changes of rows and schema since the store was opened.
func (s *Store) Revision() uint64 { return s.State().Revision }

// AddExample stores the true outcome of a prediction as a row. All these rows belong to the import
// FeedbackID. Each prediction id counts once; a second outcome gives ErrAnswered, even if it
// differs.
func (s *Store) AddExample(id string, row schemas.Row, at time.Time) error {
	_, err := s.AddOutcomes([]Outcome{{ID: id, Rows: []schemas.Row{row}}}, false, at)
	return err
}

// AddOutcomes stores outcomes as rows of the import FeedbackID, all of them or none. They are split
// by the shares of most imports. It skips those that it has already, so a caller may repeat itself.
// Further items of a basket get the inputs of its first item, and its time of arrival.
//
// Without replace, the error is ErrAnswered if nothing is new, or if an outcome that is no basket
// contradicts an earlier one. With replace, each outcome takes the place of the earlier one. If
// another row of the table has an outcome's key, its label counts as the earlier outcome.
func (s *Store) AddOutcomes(outcomes []Outcome, replace bool, at time.Time) (Taken, error) {
	return s.GrowByOutcomes(nil, outcomes, replace, at)
}
