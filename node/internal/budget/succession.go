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

// A Succession changes one node's ledger for backups, restores and retirement. Its methods may be
// called concurrently.
type Succession struct {
	Node, Cluster string
	Key           ed25519.PrivateKey
	Policy        bool // the owner's policy demands privacy
	Now           func() time.Time

	Read func() Snapshot
	// Change saves what edit makes of the ledger, unless it fails. No charge comes in between.
	Change func(edit func(*Snapshot) error) error
	Wake   chan struct{} // of capacity 1: there is a new claim; nil if the node does not run
}

func (k *Succession) public() []byte { return k.Key.Public().(ed25519.PublicKey) }

// Export returns the ledger for a backup. After Retire it is the final ledger.
func (k *Succession) Export() ([]byte, error) {
	b := k.Read()
	return statement{Node: k.Node, Key: k.public(), Day: dp.DayOf(k.Now()), Guarded: k.isProtected(b),
		Ledger: b}.encode(k.Cluster, k.Key)
}

// isProtected reports whether the node has a policy, or rows that were in a private job.
func (k *Succession) isProtected(b Snapshot) bool {
	return k.Policy || len(b.Jobs) > 0 || b.Alone.Most() != dp.Price{} ||
		b.Succession.HasProtectedRows()
}

// Retire ends the node's part in private jobs for ever, and returns its final ledger. A second
// call returns that again.
func (k *Succession) Retire(successor string) ([]byte, error) {
	err := k.Change(func(b *Snapshot) error {
		switch e := &b.Succession; {
		case successor == "" || successor == k.Node:
			return errors.New("its successor needs a name of its own")
		case e.loss() != nil: // its successor would take an empty ledger for the final one
			return e.loss()
		case e.Successor == "":
			e.Successor, e.RetiredMS = successor, k.Now().UnixMilli()
		case e.Successor != successor:
			return fmt.Errorf("it has passed its ledger to %s, and cannot pass it on twice; another "+
				"machine needs choir node succeed --trust-log", e.Successor)
		}
		return nil
	})
	if err != nil {
		return nil, fmt.Errorf("retire node %s: %w", k.Node, err)
	}
	return k.Export()
}

// CheckKeep says why the rows cannot stay for a later node, or returns nil.
func (k *Succession) CheckKeep() error {
	if successor := k.Read().Succession.Successor; successor != "" {
		return fmt.Errorf("this node has passed the privacy budget of its rows to %s; move the rows "+
			"there by choir data backup, and then leave without --keep-rows", successor)
	}
	return nil
}

// Keep leaves the ledger to the next node in this directory, which will succeed this one. This node
// pays for nothing afterwards.
func (k *Succession) Keep() error {
	return k.Change(func(b *Snapshot) error {
		e := &b.Succession
		e.Holds = slices.Clone(e.Holds)
		for i := range e.Holds { // a claim names its heir, so the next node makes its own
			e.Holds[i].Claim, e.Holds[i].Refused = nil, ""
		}
		own := findHold(e.Holds, k.public()) // if there is one, the ledger may be an older copy
		e.hold(Hold{Node: k.Node, Key: k.public(), Until: dp.DayOf(k.Now()), Quiet: !k.isProtected(*b),
			Kept: own < 0 || e.Holds[own].Kept})
		return nil
	})
}

// Inherit takes the ledger of a backup, nil if it has none, before its rows are restored.
func (k *Succession) Inherit(exported []byte) (err error) {
	var s statement
	if exported != nil {
		if s, err = decodeStatement(exported); err != nil {
			return fmt.Errorf("the backup's privacy ledger: %w", err)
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

// takeOver raises the ledger to another node's, and takes over its open holds.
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

// claim notes what to ask of the coordinators about the hold of a key, if there is one.
func (k *Succession) claim(b *Snapshot, key []byte, r *audit.Succeeded) {
	if i := findHold(b.Succession.Holds, key); i >= 0 {
		h := b.Succession.Holds[i]
		h.Claim, h.Refused = audit.Encode(r), ""
		b.Succession.put(h)
	}
}

// TakeFinal takes the final ledger of the node whose backup was restored.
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
				if findHold(b.Succession.Holds, nil) < 0 { // of a backup that names no node
					return fmt.Errorf("no backup by its key, of a node %.64q, was restored here", s.Node)
				}
			}
			k.takeOver(b, s.Ledger)
			k.claim(b, key, s.final)
			return nil
		})
	}
	if err != nil {
		return fmt.Errorf("the final ledger is refused: %w", err)
	}
	return nil
}

// TrustLog lets the audit log say what the restored rows have spent. from names the node of a
// backup that does not say; otherwise it may be empty, for all holds.
func (k *Succession) TrustLog(from string) error {
	return k.change(func(b *Snapshot) error {
		holds := b.Succession.Holds
		named := slices.ContainsFunc(holds, func(h Hold) bool { return h.Node == from })
		unknown := findHold(holds, nil) >= 0
		switch {
		case from == "" && unknown:
			return errors.New("the backup does not say which node made it; name that node with --from")
		case from != "" && !named && !unknown && len(holds) > 0:
			return fmt.Errorf("no rows of node %.64q count as spent here; leave out --from", from)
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

// change is Change for edits that may leave a claim.
func (k *Succession) change(edit func(*Snapshot) error) error {
	err := k.Change(edit)
	select {
	case k.Wake <- struct{}{}:
	default:
	}
	return err
}
