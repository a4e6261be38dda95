package schemas

import (
	"fmt"
	"math"
	"math/rand/v2"
	"slices"

	"choir.example/internal/encoding/canon"
)

// The statistics of a view have more sums behind the standard ones: the count of each class of a
// category label, and a histogram of each number.

// classLen is the number of counts of classes.
func (s *Schema) classLen() int {
	if label := s.LabelColumn(); s.view.cuts() && label.Kind == Category {
		return len(label.Categories)
	}
	return 0
}

// histogramsLen is the number of counts in all histograms.
func (s *Schema) histogramsLen() int {
	if !s.view.cuts() {
		return 0
	}
	return s.numbers() * histogramLen
}

// collectView adds rows to the sums behind the standard ones.
func (s *Schema) collectView(sums []int64, rows []Row) {
	places, classes := s.places(), s.classLen()
	label := places[s.label()]
	if classes > 0 {
		for _, row := range rows {
			sums[int(row[label])]++
		}
	}
	sums = sums[classes:]
	for i := range s.Columns {
		if !s.hasQuantiles(&s.Columns[i]) {
			continue
		}
		origin := s.Columns[i].origin()
		for _, row := range rows {
			if x := row[places[i]]; !math.IsNaN(x) {
				countIn(sums, position(x, origin))
			}
		}
		sums = sums[histogramLen:]
	}
}

// setClasses checks the counts of a category label's classes, and keeps their shares.
func (t *Statistics) setClasses(counts []int64) error {
	var total int64
	for _, n := range counts {
		total += n
		if n < 0 || n > t.rows {
			return fmt.Errorf("a class has %d of %d rows", n, t.rows)
		}
		t.labelShares = append(t.labelShares, float64(n)/float64(t.rows))
	}
	if len(counts) > 0 && total != t.rows {
		return fmt.Errorf("its classes have %d rows, want %d", total, t.rows)
	}
	return nil
}

// cutColumns gives pieces to each column that needs them, in order.
func (t *Statistics) cutColumns(next func(c *Column, values int64) (*Pieces, error)) error {
	for i := range t.schema.Columns {
		c, cs := &t.schema.Columns[i], &t.columns[i]
		if !t.schema.hasQuantiles(c) {
			continue
		}
		p, err := next(c, cs.values)
		if err != nil {
			return fmt.Errorf("statistics of column %s: %w", c.Name, err)
		}
		p.Origin, cs.pieces = c.origin(), p
		if cs.values < t.rows {
			p.Missing = 1
		}
	}
	return nil
}

// cutAtQuantiles makes the pieces from the histograms.
func (t *Statistics) cutAtQuantiles(histograms []int64) error {
	v, numbers := t.schema.view, t.schema.numbers()
	return t.cutColumns(func(c *Column, values int64) (*Pieces, error) {
		histogram := histograms[:histogramLen]
		histograms = histograms[histogramLen:]
		if err := checkHistogram(histogram, values); err != nil {
			return nil, err
		}
		atoms := c.atomsOf(histogram, values)
		if values == 0 {
			atoms = []atom{{0, 1}}
		}
		if v.bins > 0 {
			return binsOf(atoms, v.bins), nil
		}
		return rampsOf(atoms, v.ramps, rampHeight(numbers, v.ramps)), nil
	})
}

// lists returns what an encoding holds of pieces.
func (p *Pieces) lists() []*[]float32 {
	return []*[]float32{&p.Edges, &p.Centres, &p.Slopes, &p.shares}
}

func (t *Statistics) writePieces(w *canon.Writer) {
	for i := range t.columns {
		if t.columns[i].pieces == nil {
			continue
		}
		for _, list := range t.columns[i].pieces.lists() {
			w.Uint(uint64(len(*list)))
			for _, x := range *list {
				w.Uint(uint64(math.Float32bits(x)))
			}
		}
	}
}

func (t *Statistics) readPieces(r *canon.Reader) error {
	return t.cutColumns(func(*Column, int64) (*Pieces, error) {
		p := &Pieces{}
		for _, list := range p.lists() {
			for range r.Len(1) {
				bits := r.Uint()
				if bits > math.MaxUint32 {
					r.Fail("%d is no float32", bits)
				}
				*list = append(*list, math.Float32frombits(uint32(bits)))
			}
		}
		if r.Err() != nil {
			return nil, r.Err()
		}
		if err := p.check(t.schema.view); err != nil {
			return nil, err
		}
		p.tabulate()
		return p, nil
	})
}

// PiecesOf returns the pieces of column i, or nil if it has none. They must not be changed.
func PiecesOf(t *Statistics, i int) *Pieces { return t.columns[i].pieces }

// WidthOf returns the number of a column's features.
func WidthOf(s *Schema, c *Column) int { return s.width(c) }

// LabelShares returns the share of each class among the rows: of no and yes for a boolean label,
// and of each category if the inputs are piecewise or bins. Otherwise it is nil.
func (t *Statistics) LabelShares() []float64 { return slices.Clone(t.labelShares) }

// Rows returns the number of rows that the statistics sum over.
func (t *Statistics) Rows() int64 { return t.rows }

// changes reports whether a column has ramps, bins or the one-hot of such a view.
func (s *Schema) changes(c *Column) bool {
	return s.hasQuantiles(c) || s.view.cuts() && c.choices() > 0
}

// viewFeatures is features for a column that the view changes.
func (cs *columnStats) viewFeatures(v view, rows []Row, from int, x []float32, width int) {
	if cs.pieces != nil {
		cs.pieces.writeRows(v, rows, from, x, width)
		return
	}
	for k, row := range rows {
		if value := row[from]; !math.IsNaN(value) {
			v.choose(int(value), x[k*width:])
		}
	}
}

// choose writes the inputs for a boolean or the index of a category into zeros.
func (v view) choose(i int, x []float32) {
	if v.bins > 0 {
		x[0] = float32(i + 1)
	} else {
		x[i] = 1
	}
}

// viewDraw is draw for a column that the view changes. Values are missing as often as in the rows.
func (cs *columnStats) viewDraw(t *Statistics, c *Column, rng *rand.Rand, x []float32) {
	v, missing := t.schema.view, rng.Int64N(t.rows) >= cs.values
	switch {
	case missing && cs.pieces != nil && v.ramps > 0:
		x[v.ramps] = cs.pieces.Missing
	case missing:
	case cs.pieces != nil:
		cs.pieces.write(v, cs.pieces.draw(rng), x)
	default:
		if i := cs.drawChoice(c, rng); i >= 0 {
			v.choose(i, x)
		}
	}
}

// drawChoice draws a boolean or the index of a category. It is -1 if rounding left no share for it.
func (cs *columnStats) drawChoice(c *Column, rng *rand.Rand) int {
	shares := cs.shares
	if c.Kind == Boolean {
		shares = []float64{1 - shares[0], shares[0]}
	}
	u := rng.Float64()
	for i, share := range shares {
		if u -= share; u < 0 {
			return i
		}
	}
	return -1
}
