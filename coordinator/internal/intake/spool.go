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
	"choir.example/internal/platform/osfile"
	"choir.example/internal/rpc"
	choirv1 "choir.example/proto/choir/v1"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

const (
	spoolQuota       = 4 << 30          // bytes; four times the maximum envelope size
	partialUploadTTL = 15 * time.Minute // a partial upload expires this long after its stream ended
	slowAfter        = 10 * time.Second // an upload still incomplete after this time counts as slow
	quotaRetry       = 5 * time.Second  // how long a node waits before a retry if the spool is full
)

// spool stores envelopes on disk from their first byte until their batch is committed. An upload
// therefore needs no memory while it arrives and can resume after a broken connection. Spooled
// updates have no receipt yet, so they are deleted at startup and the nodes resend them.
//
// Each upload reserves its full size in the quota. Slow uploads are guaranteed only half of the
// quota, so that they cannot block fast uploads.
type spool struct {
	*disk.Gate
	dir   string
	quota int64 // bytes

	mu       sync.Mutex // guards the fields below and those of each partialUpload
	partials map[sender][]*partialUpload
	used     int64           // bytes of the quota in use
	evicted  map[sender]bool // senders whose upload was evicted for being slow
}

// sender identifies a node within an attempt.
type sender struct {
	id   attempt.ID
	node string
}

// partialUpload is an envelope that has been partly or completely received.
type partialUpload struct {
	sender
	digest         string // SHA-256 of the envelope; empty if the upload cannot resume
	path           string
	size, received int64
	slowFrom       time.Time
	writer         *spoolWriter // nil while no stream is attached
	expiry         *time.Timer  // runs while no stream is attached
	// number of open spooledEnvelopes; while above 0, the file must not change
	holders int
	removed bool // if true, the file is deleted once the holders count is 0

	// The writing mutex is held during each write, so that a replaced stream cannot write after its
	// successor has started. Lock it before spool.mu.
	writing sync.Mutex
}

// spoolWriter writes the chunks of one stream to a partialUpload.
type spoolWriter struct {
	spool  *spool
	part   *partialUpload
	file   *os.File
	offset int64       // file offset of the next chunk
	stop   func(error) // cancels the stream
	lost   error       // why the stream was detached from its upload; guarded by spool.mu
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

// begin starts an upload, or resumes one if the header requests it. The spool calls stop to cancel
// the stream. The caller must call end on the returned writer.
func (s *spool) begin(
	from sender, h *choirv1.UploadHeader, stop func(error),
) (*spoolWriter, error) {
	if err := s.Check(); err != nil {
		return nil, err
	}
	s.mu.Lock()
	p, err := s.partialFor(from, string(h.Envelope), int64(h.Size), h.Resume)
	if err != nil {
		s.mu.Unlock()
		return nil, err
	}
	if !h.Resume {
		p.received = 0
	}
	w := &spoolWriter{spool: s, part: p, offset: p.received, stop: stop}
	p.detach(errTakenOver) // the previous stream's connection may have broken unnoticed
	p.writer = w
	w.file, err = osfile.OpenFile(p.path, os.O_RDWR|os.O_CREATE)
	s.mu.Unlock()
	if err != nil {
		w.end(false)
		return nil, fmt.Errorf("write update to spool: %w", err)
	}
	return w, nil
}

// partialFor returns the sender's partial upload of an envelope, creating it if necessary. A new
// upload replaces the sender's abandoned uploads. s.mu must be held.
func (s *spool) partialFor(
	from sender, digest string, size int64, resume bool,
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
	return p, nil
}

// reserveQuota reports whether an upload fits in the quota. For an upload that is not known to be
// slow, it makes space if necessary by evicting slow uploads, starting with those that have
// received the fewest bytes. It evicts only while the slow uploads together use more than half of
// the quota. s.mu must be held.
func (s *spool) reserveQuota(size int64, isSlow bool) bool {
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

// slow returns the slow uploads, sorted by bytes received, and their total size. s.mu must be held.
func (s *spool) slow() (slow []*partialUpload, size int64) {
	now := time.Now()
	for _, all := range s.partials {
		for _, p := range all {
			if p.received < p.size && now.After(p.slowFrom) {
				slow, size = append(slow, p), size+p.size
			}
		}
	}
	slices.SortFunc(slow, func(a, b *partialUpload) int { return cmp.Compare(a.received, b.received) })
	return slow, size
}

// detach cancels the upload's stream or stops its expiry timer, whichever is active.
func (p *partialUpload) detach(why error) {
	if p.writer != nil {
		p.writer.lost = why
		p.writer.stop(why)
	}
	if p.expiry != nil {
		p.expiry.Stop()
	}
	p.writer, p.expiry = nil, nil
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

// free deletes an upload's file if the upload has been removed and has no holders. s.mu must be
// held.
func (s *spool) free(p *partialUpload) {
	if !p.removed || p.holders > 0 {
		return
	}
	s.used -= p.size
	if s.Check() == nil {
		_ = os.Remove(p.path) // leftover files are deleted at the next startup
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
	if _, err := w.file.WriteAt(chunk, w.offset); err != nil {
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

// end detaches the stream from its upload. If keep is true, a resumable upload stays in the spool
// until it expires.
func (w *spoolWriter) end(keep bool) {
	_ = w.file.Close() // spooled data need not be durable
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
