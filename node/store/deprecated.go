package store

import "choir.example/internal/data/schemas"

// ErrDealt is the former name of ErrUnstableSplit.
//
// Deprecated: Use [ErrUnstableSplit].
var ErrDealt = ErrUnstableSplit

// CheckUndealt is the former name of CheckStableSplit.
//
// Deprecated: Use [Store.CheckStableSplit].
func (s *Store) CheckUndealt() error { return s.CheckStableSplit() }

// CheckUndealt is the former name of CheckStableSplit.
//
// Deprecated: Use [Snapshot.CheckStableSplit].
func (sn *Snapshot) CheckUndealt() error { return sn.CheckStableSplit() }

// Undealt is the former name of TrainsPrivately.
//
// Deprecated: Use [Snapshot.TrainsPrivately].
func (sn *Snapshot) Undealt(i int) bool { return sn.TrainsPrivately(i) }

// UndealtRows is the former name of PrivateRows.
//
// Deprecated: Use [Store.PrivateRows].
func (s *Store) UndealtRows(schema *schemas.Schema) ([]schemas.Row, error) {
	return s.PrivateRows(schema)
}
