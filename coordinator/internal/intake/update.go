package intake

import (
	"bytes"
	"errors"
	"io"
	"sync"

	"choir.example/coordinator/state"
	"choir.example/fedavg"
	"choir.example/internal/platform/memory"
	"choir.example/privacy/seal"
)

// Update is an update that passed every check on receipt. It holds no vectors: ReadPayload reads
// them again.
type Update struct {
	Node     string
	Weight   int64
	Digest   state.Digest
	Plain    []byte // the payload, if it is small; otherwise the envelope is decrypted again
	SealedTo func(recipients []string) bool
	Dropped  chan struct{} // closed by the holder if it gives up; the node sends again

	// These are zero in an update that did not come through Receive.
	envelope *spooledEnvelope // as received
	size     int64            // of the payload
	keys     func() []*seal.EpochKey
	budget   *plaintextBudget // from which Plain is taken
	queue    Slots            // in which it has a slot
}

// HasContent reports whether the update has a payload or an envelope, and not only a digest.
func (u *Update) HasContent() bool { return u.Plain != nil || u.envelope != nil }

// PayloadSize returns the number of bytes that ReadPayload gives.
func (u *Update) PayloadSize() int64 { return max(u.size, int64(len(u.Plain))) }

// EnvelopeSize returns the number of bytes that WriteEnvelope writes.
func (u *Update) EnvelopeSize() int64 { return u.envelope.size() }

// WriteEnvelope writes the envelope as it was received.
func (u *Update) WriteEnvelope(w io.Writer) error { return u.envelope.copyTo(w) }

// maxPlaintextBytes bounds the payloads, of all jobs, that stay in memory until their batch is
// committed. One may take an eighth of it.
const maxPlaintextBytes = 64 << 20

// plaintextBudget counts the bytes of these payloads.
type plaintextBudget struct {
	mu          sync.Mutex
	used, limit int64
}

// acquire reports whether a payload may be kept, and then counts it.
func (b *plaintextBudget) acquire(size int64) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	if size > b.limit/8 || b.used+size > b.limit {
		return false
	}
	b.used += size
	return true
}

func (b *plaintextBudget) release(size int) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.used -= int64(size)
}

// cachingReader returns a reader that also keeps the payload in Plain, if the budget allows.
func (u *Update) cachingReader(read PayloadReader) PayloadReader {
	return func(r io.Reader, size int64) (*fedavg.Payload, error) {
		u.size = size
		if !u.budget.acquire(size) {
			return read(r, size)
		}
		u.Plain = memory.Buffer(int(size))[:size]
		if _, err := io.ReadFull(r, u.Plain); err != nil {
			return nil, err
		}
		return read(bytes.NewBuffer(u.Plain), size)
	}
}

// DropPlaintext frees the payload in memory, if the update came through Receive.
func (u *Update) DropPlaintext() {
	if u.budget != nil {
		u.budget.release(len(u.Plain))
		memory.Reuse(u.Plain)
		u.Plain = nil
	}
}

// Release frees the update's memory, its hold on the envelope and its slot. Call it once.
func (u *Update) Release() {
	if u.envelope != nil {
		u.DropPlaintext()
		u.envelope.release()
		<-u.queue
	}
}

// ReadPayload lets f read the update's payload again. An error may come after f has read all of it,
// as only then the digest shows that the disk has given back the same bytes.
func (u *Update) ReadPayload(f func(r io.Reader, size int64) error) error {
	if u.Plain != nil {
		return f(bytes.NewBuffer(u.Plain), int64(len(u.Plain)))
	}
	return u.envelope.read(func(envelope io.Reader) error {
		in, err := seal.OpenUpdate(envelope, u.envelope.size(), u.keys()...)
		if err != nil {
			return &SpoolError{err}
		}
		failure := f(in, in.Size)
		signed, err := in.Finish()
		if err == nil && signed.Digest != u.Digest {
			err = errors.New("it is not the update that was verified")
		}
		if err != nil {
			return &SpoolError{err}
		}
		return failure
	})
}
