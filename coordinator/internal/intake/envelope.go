package intake

import (
	"bytes"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"os"

	"choir.example/internal/platform/osfile"

	//lint:ignore SA1019 each key authenticates one file, as Poly1305 requires
	"golang.org/x/crypto/poly1305"
)

// spooledEnvelope is a reference to the temporary file of a completely received envelope. The file
// is neither modified nor deleted until the release method is called.
type spooledEnvelope struct {
	spool  *spool
	part   *partialUpload
	memory []byte // the envelope, if it has no file

	// The first read, which verifies the update, sets tag to the file's Poly1305 tag. Later reads must
	// give the same tag. This is much faster than hashing the payload again, and as safe, because
	// neither the key nor the tag leaves this process.
	key [32]byte
	tag []byte
}

// hold returns a reference to the uploaded envelope, which protects its file from being changed or
// deleted until the reference is released. The upload must be complete.
func (w *spoolWriter) hold() (*spooledEnvelope, error) {
	w.part.writing.Lock()
	defer w.part.writing.Unlock()
	w.spool.mu.Lock()
	defer w.spool.mu.Unlock()
	if w.lost != nil {
		return nil, w.lost
	}
	w.part.holders++
	e := &spooledEnvelope{spool: w.spool, part: w.part, memory: w.memory}
	rand.Read(e.key[:])
	return e, nil
}

func (e *spooledEnvelope) release() {
	e.spool.mu.Lock()
	defer e.spool.mu.Unlock()
	e.part.holders--
	e.spool.free(e.part)
}

func (e *spooledEnvelope) size() int64 { return e.part.size }

// SpoolError reports that an uploaded update could not be read back from its temporary file. The
// problem is this coordinator's disk, not the node that sent the update.
type SpoolError struct{ error }

func (e *SpoolError) Error() string { return "read spooled update: " + e.error.Error() }
func (e *SpoolError) Unwrap() error { return e.error }

// read calls f with a reader for the envelope. If reading from disk fails or the file has changed,
// it returns a *SpoolError instead of f's error.
func (e *spooledEnvelope) read(f func(io.Reader) error) error {
	if e.memory != nil {
		return f(bytes.NewReader(e.memory))
	}
	file, err := osfile.Open(e.part.path)
	if err != nil {
		return &SpoolError{err}
	}
	defer file.Close() // The error from Close is ignored, because nothing was written to the file.
	r := &envelopeFile{file: file, left: e.size()}
	mac := poly1305.New(&e.key)
	if err = f(io.TeeReader(r, mac)); err == nil && r.left > 0 {
		_, err = io.Copy(mac, r)
	}
	switch {
	case r.err != nil:
		return &SpoolError{r.err}
	case r.left > 0: // f failed before the end
	case e.tag == nil:
		e.tag = mac.Sum(nil)
	case !mac.Verify(e.tag):
		return &SpoolError{errors.New("the file no longer matches the update that was verified")}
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

// envelopeFile reads a file of known size and records any read error.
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
		err = fmt.Errorf("the file is %d bytes too short", f.left)
	}
	if err != nil {
		f.err = err
	}
	return n, err
}
