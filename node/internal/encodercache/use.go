package encodercache

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"sync"

	"choir.example/internal/data/schemas"
	"choir.example/internal/data/textvalue"
	"choir.example/internal/platform/mapfile"
	"choir.example/internal/reasons"
	"choir.example/internal/textencoder"
	"choir.example/internal/textencoder/vectors"
	"choir.example/internal/usererr"
	"choir.example/node/internal/refusal"
)

// ErrMissing is returned if the node does not have an encoder's file. If a job or release needs the
// encoder, Run is downloading it.
var ErrMissing = usererr.WithKind(errors.New("the node does not have the encoder yet"),
	fs.ErrNotExist)

// mapping is an encoder whose file is memory-mapped. Its users field is a reference count, guarded
// by Cache.mu.
type mapping struct {
	file    *mapfile.File
	encoder *textencoder.Encoder
	users   int
	// These two semaphores limit how many texts are encoded concurrently. `predictions` applies to
	// prediction requests, and `others` applies to all other work.
	predictions, others chan struct{}
}

// Acquire returns the text encoder with the given digest. The encoder is valid until the caller
// calls `release`.
//
// If the encoder's file is missing, Acquire waits for it to be downloaded. If no job or release
// needs the file, Acquire returns ErrMissing instead of waiting. It also returns an error if the
// download fails or the node lacks memory.
//
// An encoder whose file turns out to be damaged returns empty vectors.
func (k *Cache) Acquire(
	ctx context.Context, digest string,
) (_ vectors.Encoder, release func(), _ error) {
	for {
		changed := k.Changed()
		e, release, err := k.use(digest, false)
		if !errors.Is(err, ErrMissing) || !k.IsWanted(digest) {
			return e, release, err
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return nil, nil, ctx.Err()
		}
	}
}

// Check returns nil if an encoder can be used now, and ErrMissing while it is being downloaded. It
// avoids loading an idle encoder back into memory just for the check.
func (k *Cache) Check(digest string) error {
	k.mu.Lock()
	e := k.entries[digest]
	known := e != nil && e.present && e.scratch > 0
	k.mu.Unlock()
	if known && k.isUnmodified(e) {
		return k.reserve(e)
	}
	_, release, err := k.use(digest, false)
	if err == nil {
		release()
	}
	return err
}

// EncodeRows replaces the texts in the rows of a prediction request with their vectors, and returns
// the number of truncated texts. It does not wait for downloads or for background encoding.
func (k *Cache) EncodeRows(s *schemas.Schema, rows []schemas.Row) (cut int, _ error) {
	set := vectors.Set{}
	for _, digest := range Digests(s) {
		e, release, err := k.use(digest, true)
		if err != nil {
			return 0, err
		}
		defer release()
		set[digest] = e
	}
	cut, err := set.EncodeRows(s, rows)
	for digest := range set {
		if err != nil && !k.Have(digest) {
			return 0, ErrMissing
		}
	}
	return cut, err
}

func (k *Cache) use(digest string, predicts bool) (_ vectors.Encoder, release func(), _ error) {
	k.mu.Lock()
	e := k.entries[digest]
	k.mu.Unlock()
	if e == nil {
		return nil, nil, ErrMissing
	}
	m, err := k.load(e)
	if err != nil {
		return nil, nil, err
	}
	h := &handle{cache: k, entry: e, mapping: m, lanes: m.others}
	if predicts {
		h.lanes = m.predictions
	}
	release = sync.OnceFunc(func() { k.release(e, m) })
	if err := k.reserve(e); err != nil {
		release()
		return nil, nil, err
	}
	return h, release, nil
}

// load returns the memory-mapped encoder for e, and increments its reference count. It maps the
// file first if necessary.
func (k *Cache) load(e *entry) (*mapping, error) {
	e.loading.Lock()
	defer e.loading.Unlock()
	k.mu.Lock()
	here, failure := e.present, e.failure
	k.mu.Unlock()
	if !here {
		if _, refused := errors.AsType[*refusal.Error](failure); refused {
			return nil, failure
		}
		return nil, ErrMissing
	}
	if !k.isUnmodified(e) {
		if err := k.verify(e); err != nil {
			return nil, err
		}
	}
	k.mu.Lock()
	if m := e.mapped; m != nil {
		defer k.mu.Unlock()
		m.users++
		return m, nil
	}
	k.mu.Unlock()
	m, err := k.open(e)
	if err != nil {
		return nil, err
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	e.mapped, e.scratch = m, m.encoder.MemoryBytes()
	return m, nil
}

// isUnmodified reports whether a file has the same identity, size and modification time as when it
// was verified.
func (k *Cache) isUnmodified(e *entry) bool {
	info, err := os.Stat(k.path(e))
	k.mu.Lock()
	defer k.mu.Unlock()
	return err == nil && isSame(info, e.verified)
}

func isSame(a, b fs.FileInfo) bool {
	return b != nil && os.SameFile(a, b) && a.Size() == b.Size() && a.ModTime().Equal(b.ModTime())
}

// open memory-maps a verified encoder file.
func (k *Cache) open(e *entry) (m *mapping, err error) {
	m = &mapping{users: 1, predictions: make(chan struct{}, k.lanes()),
		others: make(chan struct{}, k.lanes())}
	if m.file, err = mapfile.Open(k.path(e)); err != nil {
		return nil, refusal.Because(err, reasons.EncoderUnmappable)
	}
	if !mapfile.Guard(func() { m.encoder, err = textencoder.Open(m.file.Bytes) }) {
		_ = m.file.Close()
		return nil, k.discard(e, errUnreadable)
	}
	if err != nil {
		_ = m.file.Close()
		return nil, refusal.Because(fmt.Errorf("encoder %.12s: %w", e.digest, err),
			reasons.EncoderUnreadable)
	}
	return m, nil
}

func (k *Cache) lanes() int { return max(k.Lanes, 1) }

// reserve charges an encoder's working memory to the node's memory budget. The reservation lasts as
// long as a job or release needs the encoder, even while it is idle. The memory that is available
// for other work therefore does not fluctuate.
func (k *Cache) reserve(e *entry) error {
	k.mu.Lock()
	defer k.mu.Unlock()
	if e.reserved || k.Reserve == nil {
		return nil
	}
	err := k.Reserve(e.digest, 2*int64(k.lanes())*e.scratch)
	e.reserved = err == nil
	return err
}

func (k *Cache) release(e *entry, m *mapping) {
	k.mu.Lock()
	defer k.mu.Unlock()
	e.used = k.Now()
	if m.users--; m.users == 0 && e.mapped != m {
		_ = m.file.Close() // a failure to unmap cannot be handled
	}
}

// unmap releases the memory mapping of an encoder's file. If the encoder is in use, its last user
// releases the mapping instead. Cache.mu must be held.
func (e *entry) unmap() {
	if e.mapped != nil && e.mapped.users == 0 {
		_ = e.mapped.file.Close() // a failure to unmap cannot be handled
	}
	e.mapped = nil
}

// handle is one caller's reference to a mapped encoder.
type handle struct {
	cache   *Cache
	entry   *entry
	mapping *mapping
	lanes   chan struct{}
}

var errUnreadable = errors.New("the file cannot be read from disk")

func (h *handle) Round(text string) (vector textvalue.Rounded, cut bool) {
	h.lanes <- struct{}{}
	defer func() { <-h.lanes }()
	if mapfile.Guard(func() { vector, cut = h.mapping.encoder.Round(text) }) {
		return vector, cut
	}
	h.entry.loading.Lock()
	defer h.entry.loading.Unlock()
	h.cache.mu.Lock()
	current := h.entry.mapped == h.mapping
	h.cache.mu.Unlock()
	if current {
		_ = h.cache.discard(h.entry, errUnreadable)
	}
	return nil, false
}
