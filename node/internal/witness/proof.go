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

// Verify verifies an inclusion proof and returns its audit record. A majority of the node's roster
// must have signed the proof's log head, and that head must be consistent with the history that the
// node has seen.
func (w *Witness) Verify(ctx context.Context, proof []byte) (audit.Record, error) {
	p, err := audit.DecodeProof(proof)
	if err != nil {
		return nil, err
	}
	roster, ok := w.Roster()
	if !ok {
		return nil, errors.New("the node has no roster yet with which to verify the proof")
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

// provenRecall verifies a proof that a revoked node received, and returns the recall order in it.
// It returns nil if the proof is invalid or is for another kind of record.
//
// A revoked node must still delete recalled models, but receives neither consistency proofs nor new
// rosters. The keys in its roster may therefore be certified by an earlier root certificate, so all
// known roots are tried.
func provenRecall(
	p audit.Proof, roster audit.Roster, roots seal.Lineage, now time.Time,
) *audit.Order {
	for _, root := range slices.Backward(roots.Roots()) {
		record, _ := p.Verify(roster, root, now) // the caller reports why a proof is invalid
		if o, ok := record.(*audit.Order); ok && o.Action == audit.OrderRecall {
			return o
		}
	}
	return nil
}
