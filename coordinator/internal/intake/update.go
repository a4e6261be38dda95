package intake

import (
	"bytes"
	"io"
	"sync"

	"choir.example/fedavg"
	"choir.example/internal/platform/memory"
	"choir.example/internal/state"
	"choir.example/privacy/seal"
)

// Update is a received update that has passed all checks. It does not hold the decoded vectors; use
// ReadPayload to read them.
type Update struct {
	Node   string
	Weight int64
	Digest state.Digest
	// Plain is the decrypted payload, if it is cached in memory. If it is nil, each read decrypts
	// the envelope from disk again.
	Plain    []byte
	SealedTo func(recipients []string) bool
	// Dropped is closed if the coordinator discards the update without committing it. The node must
	// then resend the update.
	Dropped chan struct{}

	// The remaining fields are set only in an update returned by Receive.
	envelope *spooledEnvelope // the encrypted update as received
	size     int64            // payload size in bytes
	keys     func() []*seal.EpochKey
	// budget limits the total memory of all cached payloads, including Plain.
	budget *plaintextBudget
	// queue is the semaphore in which Receive acquired a slot for this update. Update.Release frees
	// the slot.
	queue Slots
}

// HasContent reports whether the update's payload can be read. It is false for a placeholder that
// holds only the digest of an update.
func (u *Update) HasContent() bool { return u.Plain != nil || u.envelope != nil }

// PayloadSize returns the size in bytes of the payload that ReadPayload reads.
func (u *Update) PayloadSize() int64 { return max(u.size, int64(len(u.Plain))) }

// EnvelopeSize returns the number of bytes that WriteEnvelope writes.
func (u *Update) EnvelopeSize() int64 { return u.envelope.size() }

// WriteEnvelope writes the envelope as it was received.
func (u *Update) WriteEnvelope(w io.Writer) error { return u.envelope.copyTo(w) }

// Decrypted payloads are cached in memory until they are committed. maxPlaintextBytes limits the
// total size of this cache, over all jobs. A single payload may use at most an eighth of the limit.
const maxPlaintextBytes = 64 << 20

// plaintextBudget tracks the total size of the payloads cached in memory.
type plaintextBudget struct {
	mu          sync.Mutex
	used, limit int64
}

// acquire reserves size bytes for caching a payload and reports whether it succeeded.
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

// cachingReader wraps read so that the decrypted payload is also saved in u.Plain. The payload is
// not saved if that would exceed the memory limit for cached payloads.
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

// DropPlaintext frees the cached payload. It does nothing unless the update was returned by
// Receive.
func (u *Update) DropPlaintext() {
	if u.budget != nil {
		u.budget.release(len(u.Plain))
		memory.Reuse(u.Plain)
		u.Plain = nil
	}
}

// Release frees the update's cached payload, its reference to the envelope's file, and its slot in
// the queue that was passed to Receive. Call it exactly once.
func (u *Update) Release() {
	if u.envelope != nil {
		u.DropPlaintext()
		u.envelope.release()
		<-u.queue
	}
}

// ReadPayload calls f with a reader for the update's payload. It may return an error even after f
// has read everything, because disk corruption may be detected only at the end.
func (u *Update) ReadPayload(f func(r io.Reader, size int64) error) error {
	if u.Plain != nil {
		return f(bytes.NewBuffer(u.Plain), int64(len(u.Plain)))
	}
	return u.envelope.read(func(envelope io.Reader) error {
		plain, err := seal.OpenPieces(envelope, u.envelope.size(), u.keys()...)
		if err != nil {
			return &SpoolError{err}
		}
		// Skip the recipients and signatures, which have been verified.
		_, failure := io.CopyN(io.Discard, plain, plain.Size-u.size)
		if failure == nil {
			failure = f(plain, u.size)
		}
		if err := plain.Close(); err != nil {
			return &SpoolError{err}
		}
		return failure
	})
}
