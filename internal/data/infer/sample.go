package infer

import (
	"math"
	"math/rand/v2"
	"slices"
	"strings"

	"choir.example/internal/data/schemas"
)

const (
	sampleRows  = 20_000  // maximum number of rows in the sample
	sampleCells = 1 << 19 // maximum number of values in the sample
	sampleBytes = 96      // sampled values are truncated to this length
)

// sampler draws a uniform reservoir sample of a file's rows (Vitter 1985, algorithm R) with a fixed
// seed. Each column's profile stores its own sampled values.
type sampler struct {
	slot int // index of the current row in the sample, or -1 if it is not sampled
	rng  *rand.Rand
}

// sampleRow decides whether the next row is sampled, and if so clears its slot in every column.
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
	if s.slot < 0 && !d.isJSON {
		return
	}
	for _, p := range d.columns {
		// The sample may have to shrink. Its row limit depends on the number of columns, which
		// grows when a JSON object has a new key.
		if len(p.sample) > limit {
			p.resize(limit)
		}
		if s.slot >= 0 && s.slot < len(p.sample) {
			p.sample[s.slot] = ""
		}
	}
}

// sampleSize returns the maximum number of rows in the sample.
func (d *drafter) sampleSize() int { return min(sampleRows, sampleCells/max(len(d.columns), 1)) }

// addToSample stores the value of a sampled row.
func (p *profile) addToSample(text string) {
	slot := p.sampler.slot
	if slot >= len(p.sample) {
		p.resize(slot + 1)
	}
	if len(text) > sampleBytes {
		text = strings.ToValidUTF8(text[:sampleBytes], "")
	}
	p.sample[slot] = strings.Clone(text)
}

// resize truncates the sample to the given number of rows, or pads it with missing values.
func (p *profile) resize(rows int) {
	if rows < len(p.sample) {
		clear(p.sample[rows:])
	}
	p.sample = append(p.sample, make([]string, max(0, rows-len(p.sample)))...)[:rows]
}

// sampled returns the sampled values parsed as the given kind. Missing and invalid values are NaN.
func (p *profile) sampled(kind schemas.Kind) []float64 {
	if kind == schemas.Numeric && p.measured != nil {
		return slices.Clone(p.measured)
	}
	numbers, s := make([]float64, len(p.sample)), p.candidate(kind).schema
	for i, text := range p.sample {
		if x, ok := p.probe.ShortNumber(text); ok && kind == schemas.Numeric {
			numbers[i] = x
		} else if p.probe.Read(s, text, numbers[i:i+1]) != nil {
			numbers[i] = math.NaN()
		}
	}
	return numbers
}

// distinct returns up to limit distinct values from the sample, without missing-value markers.
func (p *profile) distinct(limit int) (values []string) {
	seen := map[string]bool{"": true}
	for _, text := range p.sample {
		if len(values) >= limit {
			break
		}
		if !seen[text] && !schemas.IsMissingWord(text) {
			seen[text], values = true, append(values, text)
		}
	}
	return values
}

// hasSampled reports whether any value that distinct would return satisfies the predicate.
func (p *profile) hasSampled(is func(string) bool) bool {
	return slices.ContainsFunc(p.sample,
		func(text string) bool { return text != "" && !schemas.IsMissingWord(text) && is(text) })
}

// shareOf returns the fraction of values that satisfy the predicate. It returns 0 if values is
// empty.
func shareOf[T any](values []T, is func(T) bool) float64 {
	n := 0
	for _, v := range values {
		if is(v) {
			n++
		}
	}
	return float64(n) / float64(max(len(values), 1))
}
