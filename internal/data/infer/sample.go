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
	slot int // place of the present row; -1 if it is not drawn
	rng  *rand.Rand
}

// sampleRow decides whether the next row joins the sample, and clears its place.
func (d *drafter) sampleRow() {
	s := &d.sampler
	if s.rng == nil {
		s.rng = rand.New(rand.NewPCG(1, 2))
	}
	limit := d.sampleSize()
	if s.slot = d.rows; s.slot >= limit {
		s.slot = s.rng.IntN(d.rows + 1)
	}
	if s.slot >= limit {
		s.slot = -1
	}
	for _, p := range d.columns {
		if len(p.sample) > limit { // JSON objects have brought more columns
			p.resize(limit)
		}
		if s.slot >= 0 && s.slot < len(p.sample) {
			p.sample[s.slot] = ""
		}
	}
}

// sampleSize returns the largest number of rows in the sample.
func (d *drafter) sampleSize() int { return min(sampleRows, sampleCells/max(len(d.columns), 1)) }

// addToSample puts a value into the sample, if its row is drawn.
func (p *profile) addToSample(text string) {
	if slot := p.sampler.slot; slot >= 0 {
		p.resize(max(slot+1, len(p.sample)))
		p.sample[slot] = strings.Clone(strings.ToValidUTF8(text[:min(len(text), sampleBytes)], ""))
	}
}

// resize cuts the sample to so many rows, or adds missing values.
func (p *profile) resize(rows int) {
	if rows < len(p.sample) {
		clear(p.sample[rows:])
	}
	p.sample = append(p.sample, make([]string, max(0, rows-len(p.sample)))...)[:rows]
}

// sampled returns the sample as numbers, read as a kind that fits; NaN for a missing value.
func (p *profile) sampled(kind schemas.Kind) []float64 {
	numbers, s := make([]float64, len(p.sample)), p.candidate(kind).schema
	for i, text := range p.sample {
		if p.probe.Read(s, text, numbers[i:i+1]) != nil {
			numbers[i] = math.NaN()
		}
	}
	return numbers
}

// distinct returns up to so many different values of the sample, without words for a missing one.
func (p *profile) distinct(limit int) (values []string) {
	seen := map[string]bool{"": true}
	for _, text := range p.sample {
		if !seen[text] && !schemas.IsMissingWord(text) && len(values) < limit {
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
