package schemas

import (
	"fmt"
	"math"
	"math/rand/v2"
	"slices"

	"choir.example/internal/encoding/canon"
)

// A job that encodes numbers by their quantiles (InputsPiecewise or InputsBins) appends extra
// statistics to the usual sums. First comes the number of rows in each class, if the label is a
// category. A histogram of each numeric column follows.

// classLen returns the number of class counts in the statistics.
func (s *Schema) classLen() int {
	if label := s.LabelColumn(); s.view.cuts() && label.Kind == Category {
		return len(label.Categories)
	}
	return 0
}

// histogramsLen returns the total number of counters in all histograms.
func (s *Schema) histogramsLen() int {
	if !s.view.cuts() {
		return 0
	}
	return s.numbers() * histogramLen
}

// collectView adds the rows to the class counts and histograms in sums.
func (s *Schema) collectView(sums []int64, rows []Row, places []int) {
	classes := s.classLen()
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
				s.view.countIn(sums, position(x, origin))
			}
		}
		sums = sums[histogramLen:]
	}
}

// setClasses validates the label's class counts and stores them as fractions.
func (t *Statistics) setClasses(counts []int64) error {
	var total int64
	for _, n := range counts {
		total += n
		if n < 0 || n > t.rows {
			return fmt.Errorf("a class count of %d is impossible for %d rows", n, t.rows)
		}
		t.labelShares = append(t.labelShares, float64(n)/float64(t.rows))
	}
	if len(counts) > 0 && total != t.rows {
		return fmt.Errorf("the class counts add up to %d; expected %d", total, t.rows)
	}
	return nil
}

// cutColumns sets the quantile boundaries (Pieces) of each numeric column that needs them. It gets
// the boundaries by calling `next` once for each such column, in order.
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

// cutAtQuantiles computes the quantile boundaries (Pieces) of each numeric column from the column's
// histogram.
func (t *Statistics) cutAtQuantiles(histograms []int64) error {
	v, numbers := t.schema.view, t.schema.numbers()
	return t.cutColumns(func(c *Column, values int64) (*Pieces, error) {
		histogram := histograms[:histogramLen]
		histograms = histograms[histogramLen:]
		if err := checkHistogram(histogram, values); err != nil {
			return nil, err
		}
		atoms := c.atomsOf(v, histogram, values)
		if values == 0 {
			atoms = []atom{{0, 1}}
		}
		if v.tails {
			return v.tailBinsOf(atoms, histogram, values), nil
		}
		if v.bins > 0 {
			return binsOf(atoms, v.bins), nil
		}
		return rampsOf(atoms, v.ramps, rampHeight(numbers, v.ramps)), nil
	})
}

// lists returns pointers to the fields of p that are serialised, in encoding order.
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
					r.Fail("%d is not a valid float32 bit pattern", bits)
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

// PiecesOf returns the Pieces of column i, or nil if it has none. The caller must not modify them.
func PiecesOf(t *Statistics, i int) *Pieces { return t.columns[i].pieces }

// WidthOf returns the number of model features that the schema's input encoding produces for column
// c.
func WidthOf(s *Schema, c *Column) int { return s.width(c) }

// LabelShares returns the fraction of rows in each label class, or nil if the fractions are
// unknown. They are always known for a boolean label, in the order false, true. For a category
// label, they are known only if the schema uses InputsPiecewise or InputsBins.
func (t *Statistics) LabelShares() []float64 { return slices.Clone(t.labelShares) }

// Rows returns the number of rows that the statistics sum over.
func (t *Statistics) Rows() int64 { return t.rows }

// changes reports whether the schema's input encoding (InputsPiecewise or InputsBins) encodes
// column c differently from the standard encoding.
func (s *Schema) changes(c *Column) bool {
	return s.hasQuantiles(c) || s.view.cuts() && c.choices() > 0
}

// viewFeatures writes one column's features for all rows to x, encoded for InputsPiecewise or
// InputsBins. The column's value is row[from], and the features of row k start at x[k*width].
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

// choose encodes a boolean or category value, given as the index i, as model inputs. It writes them
// to x, which must be zeroed.
func (v view) choose(i int, x []float32) {
	if v.bins > 0 {
		x[0] = float32(i + 1)
	} else {
		x[i] = 1
	}
}

// viewDraw draws a synthetic value for one column and writes its features to x, encoded for
// InputsPiecewise or InputsBins. Values are missing at the same rate as in the real rows.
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

// drawChoice samples a boolean or a category index. It returns -1 if the probabilities add up to
// less than 1, because of rounding, and the sample falls in the remainder.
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
