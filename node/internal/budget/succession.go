package budget

import (
	"bytes"
	"cmp"
	"crypto/ed25519"
	"errors"
	"fmt"
	"slices"
	"time"

	"choir.example/privacy/audit"
	"choir.example/privacy/dp"
)

// A Succession exports and updates a node's ledger for backups, restores and retirement. Its
// methods are safe for concurrent use.
type Succession struct {
	Node, Cluster string
	Key           ed25519.PrivateKey
	Policy        bool // the node owner's policy requires differential privacy
	Now           func() time.Time

	Read func() Snapshot
	// Change calls edit on the ledger and saves the result, unless edit fails. It must prevent jobs
	// from spending budget while the change is in progress.
	Change func(edit func(*Snapshot) error) error
	// Wake tells the Run method that there may be a new request to send to the coordinators. The
	// channel has capacity 1, or is nil if the node is not running.
	Wake chan struct{}
}

func (k *Succession) public() []byte { return k.Key.Public().(ed25519.PublicKey) }

// Export encodes the ledger for a backup. After Retire, it returns the signed final ledger.
func (k *Succession) Export() ([]byte, error) {
	b := k.Read()
	return statement{Node: k.Node, Key: k.public(), Day: dp.DayOf(k.Now()), Guarded: k.isProtected(b),
		Ledger: b}.encode(k.Cluster, k.Key)
}

// isProtected reports whether the node's policy requires differential privacy, or its rows have
// been used in a private job.
func (k *Succession) isProtected(b Snapshot) bool {
	return k.Policy || len(b.Jobs) > 0 || b.Alone.Most() != dp.Price{} ||
		b.Succession.HasProtectedRows()
}

// Retire permanently ends the node's participation in private jobs, and returns its final ledger.
// Calling it again with the same successor returns the final ledger again.
func (k *Succession) Retire(successor string) ([]byte, error) {
	err := k.Change(func(b *Snapshot) error {
		switch e := &b.Succession; {
		case successor == "" || successor == k.Node:
			return errors.New("the successor must have a name that differs from this node's")
		// A node that has lost its ledger must not retire. Its successor would treat the incomplete
		// ledger as a full record of the privacy budget spent on the rows.
		case e.loss() != nil:
			return e.loss()
		case e.Successor == "":
			e.Successor, e.RetiredMS = successor, k.Now().UnixMilli()
		case e.Successor != successor:
			return fmt.Errorf("the node has already transferred its ledger to %s and cannot transfer it "+
				"twice; to use the rows on a different machine, run choir node succeed --trust-log on "+
				"that machine", e.Successor)
		}
		return nil
	})
	if err != nil {
		return nil, fmt.Errorf("retire node %s: %w", k.Node, err)
	}
	return k.Export()
}

// CheckKeep is used when a node wants to leave its federation but keep its rows. It returns an
// error if the node has retired, because the privacy budget of the rows then belongs to its
// successor.
func (k *Succession) CheckKeep() error {
	if successor := k.Read().Succession.Successor; successor != "" {
		return fmt.Errorf("this node has transferred the privacy budget of its rows to %s; move the "+
			"rows to that node with choir data backup, and then run choir node leave without --keep-rows",
			successor)
	}
	return nil
}

// Keep is called when a node leaves its federation but keeps its rows. It passes the ledger on to
// the next node that enrols in this directory. This node cannot spend budget afterwards.
func (k *Succession) Keep() error {
	return k.Change(func(b *Snapshot) error {
		e := &b.Succession
		e.Holds = slices.Clone(e.Holds)
		// Discard the pending requests to unblock the privacy budget of restored rows. These
		// requests name this node as the successor. The next node that enrols in this directory
		// must send new requests under its own name.
		for i := range e.Holds {
			e.Holds[i].Claim, e.Holds[i].Refused = nil, ""
		}
		// Hold.Kept tells the next node that the ledger is complete. Do not set it if the ledger
		// already has a Hold for this node without that flag, because the ledger may then be
		// outdated or may have been lost.
		own := findHold(e.Holds, k.public())
		e.hold(Hold{Node: k.Node, Key: k.public(), Until: dp.DayOf(k.Now()), Quiet: !k.isProtected(*b),
			Kept: own < 0 || e.Holds[own].Kept})
		return nil
	})
}

// Inherit merges a backup's ledger into the node's ledger. If more privacy budget may have been
// spent since the backup was made, it also blocks further spending on the restored rows (see Hold).
// Call it before restoring the rows. `exported` is the backup's ledger, or nil if there is none.
func (k *Succession) Inherit(exported []byte) (err error) {
	var s statement
	if exported != nil {
		if s, err = decodeStatement(exported); err != nil {
			return fmt.Errorf("read the backup's privacy ledger: %w", err)
		}
	}
	return k.change(func(b *Snapshot) error {
		h := Hold{Node: s.Node, Key: s.Key, Until: max(s.Day, dp.DayOf(k.Now())),
			Quiet: !s.Guarded && !k.Policy}
		switch {
		case bytes.Equal(s.Key, k.public()):
			if b.covers(s.Ledger) {
				return nil
			}
			was, e := s.Ledger.Succession, &b.Succession
			e.Serial, e.Successor = max(e.Serial, was.Serial), cmp.Or(e.Successor, was.Successor)
			e.RetiredMS, e.Lifted = cmp.Or(e.RetiredMS, was.RetiredMS), slices.Concat(e.Lifted, was.Lifted)
		case s.final != nil:
			if err := s.checkFinal(k.Cluster, k.Node); err != nil {
				h.Refused = err.Error()
			} else {
				defer k.claim(b, s.Key, s.final)
			}
		}
		k.takeOver(b, s.Ledger)
		b.Succession.hold(h)
		return nil
	})
}

// takeOver merges another node's ledger into b, keeping the higher spending. If the other ledger
// blocks the privacy budget of some rows (see Hold), that budget is blocked in b too.
func (k *Succession) takeOver(b *Snapshot, theirs Snapshot) {
	b.mergeMax(theirs)
	for _, h := range theirs.Succession.Foreign {
		b.Succession.Foreign = append(withoutHold(b.Succession.Foreign, h.Key), h)
	}
	for _, h := range theirs.Succession.Holds {
		if !bytes.Equal(h.Key, k.public()) {
			b.Succession.hold(Hold{Node: h.Node, Key: h.Key, Until: h.Until, Quiet: h.Quiet && !k.Policy})
		}
	}
}

// claim queues r, a request for the coordinators to unblock the privacy budget of restored rows.
// `key` is the public key of the node that the rows came from. claim stores the request in the Hold
// with that key, and does nothing if there is none. The Run method sends the request later.
func (k *Succession) claim(b *Snapshot, key []byte, r *audit.Succeeded) {
	if i := findHold(b.Succession.Holds, key); i >= 0 {
		h := b.Succession.Holds[i]
		h.Claim, h.Refused = audit.Encode(r), ""
		b.Succession.put(h)
	}
}

// TakeFinal verifies and merges the final ledger of the node whose backup was restored.
func (k *Succession) TakeFinal(final []byte) error {
	s, err := decodeStatement(final)
	if err == nil {
		err = s.checkFinal(k.Cluster, k.Node)
	}
	if err == nil {
		err = k.change(func(b *Snapshot) error {
			key := s.Key
			if findHold(b.Succession.Holds, key) < 0 && findHold(b.Succession.Lifted, key) < 0 {
				key = nil
				// No restored backup is known to come from the node that signed this final ledger.
				// However, a backup of unknown origin may have come from that node. Reject the
				// ledger only if there is no such backup.
				if findHold(b.Succession.Holds, nil) < 0 {
					return fmt.Errorf("this node has not restored any backup that was made with the key of "+
						"node %.64q",
						s.Node)
				}
			}
			k.takeOver(b, s.Ledger)
			k.claim(b, key, s.final)
			return nil
		})
	}
	if err != nil {
		return fmt.Errorf("the final ledger was rejected: %w", err)
	}
	return nil
}

// TrustLog asks the coordinators to unblock the privacy budget of restored rows. It relies on the
// audit log to determine how much of that budget has been spent. `from` names the node that the
// rows came from. If it is empty, the request covers all restored rows. It must not be empty if a
// backup does not record which node made it.
func (k *Succession) TrustLog(from string) error {
	return k.change(func(b *Snapshot) error {
		holds := b.Succession.Holds
		named := slices.ContainsFunc(holds, func(h Hold) bool { return h.Node == from })
		unknown := findHold(holds, nil) >= 0
		switch {
		case from == "" && unknown:
			return errors.New("the backup does not record which node made it; name that node with --from")
		case from != "" && !named && !unknown && len(holds) > 0:
			return fmt.Errorf("this node has no rows from node %.64q that are waiting for their privacy "+
				"budget; omit --from", from)
		}
		for _, h := range holds {
			final := decodeClaim(h.Claim) != nil && decodeClaim(h.Claim).Basis == audit.BasisFinal
			if final && h.Refused == "" || from != "" && h.Node != from && (named || h.Key != nil) {
				continue
			}
			k.claim(b, h.Key, &audit.Succeeded{Succession: audit.Succession{Node: k.Node,
				From: cmp.Or(h.Node, from), Basis: audit.BasisLog}})
		}
		return nil
	})
}

// change calls k.Change to edit the ledger, and then wakes the Run method. Run sends the
// coordinators any request that the edit has queued.
func (k *Succession) change(edit func(*Snapshot) error) error {
	err := k.Change(edit)
	select {
	case k.Wake <- struct{}{}:
	default:
	}
	return err
}
