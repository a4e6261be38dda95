package store

import (
	"context"
	"maps"
	"slices"

	"choir.example/internal/data/validate"
)

// ConfirmedUnits returns, by column, the magnitudes that the owner has confirmed with ConfirmUnits.
func (s *Store) ConfirmedUnits() map[string]validate.TypicalRange { return s.table.ConfirmedUnits() }

// ConfirmUnits durably records that the stored numbers are in the right units, however much they
// differ from a job's. It returns the names of their columns, and does not change the Revision.
func (s *Store) ConfirmUnits(ctx context.Context) ([]string, error) {
	if s.Schema() == nil {
		return nil, ErrNoSchema
	}
	units, err := s.table.ConfirmUnits(ctx)
	return slices.Sorted(maps.Keys(units)), err
}
