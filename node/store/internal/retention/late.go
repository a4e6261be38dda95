package retention

import (
	"context"
	"errors"

	"choir.example/internal/data/schemas"
	"choir.example/node/store/internal/forget"
)

// Late describes the work that is left after an import or a post has linked sessions or records to
// an erased customer.
type Late struct {
	// Owned finds the cached predictions of those sessions and records. It lists no rows.
	*Owned
	// Destroyed is true if rows were destroyed, so that data derived from them may remain.
	Destroyed bool

	noted forget.Tombstones
}

// FindLate returns the unfinished late erasures, or nil if there are none.
func (n Node) FindLate() *Late {
	stones := n.Policy.Tombstones()
	unswept := stones.Unswept()
	noted := stones.LateErasures()
	if len(unswept)+len(noted) == 0 {
		return nil
	}
	o := &Owned{late: unswept, schemas: map[string]*schemas.Schema{}}
	tables, _ := n.open() // Sweep reports the others
	for _, t := range tables {
		if s := t.Schema(); s != nil && isSearchable(s) {
			o.schemas[s.Name] = s
		}
	}
	return &Late{Owned: o, Destroyed: len(noted) > 0, noted: noted}
}

// EraseLate sweeps all tables, and records that the caller has destroyed the derived data.
func (n Node) EraseLate(ctx context.Context, l *Late) error {
	// Sweep even if no tombstone is unswept, to wait for the transaction that destroys the rows.
	err := n.Sweep(ctx, l.late)
	if !l.Destroyed || ctx.Err() != nil {
		return err
	}
	// A damaged table must not make the node destroy its derived data every hour.
	return errors.Join(err, n.Policy.UpdateTombstones(
		func(ts forget.Tombstones) forget.Tombstones { return ts.Finish(l.noted) }))
}
