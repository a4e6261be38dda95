package fedavg

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"slices"

	"choir.example/internal/encoding/canon"
	"choir.example/model/kernel"
)

// Scan reads an encoded payload of size bytes from r and checks it, as Decode and Check do, without
// ever holding a vector: those of the result are empty. If the bytes are a payload that does not
// fit the shape, Scan returns it together with the error.
func (s Shape) Scan(r io.Reader, size int64) (*Payload, error) {
	return (&scan{shape: s}).read(r, size)
}

// AddFrom adds the payload that r holds while it reads it as Scan does. After an error the sum may
// hold a part of the update, and must be discarded. To keep a sum safe, Scan the payload first.
func (s *Sum) AddFrom(shape Shape, r io.Reader, size int64) (*Payload, error) {
	fits := func(v []int64, n int) bool { return len(v) == n }
	if !slices.EqualFunc(s.Vectors, shape.Vectors, fits) {
		return nil, errors.New("fold update: its shape is not the sum's")
	}
	p, err := (&scan{shape: shape, into: s}).read(r, size)
	if err != nil {
		return p, err
	}
	return p, s.withoutVectors(func() error { return s.Add(&p.Update) })
}

// withoutVectors calls f while the sum's vectors are empty.
func (s *Sum) withoutVectors(f func() error) error {
	vectors := s.Vectors
	defer func() { s.Vectors = vectors }()
	s.Vectors = make([][]int64, len(vectors))
	return f()
}

// scan checks the vectors of one payload block by block, and may add them to a sum.
type scan struct {
	shape  Shape
	into   *Sum  // may be nil
	factor int32 // of the coordinates in that sum
	misfit error // the first reason why the update does not fit the shape; nothing is added after it
	block  []int32

	vector  int     // the one being read
	squared float64 // its norm so far, added up as checkVector does
}

func (c *scan) read(from io.Reader, size int64) (*Payload, error) {
	s := c.shape
	r := canon.NewStream(from, size, besideVectors(s.Scalars, s.Evaluations))
	p, err := readPayload(r, s.room(), c.vectors)
	if err != nil {
		return nil, err
	}
	return p, cmp.Or(c.misfit, p.checkTail(s))
}

// besideVectors bounds the bytes of a payload or a sum that are held while it is read as a stream:
// names, scalars, and the histograms and further sums of evaluations.
func besideVectors(scalars, evaluations int) int { return 128<<10 + 8*scalars + evaluations<<17 }

// vectors reads the vectors of a payload.
func (c *scan) vectors(r *canon.Reader, f format, p *Payload) {
	most := int(c.shape.coordinates())
	if n := readParts(r); n > 0 {
		p.Vectors = make([][]int32, n)
		c.block = make([]int32, min(blockLength, most+1))
	}
	c.misfit = p.checkHead(c.shape)
	c.factor = int32(p.Weight)
	if c.into != nil && c.into.summed {
		c.factor = 1
	}
	for c.vector = 0; c.vector < len(p.Vectors) && r.Err() == nil; c.vector++ {
		c.squared = 0
		if f.sparse {
			most -= c.sparse(r, f, most)
		} else {
			most = max(0, most-c.dense(f.openValues(r, most)))
		}
		if clip := c.shape.ClipSquared; clip > 0 && c.squared > float64(clip) {
			c.refuse("norm exceeds the clip norm")
		}
	}
}

func (c *scan) refuse(format string, args ...any) {
	if c.misfit == nil {
		c.misfit = fmt.Errorf("vector %d: %s", c.vector, fmt.Sprintf(format, args...))
	}
}

// begin checks the length of the vector that is being read.
func (c *scan) begin(length int) {
	if c.misfit == nil && length != c.shape.Vectors[c.vector] {
		c.refuse("length %d, want %d", length, c.shape.Vectors[c.vector])
	}
}

// check checks the next values of the vector. at is the coordinate of the first, or -1 if that is
// not known. narrow says that they are known to lie within the shape's limit.
func (c *scan) check(q []int32, at int, narrow bool) {
	limit := c.shape.limit()
	if !narrow {
		i := slices.IndexFunc(q, func(x int32) bool { return x > limit || x < -limit })
		if i >= 0 && at < 0 {
			c.refuse("%s", outside(q[i], limit))
		} else if i >= 0 {
			c.refuse("coordinate %d: %s", at+i, outside(q[i], limit))
		}
	}
	if c.shape.ClipSquared > 0 {
		squared := c.squared
		for _, x := range q {
			squared += float64(int64(x) * int64(x))
		}
		c.squared = squared
	}
}

func (c *scan) adds() bool { return c.into != nil && c.misfit == nil }

// take checks the coordinates from at on, and adds them.
func (c *scan) take(q []int32, at int, narrow bool) {
	c.check(q, at, narrow)
	if c.adds() {
		kernel.AddScaled(c.into.Vectors[c.vector][at:at+len(q)], q, c.factor)
	}
}

// dense reads a vector with all its coordinates, and returns its length.
func (c *scan) dense(v *ints[int32]) int {
	c.begin(v.length)
	limit := int64(c.shape.limit())
	for at, q := range v.blocks(c.block) {
		c.take(q, at, v.within(limit))
		if !c.adds() && c.shape.ClipSquared == 0 {
			v.skim(limit)
		}
	}
	return v.length
}

// sparse reads one vector that writeSparse wrote, and returns its length. To add the values it
// holds the runs, as they are packed.
func (c *scan) sparse(r *canon.Reader, f format, most int) int {
	length := r.Uint()
	if length > uint64(most) {
		r.Fail("a sparse vector of %d coordinates, want at most %d", length, most)
		return 0
	}
	c.begin(int(length))
	runs := openInts[int32](r)
	var place scatter
	if c.adds() {
		again := runs.hold()
		place = scatter{runs: again, block: make([]int32, len(c.block)+len(c.block)%2)}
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
	values := f.openValues(r, most)
	fit = fit && sums[0]+sums[1] <= int64(length) && sums[1] == int64(values.length)
	for _, q := range values.blocks(c.block) {
		fit = fit && !slices.Contains(q, 0)
		c.check(q, -1, values.within(int64(c.shape.limit())))
		if fit && c.adds() {
			place.add(c.into.Vectors[c.vector], q, int64(c.factor))
		}
	}
	if !fit {
		r.Fail("the runs of a sparse vector do not fit its length and values")
	}
	return int(length)
}

// scatter adds the values of a sparse vector where its runs, which fit, put them.
type scatter struct {
	runs     *ints[int32]
	block    []int32 // of an even length
	pairs    []int32 // the runs in block that are still to come
	at, left int     // the next coordinate, and the rest of its run
}

func (s *scatter) add(sum []int64, values []int32, factor int64) {
	for _, x := range values {
		if s.left == 0 {
			if len(s.pairs) == 0 {
				s.pairs = s.runs.next(s.block)
			}
			s.at, s.left, s.pairs = s.at+int(s.pairs[0]), int(s.pairs[1]), s.pairs[2:]
		}
		sum[s.at] += factor * int64(x)
		s.at, s.left = s.at+1, s.left-1
	}
}
