package infer

import (
	"math"
	"math/rand/v2"
	"strings"

	"choir.example/internal/data/schemas"
)

const (
	sampleRows  = 20_000  // most rows in a sample
	sampleCells = 1 << 19 // most values in it
	sampleBytes = 96      // of each value
)

// sampler draws a uniform sample of a file's rows (Vitter 1985, algorithm R), the same one in every
// run. Each column holds its own part.
type sampler struct {
	slot   int // place of the present row; -1 if it is not drawn
	chance *rand.Rand
}

// draw decides whether the next row joins the sample, and clears its place.
func (d *drafting) draw() {
	s := &d.sampler
	if s.chance == nil {
		s.chance = rand.New(rand.NewPCG(1, 2))
	}
	most := d.sampleRoom()
	if s.slot = d.rows; s.slot >= most {
		s.slot = s.chance.IntN(d.rows + 1)
	}
	if s.slot >= most {
		s.slot = -1
	}
	for _, o := range d.columns {
		if len(o.sample) > most { // JSON objects have brought more columns
			o.resize(most)
		}
		if s.slot >= 0 && s.slot < len(o.sample) {
			o.sample[s.slot] = ""
		}
	}
}

// sampleRoom returns the largest number of rows in the sample.
func (d *drafting) sampleRoom() int { return min(sampleRows, sampleCells/max(len(d.columns), 1)) }

// keep puts a value into the sample, if its row is drawn.
func (o *observed) keep(text string) {
	if slot := o.sampler.slot; slot >= 0 {
		o.resize(max(slot+1, len(o.sample)))
		o.sample[slot] = strings.Clone(strings.ToValidUTF8(text[:min(len(text), sampleBytes)], ""))
	}
}

// resize cuts the sample to so many rows, or adds missing values.
func (o *observed) resize(rows int) {
	if rows < len(o.sample) {
		clear(o.sample[rows:])
	}
	o.sample = append(o.sample, make([]string, max(0, rows-len(o.sample)))...)[:rows]
}

// sampled returns the sample as numbers, read as a kind that fits; NaN for a missing value.
func (o *observed) sampled(kind schemas.Kind) []float64 {
	numbers, s := make([]float64, len(o.sample)), o.trial(kind).schema
	for i, text := range o.sample {
		if o.probe.Read(s, text, numbers[i:i+1]) != nil {
			numbers[i] = math.NaN()
		}
	}
	return numbers
}

// distinct returns up to so many different values of the sample, without words for a missing one.
func (o *observed) distinct(most int) (values []string) {
	seen := map[string]bool{"": true}
	for _, text := range o.sample {
		if !seen[text] && !schemas.IsMissingWord(text) && len(values) < most {
			seen[text], values = true, append(values, text)
		}
	}
	return values
}

// shareOf returns the share of values for which a function is true; 0 if there are none.
func shareOf[T any](values []T, is func(T) bool) float64 {
	n := 0
	for _, v := range values {
		if is(v) {
			n++
		}
	}
	return float64(n) / float64(max(len(values), 1))
}
