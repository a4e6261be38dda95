package store

import "choir.example/internal/data/schemas"

// ErrDealt is an earlier name.
//
// Deprecated: Use [ErrUnstableSplit].
var ErrDealt = ErrUnstableSplit

// CheckUndealt is an earlier name.
//
// Deprecated: Use [Store.CheckStableSplit].
func (s *Store) CheckUndealt() error { return s.CheckStableSplit() }

// CheckUndealt is an earlier name.
//
// Deprecated: Use [Snapshot.CheckStableSplit].
func (sn *Snapshot) CheckUndealt() error { return sn.CheckStableSplit() }

// Undealt is an earlier name.
//
// Deprecated: Use [Snapshot.TrainsPrivately].
func (sn *Snapshot) Undealt(i int) bool { return sn.TrainsPrivately(i) }

// UndealtRows is an earlier name.
//
// Deprecated: Use [Store.PrivateRows].
func (s *Store) UndealtRows(schema *schemas.Schema) ([]schemas.Row, error) {
	return s.PrivateRows(schema)
}
