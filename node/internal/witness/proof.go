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

// Verify checks a proof that a record is included in the audit log, and returns that record. A
// majority of the coordinators in the node's roster must have signed the proof's log head. The head
// must also be consistent with the heads that the node has seen before.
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
	if err := w.Admit(ctx, p.Head); err != nil {
		return nil, err
	}
	return record, nil
}

// provenRecall lets a revoked node verify that a recall order is in the audit log. It returns the
// order, or nil if the proof is invalid or is for another kind of record.
//
// A revoked node must still delete recalled models, but it no longer receives consistency proofs or
// new rosters. Its roster may therefore date from an earlier root certificate, so provenRecall
// tries all known root certificates.
func provenRecall(
	p audit.Proof, roster audit.Roster, roots seal.Lineage, now time.Time,
) *audit.Order {
	for _, root := range slices.Backward(roots.Roots()) {
		// The error can be ignored. If the proof fails with every root certificate, the caller
		// checks the proof again and reports the error.
		record, _ := p.Verify(roster, root, now)
		if o, ok := record.(*audit.Order); ok && o.Action == audit.OrderRecall {
			return o
		}
	}
	return nil
}
