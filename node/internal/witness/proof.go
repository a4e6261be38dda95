package witness

import (
	"context"
	"errors"
	"slices"
	"time"

	"choir.example/node/internal/identity"
	"choir.example/privacy/audit"
	"choir.example/privacy/seal"
)

// Verify returns the record of a proof, if a majority of the node's roster signed its head and
// that head belongs to the history that the node knows.
func (w *Witness) Verify(ctx context.Context, proof []byte) (audit.Record, error) {
	p, err := audit.DecodeProof(proof)
	if err != nil {
		return nil, err
	}
	roster, ok := w.Roster()
	if !ok {
		return nil, errors.New("there is no roster yet to verify it")
	}
	now := w.Now()
	if w.IsRevoked() {
		if o := provenRecall(p, roster, w.Roots(), now); o != nil {
			return o, nil
		}
	}
	record, err := p.Verify(roster, w.Roots().Present(), now)
	if err != nil {
		return nil, identity.ClockError(err, now)
	}
	if w.Distrust != nil {
		if why := w.Distrust(record); why != nil {
			return nil, why
		}
	}
	_, isOrder := record.(*audit.Order)
	if err := w.Admit(ctx, p.Head, isOrder); err != nil {
		return nil, err
	}
	return record, nil
}

// provenRecall returns the recall in a proof for a revoked node, or nil. Such a node must still
// drop a model, and gets neither consistency proofs nor newer rosters. So an earlier root may have
// certified the keys in its roster.
func provenRecall(
	p audit.Proof, roster audit.Roster, roots seal.Lineage, now time.Time,
) *audit.Order {
	for _, root := range slices.Backward(roots.Roots()) {
		record, _ := p.Verify(roster, root, now) // the caller tells why a proof fails
		if o, ok := record.(*audit.Order); ok && o.Action == audit.OrderRecall {
			return o
		}
	}
	return nil
}
