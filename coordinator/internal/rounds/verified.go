package rounds

import (
	"bytes"
	"errors"
	"io"
	"sync"

	"choir.example/coordinator/state"
	"choir.example/fedavg"
	"choir.example/privacy/seal"
)

// VerifiedUpdate is an update that passed every check on receipt. It holds no vectors: they are
// read again when its batch is added up.
type VerifiedUpdate struct {
	Node     string
	Weight   int64
	Digest   state.Digest
	Plain    []byte // the payload, if it is small; otherwise the envelope is decrypted again
	SealedTo func(recipients []string) bool
	Dropped  chan struct{} // closed if the batch was not committed here; the node then sends again

	// These are zero in an update that did not come through Ingest.
	envelope *spooled     // as received, kept until the batch is on a quorum
	size     int64        // of the payload
	budget   *plainBudget // from which Plain is taken
	room     places       // the collector's, in which it has a place
}

// plainBytes bounds the payloads, of all jobs, that stay in memory until their batch is committed.
// One may take an eighth of it.
const plainBytes = 64 << 20

// plainBudget counts the bytes of these payloads.
type plainBudget struct {
	mu          sync.Mutex
	used, limit int64
}

// take reports whether a payload may be kept, and then counts it.
func (b *plainBudget) take(size int64) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	if size > b.limit/8 || b.used+size > b.limit {
		return false
	}
	b.used += size
	return true
}

func (b *plainBudget) giveBack(size int) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.used -= int64(size)
}

// keeping returns a reader that also keeps the payload in Plain, if the budget allows.
func (u *VerifiedUpdate) keeping(read payloadReader) payloadReader {
	return func(r io.Reader, size int64) (*fedavg.Payload, error) {
		u.size = size
		if !u.budget.take(size) {
			return read(r, size)
		}
		u.Plain = make([]byte, size)
		if _, err := io.ReadFull(r, u.Plain); err != nil {
			return nil, err
		}
		return read(bytes.NewBuffer(u.Plain), size)
	}
}

func (u *VerifiedUpdate) forgetPlain() {
	u.budget.giveBack(len(u.Plain))
	u.Plain = nil
}

// leave frees all that the update holds.
func (u *VerifiedUpdate) leave() {
	if u.envelope != nil {
		u.forgetPlain()
		u.envelope.release()
		<-u.room
	}
}

// readPayload lets f read the update's payload again. An error may come after f has read all of it,
// as only then the digest shows that the disk has given back the same bytes.
func (rs *Rounds) readPayload(u *VerifiedUpdate, f func(r io.Reader, size int64) error) error {
	if u.Plain != nil {
		return f(bytes.NewBuffer(u.Plain), int64(len(u.Plain)))
	}
	return u.envelope.read(func(envelope io.Reader) error {
		in, err := seal.OpenUpdate(envelope, u.envelope.size(), rs.epochs.All()...)
		if err != nil {
			return &spoolError{err}
		}
		failure := f(in, in.Size)
		signed, err := in.Finish()
		if err == nil && signed.Digest != u.Digest {
			err = errors.New("it is not the update that was verified")
		}
		if err != nil {
			return &spoolError{err}
		}
		return failure
	})
}
