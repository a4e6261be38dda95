package grid

import (
	"archive/zip"
	"errors"
	"io"
	"math"
)

// Bounded is the reader under a streaming decoder. A decoder buffers a whole record, such as a CSV
// row, a JSON object or an XML token, so its size must be limited before it is decoded.
type Bounded struct {
	r           io.Reader
	limit, left int
	tooLong     error
}

// NewBounded returns a reader that fails with tooLong once `limit` bytes have been read for one
// record. The limit must allow for the bytes that the decoder reads ahead.
func NewBounded(r io.Reader, limit int, tooLong error) *Bounded {
	return &Bounded{r: r, limit: limit, left: limit, tooLong: tooLong}
}

// NextRecord renews the limit.
func (b *Bounded) NextRecord() { b.left = b.limit }

func (b *Bounded) Read(p []byte) (int, error) {
	if b.left == 0 {
		return 0, b.tooLong
	}
	n, err := b.r.Read(p[:min(len(p), b.left)])
	b.left -= n
	return n, err
}

// maxDirectory is the maximum size of a zip archive's directory: enough for thousands of files.
const maxDirectory = 1 << 20

// OpenZip reads the directory of a zip archive. It returns ErrDamaged if that is too large.
func OpenZip(file *io.SectionReader) (*zip.Reader, error) {
	directory := &boundedAt{file, maxDirectory}
	archive, err := zip.NewReader(directory, file.Size())
	// ErrInsecurePath can be ignored, because nothing is extracted to disk.
	if err != nil && !errors.Is(err, zip.ErrInsecurePath) {
		return nil, ErrDamaged
	}
	directory.left = math.MaxInt64
	return archive, nil
}

// boundedAt is an io.ReaderAt that fails once a number of bytes has been read.
type boundedAt struct {
	r    io.ReaderAt
	left int64
}

func (r *boundedAt) ReadAt(b []byte, at int64) (int, error) {
	r.left -= int64(len(b))
	if r.left < 0 {
		return 0, ErrDamaged
	}
	return r.r.ReadAt(b, at)
}
