package audit

import (
	"crypto/ed25519"
	"fmt"
	"slices"

	"choir.example/privacy/seal"
)

// Kinds of records about the rows on a node's old machine.
const (
	kindRowsMoved Kind = iota + 90
	kindRowsDestroyed
)

const domainDestruction = "choir/destruction/v1"

// RowsMoved follows a succession that leaves a copy of the rows on the old node's machine. Logs
// have it from protocol version 6 on, because older nodes could not sign a RowsDestroyed.
type RowsMoved struct{ Node, Successor string }

// Kind returns kindRowsMoved.
func (*RowsMoved) Kind() Kind { return kindRowsMoved }

func (r *RowsMoved) visit(v visitor) {
	v.str(&r.Node)
	v.str(&r.Successor)
}

func (h *history) moveRows(r *RowsMoved) error {
	if !slices.Contains(h.ledger.successors(r.Node), r.Successor) {
		return fmt.Errorf("node %.64q has not taken over from %.64q", r.Successor, r.Node)
	}
	h.moves, h.orders = h.moves.After(r, h.orders)
	return nil
}

// successors returns the nodes that have replaced a node. If there are any, that node is revoked.
func (l Ledger) successors(node string) (all []string) {
	for _, s := range l.Successions {
		if s.From == node && s.Basis != BasisUnspent {
			all = append(all, s.Node)
		}
	}
	return all
}

// RowsDestroyed is a moved node's signed statement that it has destroyed its rows and models. It
// does not cover move files or backups.
type RowsDestroyed struct {
	Cluster, Node string
	TrainerData   bool  // the node had GapTrainer, so its erasures remain partial
	TimeMS        int64 // according to the node's clock
	Signature     []byte
}

// Kind returns kindRowsDestroyed.
func (*RowsDestroyed) Kind() Kind { return kindRowsDestroyed }

func (r *RowsDestroyed) visit(v visitor) {
	r.statement(v)
	v.bytes(&r.Signature)
}

func (r *RowsDestroyed) statement(v visitor) {
	v.str(&r.Cluster)
	v.str(&r.Node)
	v.bool(&r.TrainerData)
	v.int(&r.TimeMS)
}

func (r *RowsDestroyed) message() []byte { return encodeFields(r.statement) }

// Sign signs the statement with the node's key.
func (r *RowsDestroyed) Sign(key ed25519.PrivateKey) {
	r.Signature = seal.Sign(key, domainDestruction, r.message())
}

// Check verifies that the node has a successor, and signed the statement with the given key.
func (r *RowsDestroyed) Check(cluster string, key []byte, l Ledger) error {
	if r.Cluster != cluster || !seal.Verify(key, domainDestruction, r.message(), r.Signature) {
		return fmt.Errorf("node %.64q has not signed the destruction of its rows", r.Node)
	}
	if len(l.successors(r.Node)) == 0 {
		return fmt.Errorf("no node has taken over from %s", r.Node)
	}
	return nil
}

func (h *history) destroyRows(r *RowsDestroyed) error {
	if err := r.Check(h.genesis.Cluster, h.members().NodeKey(r.Node), h.ledger); err != nil {
		return err
	}
	if h.moves.IsFinished(r.Node) {
		return fmt.Errorf("node %s has destroyed its rows twice", r.Node)
	}
	h.moves, h.orders = h.moves.After(r, h.orders)
	return nil
}
