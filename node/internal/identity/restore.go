package identity

import (
	"crypto/ed25519"
	"fmt"
	"time"

	"choir.example/privacy/audit"
)

// LaterRestoreError means that the node rejected a restore of the federation from a backup. Each
// restore has a sequence number. The node has already accepted another coordinator's restore, whose
// number is at least as high as that of the rejected one.
type LaterRestoreError struct{ restored, Followed uint64 }

func (e *LaterRestoreError) Error() string {
	return fmt.Sprintf("this node rejected restore number %d of the federation, because it has "+
		"already accepted restore number %d from another coordinator; if the rejected restore is the "+
		"more recent one, repeat it with --number %d",
		e.restored, e.Followed, e.Followed+1)
}

// Restore processes a signed record which states that the federation was restored from a backup. It
// replaces the roster with one that lists only the restored coordinator. The record must be signed
// by the current root key and be newer than the roster. `by` is the public key of the coordinator
// that sent the record.
func (b *Roster) Restore(
	record []byte, by ed25519.PublicKey, id *Identity, now time.Time,
) error {
	r, err := audit.Decode(record)
	if err != nil {
		return err
	}
	restored, ok := r.(*audit.Restored)
	if !ok {
		return fmt.Errorf("expected a restore record, got %v", r.Kind())
	}
	if err := restored.Verify(id.Trusted()); err != nil {
		return ClockError(err, now)
	}
	next := restored.Roster()
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.current == nil {
		return nil
	}
	if next.Version <= b.current.Version {
		key, err := audit.Issued(restored.Coordinator.Chain, nil)
		if err == nil && by.Equal(ed25519.PublicKey(key.Key)) &&
			!b.current.Lists(restored.Coordinator.Name, key.Key) {
			err = &LaterRestoreError{restored.Number, audit.RestoreBefore(b.current.Version)}
		}
		return err
	}
	return b.save(next)
}
