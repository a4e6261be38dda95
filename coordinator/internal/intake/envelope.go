package intake

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"os"

	"choir.example/internal/platform/osfile"
)

// spooledEnvelope is a complete envelope in the spool. Its file stays as it is until release is
// called.
type spooledEnvelope struct {
	spool *spool
	part  *partialUpload
}

// hold returns the envelope, all of which has arrived.
func (w *spoolWriter) hold() (*spooledEnvelope, error) {
	w.part.writing.Lock()
	defer w.part.writing.Unlock()
	w.spool.mu.Lock()
	defer w.spool.mu.Unlock()
	if w.lost != nil {
		return nil, w.lost
	}
	w.part.holders++
	return &spooledEnvelope{w.spool, w.part}, nil
}

func (e *spooledEnvelope) release() {
	e.spool.mu.Lock()
	defer e.spool.mu.Unlock()
	e.part.holders--
	e.spool.free(e.part)
}

func (e *spooledEnvelope) size() int64 { return e.part.size }

// SpoolError says that the spool's disk failed, which is no fault of a node.
type SpoolError struct{ error }

func (e *SpoolError) Error() string { return "read spooled update: " + e.error.Error() }
func (e *SpoolError) Unwrap() error { return e.error }

// read lets f read the envelope. If the disk fails, it returns a *SpoolError in place of what f
// made of that.
func (e *spooledEnvelope) read(f func(io.Reader) error) error {
	file, err := osfile.Open(e.part.path)
	if err != nil {
		return &SpoolError{err}
	}
	defer file.Close() // only read
	r := &envelopeFile{file: file, left: e.size()}
	err = f(r)
	if r.err != nil {
		return &SpoolError{r.err}
	}
	return err
}

// copyTo writes the envelope to w.
func (e *spooledEnvelope) copyTo(w io.Writer) error {
	return e.read(func(r io.Reader) error {
		_, err := io.Copy(w, r)
		return err
	})
}

// digest returns the envelope's SHA-256.
func (e *spooledEnvelope) digest() ([sha256.Size]byte, error) {
	h := sha256.New()
	err := e.copyTo(h)
	return [sha256.Size]byte(h.Sum(nil)), err
}

// envelopeFile reads a file of a known size, and remembers an error.
type envelopeFile struct {
	file *os.File
	left int64
	err  error
}

func (f *envelopeFile) Read(b []byte) (int, error) {
	if f.left == 0 {
		return 0, io.EOF
	}
	n, err := f.file.Read(b[:min(int64(len(b)), f.left)])
	f.left -= int64(n)
	if errors.Is(err, io.EOF) {
		err = fmt.Errorf("its file lacks %d bytes", f.left)
	}
	if err != nil {
		f.err = err
	}
	return n, err
}
