package node

import (
	"context"
	"errors"
	"slices"
	"time"

	"choir.example/node/internal/heads"
	"choir.example/node/internal/identity"
	"choir.example/privacy/audit"
	"choir.example/privacy/seal"
)

// openWitness reads the heads of the audit log that the node has seen.
func (n *Node) openWitness() error {
	n.witness = &heads.Witness{Log: n.deps.Log, Now: n.deps.Now, Roots: n.id.Roots.Lineage,
		Roster: n.id.Roster.Latest, Ask: n.client.ProveHead}
	return n.witness.Open(n.cfg.Dir)
}

// ReadHeads returns the heads of the audit log that the node in a directory has seen. The node may
// run. The error wraps os.ErrNotExist if it has seen none.
func ReadHeads(dir string) (audit.KeptHeads, error) { return heads.Read(dir) }

// witnessed returns the record of a proof, if a majority of the node's roster signed its head and
// that head belongs to the history that the node knows.
func (n *Node) witnessed(ctx context.Context, proof []byte) (audit.Record, error) {
	p, err := audit.DecodeProof(proof)
	if err != nil {
		return nil, err
	}
	roster, ok := n.id.Roster.Latest()
	if !ok {
		return nil, errors.New("there is no roster yet to verify it")
	}
	now := n.deps.Now()
	if n.client.IsRevoked() {
		if o := provenRecall(p, roster, n.id.Roots.Lineage(), now); o != nil {
			return o, nil
		}
	}
	record, err := p.Verify(roster, n.id.Trusted(), now)
	if err != nil {
		return nil, identity.ClockError(err, now)
	}
	_, isOrder := record.(*audit.Order)
	if err := n.witness.Admit(ctx, p.Head, isOrder); err != nil {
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
