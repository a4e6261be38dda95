package intake

import (
	"cmp"
	"crypto/rand"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"choir.example/coordinator/internal/attempt"
	"choir.example/coordinator/internal/disk"
	"choir.example/internal/platform/memory"
	"choir.example/internal/platform/osfile"
	"choir.example/internal/protocol/device"
	"choir.example/internal/rpc"
	choirv1 "choir.example/proto/choir/v1"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

const (
	// spoolQuota is the maximum total size in bytes of the uploads on disk. It is four times the
	// maximum size of one envelope.
	spoolQuota = 4 << 30
	// partialUploadTTL is how long an interrupted upload is kept on disk so that the node can
	// resume it. It does not apply to devices, which may return only once a night.
	partialUploadTTL = 15 * time.Minute
	// slowAfter is the time after which an unfinished upload is considered slow. Slow uploads may
	// be evicted when the disk quota for uploads is used up.
	slowAfter = 10 * time.Second
	// quotaRetry is how long a node must wait before retrying when the disk quota for uploads is
	// used up.
	quotaRetry = 5 * time.Second
)

// spool stores uploaded envelopes in temporary files until their updates are committed. An upload
// therefore needs no memory while it arrives, and can resume after a broken connection. The files
// are deleted at startup. This is safe because the nodes have no receipt for these updates yet and
// will resend them.
//
// The first uploads stay in memory instead, up to a limit that does not depend on their number.
//
// The total size of the files is limited by a quota, in which each upload reserves its full size
// when it starts. Slow uploads are guaranteed only half of the quota, so that they cannot block
// fast uploads. The interrupted uploads of devices are guaranteed nothing: they stay until their
// attempt ends or any other upload needs their space.
type spool struct {
	*disk.Gate
	dir   string
	quota int64 // maximum total size of the uploads, in bytes

	mu       sync.Mutex // guards the fields below and those of each partialUpload
	partials map[sender][]*partialUpload
	used     int64 // bytes of the quota in use
	// inMemory is the part of `used` that has no files. It never exceeds memoryLimit.
	inMemory, memoryLimit int64
	// evicted records the nodes whose upload was deleted for being slow. Their next upload in the
	// same attempt is treated as slow from the start.
	evicted map[sender]bool
}

// sender identifies the source of an upload: a node, and the attempt for which it uploads an
// update.
type sender struct {
	id   attempt.ID
	node string
}

// partialUpload is an envelope that has been partly or completely received.
type partialUpload struct {
	sender
	digest         string // UploadHeader.envelope; empty if the upload cannot resume
	path           string
	memory         []byte // holds the envelope instead of the file; may be nil
	size, received int64
	slowFrom       time.Time
	// `writer` appends the incoming chunks to the upload's file. It is nil while the node has no
	// open stream for this upload.
	writer *spoolWriter
	// `expiry` is the timer that deletes an interrupted upload unless the node resumes it in time.
	// It is nil while a stream is open.
	expiry *time.Timer
	// parked is the time at which a device's upload was interrupted. It is zero while a stream is
	// open, and for other nodes.
	parked time.Time
	// holders is the number of spooledEnvelope values that refer to this upload's file. The file
	// must not be changed or deleted while any exist.
	holders int
	// removed is true once the upload has been discarded. Its file is deleted as soon as no
	// spooledEnvelope refers to it.
	removed bool

	// `writing` is locked during each write to the file. When a node resumes the upload on a new
	// stream, the lock ensures that the old stream cannot write after the new one has started.
	// Acquire it before spool.mu.
	writing sync.Mutex
}

// spoolWriter writes the chunks of one stream to a partialUpload.
type spoolWriter struct {
	spool  *spool
	part   *partialUpload
	file   *os.File // nil if the upload is in memory
	memory []byte
	offset int64       // file offset of the next chunk
	stop   func(error) // cancels the stream
	// lost is set if this stream may no longer write, for example because a newer stream has taken
	// over the upload. It holds the reason, and is guarded by spool.mu.
	lost error
}

func openSpool(dir string, g *disk.Gate, quota int64) (*spool, error) {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, fmt.Errorf("create spool directory: %w", err)
	}
	entries, err := os.ReadDir(dir)
	if err != nil {
		return nil, fmt.Errorf("read spool directory: %w", err)
	}
	for _, e := range entries {
		if err := os.Remove(filepath.Join(dir, e.Name())); err != nil {
			return nil, fmt.Errorf("clean up spool directory: %w", err)
		}
	}
	return &spool{Gate: g, dir: dir, quota: quota, partials: map[sender][]*partialUpload{},
		evicted: map[sender]bool{}}, nil
}

var (
	errQuotaFull = rpc.RetryAfterError(quotaRetry,
		"upload: the coordinator's quota for partial uploads is used up")
	errTakenOver = status.Error(codes.Aborted, "upload: another stream has taken over this upload")
)

// begin starts an upload, or resumes one if the header requests it. The stop callback must cancel
// the upload's stream; it is called if the upload is evicted or a newer stream takes it over. The
// caller must call the end method of the returned writer. A new upload stays in memory if all such
// uploads then take at most `room` bytes.
func (s *spool) begin(
	from sender, h *choirv1.UploadHeader, room int64, stop func(error),
) (*spoolWriter, error) {
	if err := s.Check(); err != nil {
		return nil, err
	}
	s.mu.Lock()
	p, err := s.partialFor(from, string(h.Envelope), int64(h.Size), room, h.Resume)
	if err != nil {
		s.mu.Unlock()
		return nil, err
	}
	if !h.Resume {
		p.received = 0
	}
	w := &spoolWriter{spool: s, part: p, memory: p.memory, offset: p.received, stop: stop}
	// Cancel any earlier stream for this upload. If the node reconnected after a network failure,
	// its old stream may still appear to be open.
	p.detach(errTakenOver)
	p.writer = w
	if p.memory == nil {
		w.file, err = osfile.OpenFile(p.path, os.O_RDWR|os.O_CREATE)
	}
	s.mu.Unlock()
	if err != nil {
		w.end(false)
		return nil, fmt.Errorf("write update to spool: %w", err)
	}
	return w, nil
}

// partialFor returns the sender's existing upload of the envelope with the given digest and size.
// If there is none to reuse, it deletes the sender's other uploads that have no open stream, and
// creates a new upload. s.mu must be held.
func (s *spool) partialFor(
	from sender, digest string, size, room int64, resume bool,
) (*partialUpload, error) {
	for _, p := range slices.Clone(s.partials[from]) {
		if digest != "" && p.digest == digest && p.size == size && (resume || p.holders == 0) {
			return p, nil
		}
		if p.writer == nil {
			s.remove(p, nil)
		}
	}
	p := &partialUpload{sender: from, digest: digest, size: size, path: filepath.Join(s.dir,
		rand.Text())}
	if !s.evicted[from] {
		p.slowFrom = time.Now().Add(slowAfter)
	}
	if !s.reserveQuota(size, s.evicted[from]) {
		return nil, errQuotaFull
	}
	s.partials[from], s.used = append(s.partials[from], p), s.used+size
	if s.inMemory+size <= min(room, s.memoryLimit) {
		p.memory = memory.Make[byte](int(size))
		s.inMemory += size
	}
	return p, nil
}

// reserveQuota reports whether a new upload fits in the disk quota. If isSlow is false and space is
// short, it evicts slow uploads, starting with those that have received the fewest bytes. It stops
// evicting once the slow uploads use at most half of the quota. s.mu must be held.
func (s *spool) reserveQuota(size int64, isSlow bool) bool {
	s.evictParked(size)
	if !isSlow && s.used+size <= s.quota {
		return true
	}
	slow, taken := s.slow()
	if isSlow {
		return s.used+size <= s.quota && taken+size <= s.quota/2
	}
	for _, p := range slow {
		if s.used+size <= s.quota || taken <= s.quota/2 {
			break
		}
		taken -= p.size
		s.evicted[p.sender] = true
		s.remove(p, errQuotaFull)
	}
	return s.used+size <= s.quota
}

// evictParked deletes the interrupted uploads of devices, longest idle first, until a new upload of
// the given size fits in the quota. s.mu must be held.
func (s *spool) evictParked(size int64) {
	if s.used+size <= s.quota {
		return
	}
	var parked []*partialUpload
	for _, all := range s.partials {
		for _, p := range all {
			if !p.parked.IsZero() && p.holders == 0 {
				parked = append(parked, p)
			}
		}
	}
	slices.SortFunc(parked, func(a, b *partialUpload) int { return a.parked.Compare(b.parked) })
	for _, p := range parked {
		if s.used+size <= s.quota {
			return
		}
		s.remove(p, nil)
	}
}

// slow returns the slow uploads, sorted by bytes received, and their total size. It omits the
// interrupted uploads of devices. s.mu must be held.
func (s *spool) slow() (slow []*partialUpload, size int64) {
	now := time.Now()
	for _, all := range s.partials {
		for _, p := range all {
			if p.received < p.size && now.After(p.slowFrom) && p.parked.IsZero() {
				slow, size = append(slow, p), size+p.size
			}
		}
	}
	slices.SortFunc(slow, func(a, b *partialUpload) int { return cmp.Compare(a.received, b.received) })
	return slow, size
}

// detach cancels the stream that is writing to the upload, if there is one. It also stops the timer
// that would delete an interrupted upload.
func (p *partialUpload) detach(why error) {
	if p.writer != nil {
		p.writer.lost = why
		p.writer.stop(why)
	}
	if p.expiry != nil {
		p.expiry.Stop()
	}
	p.writer, p.expiry, p.parked = nil, nil, time.Time{}
}

// remove removes a partial upload from the spool. s.mu must be held.
func (s *spool) remove(p *partialUpload, why error) {
	p.detach(why)
	rest := slices.DeleteFunc(s.partials[p.sender], func(o *partialUpload) bool { return o == p })
	s.partials[p.sender] = rest
	if len(rest) == 0 {
		delete(s.partials, p.sender)
	}
	p.removed = true
	s.free(p)
}

// free deletes the file of a discarded upload and returns its space to the quota. It does nothing
// if the upload has not been discarded, or if a spooledEnvelope still refers to the file. s.mu must
// be held.
func (s *spool) free(p *partialUpload) {
	if !p.removed || p.holders > 0 {
		return
	}
	s.used -= p.size
	if p.memory != nil {
		p.memory = nil
		s.inMemory -= p.size
	} else if s.Check() == nil {
		// A failure is ignored, because the next startup deletes all leftover upload files.
		_ = os.Remove(p.path)
	}
}

// drop deletes a sender's uploads. An upload with an active stream is deleted when the stream ends.
func (s *spool) drop(from sender) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.dropLocked(from)
}

func (s *spool) dropLocked(from sender) {
	for _, p := range slices.Clone(s.partials[from]) {
		p.digest = ""
		if p.writer == nil {
			s.remove(p, nil)
		}
	}
}

// dropAttempt is like drop but applies to all senders in an attempt.
func (s *spool) dropAttempt(key attempt.ID) {
	s.mu.Lock()
	defer s.mu.Unlock()
	maps.DeleteFunc(s.evicted, func(from sender, _ bool) bool { return from.id == key })
	for from := range s.partials {
		if from.id == key {
			s.dropLocked(from)
		}
	}
}

// write appends a chunk.
func (w *spoolWriter) write(chunk []byte) error {
	if err := w.spool.Check(); err != nil {
		return err
	}
	w.part.writing.Lock()
	defer w.part.writing.Unlock()
	w.spool.mu.Lock()
	lost := w.lost
	w.spool.mu.Unlock()
	if lost != nil {
		return lost
	}
	if w.memory != nil {
		copy(w.memory[w.offset:], chunk)
	} else if _, err := w.file.WriteAt(chunk, w.offset); err != nil {
		return fmt.Errorf("write update to spool: %w", err)
	}
	w.offset += int64(len(chunk))
	w.spool.mu.Lock()
	defer w.spool.mu.Unlock()
	if w.part.writer == w {
		w.part.received = w.offset
	}
	return nil
}

// end is called when an upload stream ends, and normally deletes the upload. If keep is true and
// the upload is resumable, the upload instead stays on disk; see partialUploadTTL.
func (w *spoolWriter) end(keep bool) {
	// The error from Close is ignored. Uploads need not be durable, because nodes resend
	// uncommitted updates.
	if w.file != nil {
		_ = w.file.Close()
	}
	s, p := w.spool, w.part
	s.mu.Lock()
	defer s.mu.Unlock()
	if p.writer != w {
		return
	}
	p.writer = nil
	if !keep || p.digest == "" {
		s.remove(p, nil)
		return
	}
	if device.IsName(p.node) {
		p.parked = time.Now()
		return
	}
	var expiry *time.Timer
	expiry = time.AfterFunc(partialUploadTTL, func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		if p.expiry == expiry {
			s.remove(p, nil)
		}
	})
	p.expiry = expiry
}
