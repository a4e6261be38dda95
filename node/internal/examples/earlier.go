package examples

import (
	"choir.example/internal/data/schemas"
	"choir.example/node/store"
)

// maxEarlierRows limits the rows from which a node's baselines and offset are estimated.
const maxEarlierRows = 1 << 14

// Earlier passes the newest training and validation rows in the training window that arrived up to
// a position. Unless `inputs` is true, only their labels are complete.
func (r *Reader) Earlier(last Mark, inputs bool, do func([]schemas.Row) error) error {
	return r.earlier(trainAndValidation, last, inputs, do)
}

// NewestTrainingLabels is like Earlier for the labels of the whole training split.
func (r *Reader) NewestTrainingLabels(do func([]schemas.Row)) error {
	return r.earlier(store.Train, Mark{Arrived: noDeadline}, false, func(rows []schemas.Row) error {
		do(rows)
		return nil
	})
}

func (r *Reader) earlier(
	part store.Part, last Mark, inputs bool, do func([]schemas.Row) error,
) error {
	from, err := r.startOf(r.train)
	if err != nil {
		return err
	}
	// A filter ends with a whole second, which may also have later rows.
	later, err := r.count(filter{part: part, from: from, first: last.Arrived,
		firstPosition: last.Place + 1, until: last.Arrived, raw: true})
	if err != nil {
		return err
	}
	gathers := inputs && r.gathers // otherwise, raw counts suffice, and avoid a scan of the table
	s, err := r.newest(filter{part: part, from: from, until: last.Arrived, raw: !gathers},
		maxEarlierRows+later.n)
	if err != nil || s.n == 0 {
		return err
	}
	s.raw, s.asTexts = false, !inputs
	s.skip = func(block, i int) bool { return Unseen{Release: last}.isTest(r, block, i) }
	if gathers {
		return s.each(false, func(rows []schemas.Row, _ [][]int32) error { return do(rows) })
	}
	return s.inOrder(r.rowsThatFit(min(r.maxBytes/8, inOrderBytes)), do)
}
