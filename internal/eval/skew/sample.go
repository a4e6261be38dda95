package skew

import (
	"encoding/binary"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"

	"choir.example/internal/data/schemas"
	"choir.example/internal/eval/drift"
)

const (
	maxRows  = 1024 // maximum number of rows in a Sampler's sample
	maxTexts = 32   // later text columns are not checked
)

// Sample holds some of the rows that a model was asked to predict.
type Sample struct {
	Values []float64 // the rows' values at the offsets that Places returns, in row-major order
	// Sources is the number of independent sources of the rows, such as requests. If the rows name
	// their group, the groups are counted instead.
	Sources int
}

// inputs returns the indexes of the columns that are checked. The parts of a time are not among
// them, because one day's rows have a single weekday.
func inputs(s *schemas.Schema) []int {
	all := drift.Watched(s)
	limit := len(all) + maxTexts
	for i := range s.Columns {
		if s.Columns[i].Kind == schemas.Text && s.Columns[i].Feature() && len(all) < limit {
			all = append(all, i)
		}
	}
	return slices.DeleteFunc(all, func(i int) bool { return s.Columns[i].Name == s.Label })
}

// Places returns the offsets in a row of the values that a Sample holds: the first value of each
// checked input, and then that of the group column, if there is one.
func Places(s *schemas.Schema) (places []int) {
	columns := inputs(s)
	if group := schemas.GroupIndex(s); group >= 0 {
		columns = append(columns, group)
	}
	for _, i := range columns {
		at, _ := s.Place(s.Columns[i].Name)
		places = append(places, at)
	}
	return places
}

// columns returns the values of each checked input, and the number of independent rows.
func (s Sample) columns(schema *schemas.Schema) (columns [][]float64, sources int) {
	checked, width := inputs(schema), len(Places(schema))
	if len(checked) == 0 || len(s.Values) == 0 {
		return nil, 0
	}
	columns, groups := make([][]float64, len(checked)), map[float64]bool{}
	ungrouped := 0
	for row := range slices.Chunk(s.Values, width) {
		for k, i := range checked {
			columns[k] = append(columns[k], valueOf(&schema.Columns[i], row[k]))
		}
		if width > len(checked) && !math.IsNaN(row[width-1]) {
			groups[row[width-1]] = true
		} else {
			ungrouped++
		}
	}
	return columns, len(groups) + min(s.Sources, ungrouped)
}

// valueOf converts the first value of a column to NaN if the column is empty. An empty text starts
// with 0.
func valueOf(c *schemas.Column, first float64) float64 {
	if c.Kind == schemas.Text && first == 0 {
		return math.NaN()
	}
	return first
}

// DecodeSample decodes a sample of a file's rows from little-endian float64 values.
func DecodeSample(b []byte, s *schemas.Schema) (Sample, error) {
	size := 8 * max(len(Places(s)), 1)
	if len(b)%size != 0 || len(b) > size*maxRows {
		return Sample{}, fmt.Errorf("the sample takes %d bytes; expected up to %d whole rows of %d "+
			"bytes each", len(b), maxRows, size)
	}
	sample := Sample{Values: make([]float64, len(b)/8), Sources: len(b) / size}
	_, err := binary.Decode(b, binary.LittleEndian, sample.Values)
	return sample, err
}

// Sampler draws a uniform sample of bounded size from any number of rows (Vitter 1985, algorithm
// R). The same rows give the same sample.
type Sampler struct {
	places []int
	rng    *rand.Rand
	sample Sample
}

// NewSampler returns a Sampler for rows of the schema s.
func NewSampler(s *schemas.Schema) *Sampler {
	return &Sampler{places: Places(s), rng: rand.New(rand.NewPCG(1, 1))}
}

// Add offers rows to the sample. It does not retain them.
func (s *Sampler) Add(rows []schemas.Row) {
	for _, row := range rows {
		slot := s.sample.Sources
		s.sample.Sources++
		if slot < maxRows {
			s.sample.Values = append(s.sample.Values, make([]float64, len(s.places))...)
		} else if slot = s.rng.IntN(slot + 1); slot >= maxRows {
			continue
		}
		for k, at := range s.places {
			s.sample.Values[slot*len(s.places)+k] = row[at]
		}
	}
}

// Sample returns the sample of the rows so far.
func (s *Sampler) Sample() Sample { return s.sample }
