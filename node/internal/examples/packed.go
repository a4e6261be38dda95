package examples

import (
	"math"
	"math/rand/v2"

	"choir.example/internal/data/schemas"
	"choir.example/internal/job/family"
)

// packed holds examples whose features are bin numbers, in about a quarter of a matrix's memory.
// Trees read all examples in every round, so this saves decrypting the rows and computing their
// history features again. It is a family.Source that cannot be shuffled.
type packed struct {
	columns []column
	y       []float32
	next    int // the example that Read returns next
}

// column stores one feature of all examples. Its methods copy the values from example `first` on,
// and x has them at intervals of `stride`.
type column interface {
	put(first int, x []float32, stride int)
	get(first int, x []float32, stride int)
}

type columnOf[T uint8 | float32] []T

func (c columnOf[T]) put(first int, x []float32, stride int) {
	for i, at := first, 0; at < len(x); i, at = i+1, at+stride {
		c[i] = T(x[at])
	}
}

func (c columnOf[T]) get(first int, x []float32, stride int) {
	for i, at := first, 0; at < len(x); i, at = i+1, at+stride {
		x[at] = float32(c[i])
	}
}

func fitsInByte(b schemas.Bin) bool { return b.Count > 0 && b.Count <= math.MaxUint8 }

// packedBytes returns the memory of one packed example, and whether the schema's examples can be
// packed at all.
func packedBytes(s *schemas.Schema) (bytes int64, ok bool) {
	bins := s.Bins()
	for _, b := range bins {
		if fitsInByte(b) {
			bytes++
		} else {
			bytes += 4
		}
	}
	const labelAndCalibration = 4 + 1
	return bytes + labelAndCalibration, len(bins) > 0 && !s.Gathers()
}

// pack loads all selected rows as packed examples.
func (s *rows) pack(stats *schemas.Statistics) (*exampleSet, error) {
	p := &packed{y: make([]float32, s.n)}
	for _, b := range stats.Schema().Bins() {
		if fitsInByte(b) {
			p.columns = append(p.columns, make(columnOf[uint8], s.n))
		} else {
			p.columns = append(p.columns, make(columnOf[float32], s.n))
		}
	}
	set, periods := &exampleSet{packed: p}, schemas.PeriodsOf(s.DatedSchema())
	width, at := len(p.columns), 0
	batch := min(family.ChunkRows(width), s.rowsThatFit(s.scanBytes()))
	x := make([]float32, batch*width)
	err := s.inOrder(batch, func(rows []schemas.Row) error {
		if at+len(rows) > s.n {
			return errMiscounted(s.n)
		}
		features := x[:len(rows)*width]
		stats.RowFeatures(rows, features)
		for i, c := range p.columns {
			c.put(at, features[i:], width)
		}
		stats.RowLabels(rows, p.y[at:at+len(rows)])
		set.calibration = periods.AppendCalibration(set.calibration, rows...)
		at += len(rows)
		return nil
	})
	if err == nil && at != s.n {
		err = errMiscounted(s.n)
	}
	if err != nil {
		return nil, err
	}
	return set, nil
}

func (p *packed) Len() int { return len(p.y) }

func (p *packed) Begin(rng *rand.Rand) {
	if rng != nil {
		panic("packed examples cannot be shuffled")
	}
	p.next = 0
}

func (p *packed) Read(x, y []float32) error {
	for i, c := range p.columns {
		c.get(p.next, x[i:], len(p.columns))
	}
	p.next += copy(y, p.y[p.next:])
	return nil
}
