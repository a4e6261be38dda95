package identity

import (
	"crypto/ed25519"
	"fmt"
	"time"

	"choir.example/privacy/audit"
)

// LaterRestoreError refuses a restore whose number this node already knows from another
// coordinator.
type LaterRestoreError struct{ restored, Followed uint64 }

func (e *LaterRestoreError) Error() string {
	return fmt.Sprintf("a coordinator restored the federation as restore %d, but this node "+
		"follows restore %d by another coordinator; if the former is newer, repeat it with "+
		"--number %d",
		e.restored, e.Followed, e.Followed+1)
}

// Restore trusts the coordinator of a restore instead of the present roster, if the present root
// signed the restore and it is newer than the roster. by is the key of the coordinator that
// showed the record.
func (b *Roster) Restore(
	record []byte, by ed25519.PublicKey, id *Identity, now time.Time,
) error {
	r, err := audit.Decode(record)
	if err != nil {
		return err
	}
	restored, ok := r.(*audit.Restored)
	if !ok {
		return fmt.Errorf("the answer is another record: %v", r.Kind())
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
