package examples

import (
	"slices"

	"choir.example/internal/data/schemas"
	"choir.example/node/store"
)

// Sample is like Each, but does not compute the rows' history features, which is most of the work.
// It returns copies of the rows that `take` selects, with those features.
func (r *Reader) Sample(
	part store.Part, do func(rows []schemas.Row), take func() bool,
) (sample []schemas.Row, err error) {
	s, err := r.used(part)
	if err != nil {
		return nil, err
	}
	usesIndex := s.usesIndex()
	s.withoutHistory = true
	err = s.each(false, func(rows []schemas.Row, _ [][]int32) error {
		do(rows)
		for _, row := range rows {
			if !take() {
				continue
			}
			if usesIndex {
				if err := s.fillHistory(row); err != nil {
					return &ReadError{err}
				}
			}
			sample = append(sample, slices.Clone(row))
		}
		return nil
	})
	return sample, err
}

// SampleUntil returns about a thousand of the training and validation rows that arrived up to the
// given position, converted to the reader's schema. It takes runs of consecutive rows from a few
// evenly spaced blocks, so its cost does not grow with the table. It does not encode texts.
func (r *Reader) SampleUntil(last Mark) (sample []schemas.Row, _ error) {
	const maxRows, maxBlocks = 1024, 16
	blocks := r.snapshot.Blocks()
	s := &rows{Reader: r, selection: selection{counts: make([]int32, blocks),
		filter: filter{part: trainAndValidation, from: earliest, until: last.Arrived, raw: true}}}
	n := min(blocks, maxBlocks)
	for i := range n {
		limit := (i + 1) * maxRows / n
		err := s.read(i*blocks/n, func(row schemas.Row, _ bool) {
			switch {
			case len(sample) >= limit:
			case r.terms == nil:
				sample = append(sample, slices.Clone(row))
			case r.terms.Into(r.converted, row):
				sample = append(sample, slices.Clone(r.converted))
			}
		})
		if err != nil {
			return nil, err
		}
	}
	return sample, nil
}
