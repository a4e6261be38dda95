package trainer

import (
	"fmt"
	"io"
	"math/rand/v2"
	"net"

	"choir.example/internal/encoding/raw"
	"choir.example/internal/job/family"
	"choir.example/model"
)

// stream gives a trainer rows as it asks for them. They never touch a disk.
type stream struct {
	x, y []float32 // y is nil for predictions
	rows int
	seed uint64

	source model.Source // in place of x and y
	width  int          // of its examples
	next   int          // its next row in the epoch; 0 before the first
	labels []float32

	epoch  uint64 // of order, or of the source's pass
	order  []int
	buffer []float32
}

// read answers a request for rows: with their features, and then their labels. It may write the
// start of the answer itself. It returns the rest, which is valid until the next call.
func (s *stream) read(r rowRequest, to io.Writer) (net.Buffers, error) {
	if s == nil || r.From < 0 || r.Count < 1 || r.From > s.rows-r.Count {
		return nil, fmt.Errorf("it asked for %d rows from row %d on, which it was not offered", r.Count,
			r.From)
	}
	if s.source != nil {
		return s.readSource(r, to)
	}
	if r.Epoch > 0 && r.Epoch != s.epoch {
		s.epoch, s.order = r.Epoch, rand.New(rand.NewPCG(s.seed, r.Epoch)).Perm(s.rows)
	}
	s.buffer = s.buffer[:0]
	for _, values := range [][]float32{s.x, s.y} {
		width := len(values) / s.rows
		for i := range r.Count {
			i += r.From
			if r.Epoch > 0 {
				i = s.order[i]
			}
			s.buffer = append(s.buffer, values[i*width:][:width]...)
		}
	}
	return net.Buffers{bodyHeader(int64(len(s.buffer))), raw.Bytes(s.buffer)}, nil
}

// bodyHeader returns the line before a body of so many numbers.
func bodyHeader(values int64) []byte { return fmt.Appendf(nil, `{"bytes":%d}`+"\n", 4*values) }

// readSource is read for a source. It holds one chunk of features at a time. A trainer that goes
// back within an epoch costs a new pass.
func (s *stream) readSource(r rowRequest, to io.Writer) (net.Buffers, error) {
	if s.next == 0 || r.Epoch != s.epoch || r.From < s.next {
		s.source.Begin(nil)
		s.epoch, s.next = r.Epoch, 0
		if r.Epoch > 0 {
			s.source.Begin(rand.New(rand.NewPCG(s.seed, r.Epoch)))
		}
	}
	for s.next < r.From {
		s.labels = s.labels[:0]
		if err := s.readChunk(r.From); err != nil {
			return nil, err
		}
	}
	out, end := net.Buffers{bodyHeader(int64(r.Count) * int64(s.width+1))}, r.From+r.Count
	for s.labels = s.labels[:0]; ; {
		if err := s.readChunk(end); err != nil {
			return nil, err
		}
		out = append(out, raw.Bytes(s.buffer))
		if s.next == end {
			return append(out, raw.Bytes(s.labels)), nil
		}
		if _, err := out.WriteTo(to); err != nil {
			return nil, errExited
		}
	}
}

// readChunk reads some rows before end: their features into the buffer, their labels behind those
// that are there.
func (s *stream) readChunk(end int) error {
	n := min(end-s.next, family.ChunkRows(s.width))
	s.buffer = append(s.buffer[:0], make([]float32, n*s.width)...)
	s.labels, s.next = append(s.labels, make([]float32, n)...), s.next+n
	return s.source.Read(s.buffer, s.labels[len(s.labels)-n:])
}
