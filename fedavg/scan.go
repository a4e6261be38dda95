package fedavg

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"slices"

	"choir.example/internal/encoding/canon"
	"choir.example/internal/encoding/raw"
	"choir.example/internal/kernel"
)

// Scan reads an encoded payload of the given size in bytes from r and validates it, like Decode
// followed by Check. It never holds a whole vector in memory, so the vectors of the result are
// empty. If the payload decodes but does not match the shape, Scan returns both the payload and an
// error.
func (s Shape) Scan(r io.Reader, size int64) (*Payload, error) {
	return (&payloadScanner{shape: s}).read(r, size)
}

// AddFrom reads and validates a payload like Scan, and adds it to s as it reads. After an error, s
// may be partially updated and must be discarded. To avoid that, validate the payload with Scan
// first.
func (s *Sum) AddFrom(shape Shape, r io.Reader, size int64) (*Payload, error) {
	fits := func(v []int64, n int) bool { return len(v) == n }
	if !slices.EqualFunc(s.Vectors, shape.Vectors, fits) || (s.Tiles == nil) != (shape.Tiles == nil) {
		return nil, errors.New("add update: the update and the sum have different shapes")
	}
	p, err := (&payloadScanner{shape: shape, into: s}).read(r, size)
	if err != nil {
		return p, err
	}
	s.AddSalt(p.Salt)
	return p, s.withoutVectors(func() error { return s.Add(&p.Update) })
}

// withoutVectors calls f with the sum's vectors temporarily replaced by empty ones.
func (s *Sum) withoutVectors(f func() error) error {
	vectors := s.Vectors
	tiled := s.Tiles
	defer func() {
		s.Vectors = vectors
		s.Tiles = tiled
	}()
	s.Tiles = nil
	s.Vectors = make([][]int64, len(vectors))
	return f()
}

// payloadScanner validates the vectors of one payload block by block, and optionally adds them to a
// sum.
type payloadScanner struct {
	shape    Shape
	into     *Sum  // sum to add the vectors to; may be nil
	factor   int32 // multiplier for the coordinates that are added to the sum
	shapeErr error // first shape mismatch; once it is set, nothing more is added
	block    []int32

	vector int // index of the vector being read
	// squaredNorm is the sum of the squares of the values read so far from the current vector. The
	// squares are summed in the same order as in checkVector, so that the two results are
	// identical.
	squaredNorm float64
	counts      boundCheck
}

func (c *payloadScanner) read(from io.Reader, size int64) (*Payload, error) {
	s := c.shape
	r := canon.NewStream(from, size, maxNonVectorBytes(s.Scalars, s.Evaluations))
	p, err := readPayload(r, s.decodeLimits(), c.vectors)
	if err != nil {
		return nil, err
	}
	return p, cmp.Or(c.shapeErr, p.checkTail(s))
}

// maxNonVectorBytes returns an upper bound on the encoded size of everything in a payload or sum
// except its vectors. This covers the names, the scalars and the evaluation results. These fields
// are buffered in memory while the vectors are streamed.
func maxNonVectorBytes(scalars, evaluations int) int {
	return 128<<10 + 8*scalars + evaluations<<17
}

// vectors reads the vectors of a payload.
func (c *payloadScanner) vectors(r *canon.Reader, f wireFormat, p *Payload) {
	if f.tiled {
		c.tiles(r, p)
		return
	}
	maxN := int(c.shape.coordinates())
	if n := readParts(r); n > 0 {
		p.Vectors = make([][]int32, n)
		c.block = make([]int32, min(blockLength, maxN+1))
	}
	c.shapeErr = p.checkHead(c.shape)
	c.factor = int32(p.Weight)
	if c.into != nil && c.into.summed {
		c.factor = 1
	}
	for c.vector = 0; c.vector < len(p.Vectors) && r.Err() == nil; c.vector++ {
		c.squaredNorm, c.counts = 0, boundCheck{bound: c.shape.bound}
		if f.sparse {
			maxN -= c.sparse(r, f, maxN)
		} else {
			maxN = max(0, maxN-c.dense(f.openValues(r, maxN)))
		}
		if clip := c.shape.ClipSquared; clip > 0 && c.squaredNorm > float64(clip) {
			c.fail("the norm exceeds the clip norm")
		}
		if c.shapeErr == nil {
			c.shapeErr = c.counts.err()
		}
	}
}

func (c *payloadScanner) fail(format string, args ...any) {
	if c.shapeErr == nil {
		c.shapeErr = fmt.Errorf("vector %d: %s", c.vector, fmt.Sprintf(format, args...))
	}
}

// begin checks the length of the vector that is being read.
func (c *payloadScanner) begin(length int) {
	if c.shapeErr == nil && length != c.shape.Vectors[c.vector] {
		c.fail("length is %d; expected %d", length, c.shape.Vectors[c.vector])
	}
}

// check validates the next values (q) of the vector that is being read. `at` is the index of q[0]
// in the vector, or -1 if unknown. If `narrow` is true, the values are known to be in range, and
// the range check is skipped.
func (c *payloadScanner) check(q []int32, at int, narrow bool) {
	limit := c.shape.maxMagnitude()
	if !narrow {
		i := slices.IndexFunc(q, func(x int32) bool { return x > limit || x < -limit })
		if i >= 0 && at < 0 {
			c.fail("%s", outOfRangeError(q[i], limit))
		} else if i >= 0 {
			c.fail("coordinate %d: %s", at+i, outOfRangeError(q[i], limit))
		}
	}
	if c.shape.ClipSquared > 0 {
		squared := c.squaredNorm
		for _, x := range q {
			squared += float64(int64(x) * int64(x))
		}
		c.squaredNorm = squared
	}
}

func (c *payloadScanner) adds() bool { return c.into != nil && c.shapeErr == nil }

// accumulate validates the next values (q) of the vector that is being read. If the scanner is
// building a sum and the payload is valid so far, it also adds them to the sum. `at` is the index
// of q[0] in the vector. If `narrow` is true, the values are known to be in range.
func (c *payloadScanner) accumulate(q []int32, at int, narrow bool) {
	c.check(q, at, narrow)
	c.counts.addAll(q, at, nil)
	if c.adds() && !raw.IsZero(q) {
		kernel.AddScaled(c.into.Vectors[c.vector][at:at+len(q)], q, c.factor)
	}
}

// dense reads a dense vector and returns its length.
func (c *payloadScanner) dense(v *intReader[int32]) int {
	c.begin(v.length)
	limit := int64(c.shape.maxMagnitude())
	for at, q := range v.blocks(c.block) {
		c.accumulate(q, at, v.within(limit))
		if !c.adds() && c.shape.ClipSquared == 0 && c.shape.bound == nil {
			v.skipBlocks(limit)
		}
	}
	return v.length
}

// sparse reads one vector in the sparse encoding (see writeSparse) and returns the vector's length.
// The encoding has two parts: the lengths of the alternating runs of zeros and non-zeros, and then
// the non-zero values. To add the vector to a sum or check its bound, the scanner buffers the run
// lengths, because they give the position of each value.
func (c *payloadScanner) sparse(r *canon.Reader, f wireFormat, maxN int) int {
	length := r.Uint()
	if length > uint64(maxN) {
		r.Fail("a sparse vector has %d coordinates; expected at most %d", length, maxN)
		return 0
	}
	c.begin(int(length))
	runs := newIntReader[int32](r)
	var place sparseAdder
	if c.adds() || c.shape.bound != nil {
		again := runs.buffered()
		place = sparseAdder{runs: again, block: make([]int32, len(c.block)+len(c.block)%2)}
	}
	fit, sums := runs.length%2 == 0, [2]int64{}
	for at, q := range runs.blocks(c.block) {
		for i, n := range q {
			fit = fit && (n > 0 || n == 0 && at+i == 0)
			sums[(at+i)%2] += int64(n)
		}
	}
	if err := runs.r.Err(); err != nil {
		r.Fail("%v", err)
	}
	values := f.openValues(r, maxN)
	fit = fit && sums[0]+sums[1] <= int64(length) && sums[1] == int64(values.length)
	for _, q := range values.blocks(c.block) {
		fit = fit && !slices.Contains(q, 0)
		c.check(q, -1, values.within(int64(c.shape.maxMagnitude())))
		switch {
		case fit && c.adds():
			place.add(c.into.Vectors[c.vector], q, int64(c.factor), &c.counts)
		case fit && c.shape.bound != nil:
			place.add(nil, q, 0, &c.counts)
		}
	}
	if !fit {
		r.Fail("the run-length encoding of a sparse vector is inconsistent with the vector's length " +
			"and values")
	}
	return int(length)
}

// sparseAdder adds the values of a sparse vector to a sum. It finds their positions from the
// vector's run-length encoding, which must already have been validated.
type sparseAdder struct {
	runs     *intReader[int32]
	block    []int32 // buffer for run lengths; its length is even
	pairs    []int32 // the part of the buffer that has not been used yet
	at, left int     // index of the next coordinate, and number of values left in its run
}

// add adds the next values to the sum, unless it is nil, and to `counts`.
func (s *sparseAdder) add(sum []int64, values []int32, factor int64, counts *boundCheck) {
	for _, x := range values {
		if s.left == 0 {
			if len(s.pairs) == 0 {
				s.pairs = s.runs.next(s.block)
			}
			s.at, s.left, s.pairs = s.at+int(s.pairs[0]), int(s.pairs[1]), s.pairs[2:]
		}
		if sum != nil {
			sum[s.at] += factor * int64(x)
		}
		counts.add(s.at, x)
		s.at, s.left = s.at+1, s.left-1
	}
}
