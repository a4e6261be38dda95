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

// stream sends rows to a trainer on request. The rows are never written to disk.
type stream struct {
	x, y []float32 // the rows' features and labels; y is nil when predicting
	rows int
	seed uint64

	source model.Source // if not nil, supplies the rows, and x and y are ignored
	width  int          // number of values per example in the `source` field
	next   int          // index of the next row to read from source; 0 before the first read
	labels []float32

	epoch  uint64 // the epoch for which the rows are currently shuffled
	order  []int
	buffer []float32
}

// read builds the response to a trainer's request for rows: the rows' features, followed by their
// labels. To save memory, it may write the beginning of a large response directly to the writer. It
// returns the unwritten bytes, which are valid until the next call.
func (s *stream) read(r rowRequest, to io.Writer) (net.Buffers, error) {
	if s == nil || r.From < 0 || r.Count < 1 || r.From > s.rows-r.Count {
		return nil, fmt.Errorf("the process requested %d rows starting at row %d, which is out of range",
			r.Count,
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

// bodyHeader returns the JSON line that precedes a body with the given number of float32 values.
func bodyHeader(values int64) []byte { return fmt.Appendf(nil, `{"bytes":%d}`+"\n", 4*values) }

// readSource is like read, for rows that are streamed from s.source rather than held in memory. It
// buffers only one chunk of features at a time. If the trainer requests an earlier row of the same
// epoch, the source is read again from the start.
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

// readChunk reads one chunk of rows from the source, up to but excluding the row with index end. It
// replaces s.buffer with their features and appends their labels to s.labels.
func (s *stream) readChunk(end int) error {
	n := min(end-s.next, family.ChunkRows(s.width))
	s.buffer = append(s.buffer[:0], make([]float32, n*s.width)...)
	s.labels, s.next = append(s.labels, make([]float32, n)...), s.next+n
	return s.source.Read(s.buffer, s.labels[len(s.labels)-n:])
}
