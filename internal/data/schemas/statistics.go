package schemas

import (
	"cmp"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"

	"choir.example/internal/encoding/canon"
)

// StatGrid is the fixed-point scale of column statistics. Each value is first scaled to [0, 1]
// using its column's range, and then stored in units of 2^-22.
//
// For 2^20 rows, the sum and the sum of squares stay below 2^43. Because they are integers, the
// sums of many nodes can be added exactly.
const StatGrid = 1 << 22

// StatLen returns the number of integers in a node's statistics. The columns other than the label
// come first, in order. The integers for each kind of column are:
//
//   - numeric: the count, the count of values at the minimum, the sum and the sum of squares
//   - category: one count per category
//   - boolean: the count, and the count of true values
//   - text with an encoder: a count and a vector, which Collect leaves at 0
//   - id or time: none, because these are not standardised
//
// The label comes next. A numeric or boolean label has the integers listed above, and any other
// label has only a count.
//
// The input encodings InputsPiecewise and InputsBins append more integers: the class counts if the
// label is a category, and a histogram of each numeric column.
func (s *Schema) StatLen() int { return s.standardLen() + s.classLen() + s.histogramsLen() }

func (s *Schema) standardLen() int {
	n := s.labelLen()
	for i := range s.Columns {
		if s.Columns[i].Name != s.Label {
			n += s.Columns[i].statLen()
		}
	}
	return n
}

func (c *Column) statLen() int {
	if c.describesAction() {
		return 0
	}
	switch c.Kind {
	case Numeric:
		return 4
	case Category:
		return len(c.Categories)
	case Boolean:
		return 2
	case Text:
		return min(c.Dim, 1) + c.Dim
	}
	return 0
}

// labelLen returns the number of integers in the label's statistics.
func (s *Schema) labelLen() int {
	switch c := &s.Columns[s.label()]; c.Kind {
	case Boolean, Numeric:
		return c.statLen()
	}
	return 1
}

func Collect(s *Schema, rows []Row) []int64 {
	sums, places := make([]int64, s.StatLen()), s.places()
	label, standardLen := s.LabelColumn(), s.standardLen()
	labelSums := sums[standardLen-s.labelLen():]
	// Rows may be scattered in memory. A chunk stays in the CPU cache while all columns read it.
	for chunk := range slices.Chunk(rows, collectRows) {
		at := 0
		for i := range s.Columns {
			c := &s.Columns[i]
			if n := c.statLen(); c.Name != s.Label && n > 0 {
				c.collect(sums[at:at+n], chunk, places[i], true)
				at += n
			}
		}
		if label.Kind == Boolean || label.Kind == Numeric {
			label.collect(labelSums, chunk, s.labelPlace(), false)
		} else {
			labelSums[0] += int64(len(chunk))
		}
		if s.view.cuts() {
			s.collectView(sums[standardLen:], chunk, places)
		}
	}
	return sums
}

// collectRows is the number of rows in a chunk of Collect.
const collectRows = 512

// collect adds the column's values, which are at index `place` of each row, to its sums.
func (c *Column) collect(sums []int64, rows []Row, place int, skipsMissing bool) {
	low, span := c.scaling()
	for _, row := range rows {
		x := row[place]
		if skipsMissing && math.IsNaN(x) {
			continue
		}
		switch c.Kind {
		case Numeric:
			v := (c.transform(x) - low) / span
			sums[0]++
			if x == c.Min {
				sums[1]++
			}
			sums[2] += int64(math.RoundToEven(v * StatGrid))
			sums[3] += int64(math.RoundToEven(v * v * StatGrid))
		case Category:
			sums[int(x)]++
		case Boolean:
			sums[0]++
			sums[1] += int64(x)
		}
	}
}

// Statistics holds column statistics summed over the nodes, and the parameters derived from them
// for standardising columns and for generating synthetic rows.
type Statistics struct {
	schema      *Schema
	sums        []int64 // the summed statistics, without histograms
	rows        int64
	columns     []columnStats
	labelShares []float64
	target      columnStats // statistics of the label, if it is numeric
}

type columnStats struct {
	low, span float64   // for a numeric column: start and width of its range, after any transform
	mean, std float64   // for a numeric column: mean and standard deviation after scaling to [0, 1]
	zeros     float64   // for a numeric column: fraction of values that equal the minimum
	midMean   float64   // for a numeric column: mean of the values above the minimum
	midStd    float64   //
	shares    []float64 // fraction of rows in each category, or fraction of true in a boolean column
	pixel     bool      // true if the column is an image pixel, which is not standardised
	values    int64     // number of rows in which the value is not missing
	pieces    *Pieces   // for a numeric column: its quantile boundaries; nil for standard inputs
	centre    []float32 // for an encoded text column: mean embedding; nil if it is not centred
	// `gap` is the value with which an imported model replaces a missing input. It applies only to
	// raw inputs. If it is nil, the default fill value is used.
	gap *float32
}

// maxStatRows is the maximum number of rows in statistics. It keeps every sum below 2^62.
const maxStatRows = 1 << 40

func NewStatistics(s *Schema, sums []int64) (*Statistics, error) {
	if err := s.checkLen(sums, s.StatLen()); err != nil {
		return nil, err
	}
	n := len(sums) - s.histogramsLen()
	t, err := fromSums(s, sums[:n])
	if err == nil {
		err = t.cutAtQuantiles(sums[n:])
	}
	if err != nil {
		return nil, err
	}
	return t, nil
}

func (s *Schema) checkLen(sums []int64, want int) error {
	if len(sums) != want {
		return fmt.Errorf("statistics of schema %s: got %d sums; expected %d", s.Name, len(sums), want)
	}
	return nil
}

// fromSums builds a Statistics from the summed column statistics, without their histograms. It does
// not compute quantile boundaries (Pieces), so the caller must add them if they are needed.
func fromSums(s *Schema, sums []int64) (_ *Statistics, err error) {
	t := &Statistics{schema: s, sums: slices.Clone(sums)}
	sums, classes := sums[:s.standardLen()], sums[s.standardLen():]
	label := sums[len(sums)-s.labelLen():]
	rows, ones := label[0], int64(0)
	if s.LabelColumn().Kind == Boolean {
		ones = label[1]
	}
	if rows <= 0 || rows > maxStatRows {
		return nil, fmt.Errorf("statistics of schema %s: got %d rows; expected 1 to %d",
			s.Name, rows, int64(maxStatRows))
	}
	if ones < 0 || ones > rows {
		return nil, fmt.Errorf("statistics of schema %s: %d positive labels are impossible for %d rows",
			s.Name, ones, rows)
	}
	switch t.rows = rows; s.LabelColumn().Kind {
	case Boolean:
		err = t.setClasses([]int64{rows - ones, ones})
	case Category:
		err = t.setClasses(classes)
	case Numeric:
		t.target, err = s.LabelColumn().standard(label, rows)
		if IsRaw(s) && s.LabelColumn().LongTail {
			t.target = t.target.withoutLogarithm(s.LabelColumn())
		}
	}
	if err != nil {
		return nil, fmt.Errorf("statistics of label %s: %w", s.Label, err)
	}
	at := 0
	for i := range s.Columns {
		c := &s.Columns[i]
		if c.Name == s.Label || c.describesAction() {
			t.columns = append(t.columns, columnStats{})
			continue
		}
		cs, err := c.standard(sums[at:at+c.statLen()], rows)
		if err != nil {
			return nil, fmt.Errorf("statistics of column %s: %w", c.Name, err)
		}
		if c.Kind == Numeric && s.Image != nil {
			cs.pixel, cs.mean, cs.std = true, 0, 1
		}
		t.columns = append(t.columns, cs)
		at += c.statLen()
	}
	t.standardiseLevels()
	return t, nil
}

// standard validates a column's sums and returns its statistics, including the parameters for
// standardising a numeric column.
func (c *Column) standard(sums []int64, rows int64) (columnStats, error) {
	cs, err := c.statistics(sums, rows)
	if c.Kind == Numeric {
		cs.low, cs.span = c.scaling()
	}
	return cs, err
}

func (c *Column) statistics(sums []int64, rows int64) (columnStats, error) {
	if c.Dim > 0 {
		return vectorStatistics(sums, rows)
	}
	for i, v := range sums {
		if v < 0 || v > rows*StatGrid || (c.Kind != Numeric || i < 2) && v > rows {
			return columnStats{}, fmt.Errorf("the sum at index %d is %d, which is impossible for %d rows",
				i, v, rows)
		}
	}
	switch c.Kind {
	case ID, Text, Sequence, Time, Key, Image:
		return columnStats{}, nil
	case Numeric:
		if err := checkNumeric(sums); err != nil {
			return columnStats{}, err
		}
		return numericStatistics(sums), nil
	case Category:
		var total int64
		for _, v := range sums {
			total += v
		}
		if total > rows {
			return columnStats{}, fmt.Errorf("the category counts add up to %d, but there are only %d rows",
				total, rows)
		}
		cs := columnStats{shares: make([]float64, len(sums)), values: total}
		for i, v := range sums {
			cs.shares[i] = float64(v) / float64(max(total, 1))
		}
		return cs, nil
	}
	if sums[1] > sums[0] {
		return columnStats{}, fmt.Errorf("the count of true values is %d; expected at most %d, the "+
			"count of all values",
			sums[1], sums[0])
	}
	return columnStats{values: sums[0],
		shares: []float64{float64(sums[1]) / float64(max(sums[0], 1))}}, nil
}

// checkNumeric returns an error if the sums of a numeric column are impossible. Values are scaled
// to [0, 1], so a value at the minimum adds 0 to the sum and any other value adds at most StatGrid.
// The sum of squares cannot exceed the sum, because v² ≤ v holds in [0, 1] even after rounding.
func checkNumeric(sums []int64) error {
	count, atMin, sum, squares := sums[0], sums[1], sums[2], sums[3]
	switch {
	case atMin > count:
		return fmt.Errorf("the count of values at the minimum is %d; expected at most %d, the count of "+
			"all values", atMin, count)
	case sum > (count-atMin)*StatGrid:
		return fmt.Errorf("the sum %d is too large for a column with only %d values above its minimum",
			sum, count-atMin)
	case squares > sum:
		return fmt.Errorf("the sum of squares %d exceeds the sum %d", squares, sum)
	}
	return nil
}

// resolution is the smallest variance that the fixed-point sums can distinguish from rounding
// error.
//
// The variance is mean(x²) - mean(x)², with x in [0, 1]. Rounding changes each x and each x² by at
// most 0.5 fixed-point units. The first term is therefore off by at most 0.5 units, and the second
// by at most 1 unit. Together that makes 1.5 units.
const resolution = 1.5 / StatGrid

// numericStatistics computes the mean and standard deviation for standardising a column. A constant
// column gets a standard deviation of 1, so that it standardises to zero.
//
// If a column's declared range is far too wide, its variance can be smaller than the rounding error
// (`resolution`). The variance is then raised to `resolution`.
func numericStatistics(sums []int64) columnStats {
	n := float64(max(sums[0], 1))
	above := float64(max(sums[0]-sums[1], 1))
	sum, squares := float64(sums[2])/StatGrid, float64(sums[3])/StatGrid
	cs := columnStats{mean: sum / n, zeros: float64(sums[1]) / n, midMean: sum / above,
		values: sums[0]}
	cs.std = math.Sqrt(max(squares/n-float64(cs.mean*cs.mean), resolution))
	cs.midStd = math.Sqrt(max(squares/above-float64(cs.midMean*cs.midMean), 0))
	if constant := sums[0] == 0 || sums[2]%sums[0] == 0 && sums[3]%sums[0] == 0; constant &&
		cs.std*cs.std <= 2*resolution {
		cs.std = 1
	}
	return cs
}

// Schema returns the schema that the statistics belong to.
func (t *Statistics) Schema() *Schema { return t.schema }

// Encode returns the canonical encoding of the statistics. The format has three versions:
//
//   - Version 1 is for standard inputs, and holds only the sums.
//   - Version 2 is for other input encodings. It adds the name of the input encoding, and stores
//     quantile boundaries instead of histograms.
//   - Version 3 also stores the values with which a model replaces missing inputs.
func (t *Statistics) Encode() []byte {
	var w canon.Writer
	switch {
	case t.schema.view == view{}:
		w.Uint(1)
	case t.gapColumns() != nil:
		w.Uint(3)
		w.String(t.schema.Inputs())
	default:
		w.Uint(2)
		w.String(t.schema.Inputs())
	}
	w.Uint(uint64(len(t.sums)))
	for _, v := range t.sums {
		w.Int(v)
	}
	t.writePieces(&w)
	t.writeGaps(&w)
	return w.Buf
}

// DecodeStatistics decodes the output of [Statistics.Encode] for the same schema. The result uses
// the input encoding (see [Schema.WithInputs]) that is recorded in the data, even if s has a
// different one.
func DecodeStatistics(s *Schema, b []byte) (*Statistics, error) {
	r, inputs := canon.NewReader(b), ""
	v := r.Uint()
	switch {
	case v == 2 || v == 3:
		inputs = r.String()
		if inputs == "" || inputs == InputsStandard {
			r.Fail("statistics for inputs: standard must use encoding version 1, not version 2 or 3")
		}
	case v != 1 && r.Err() == nil:
		return nil, fmt.Errorf("decode statistics: unknown version %d", v)
	}
	s, err := s.WithInputs(inputs)
	if err != nil {
		// Use %v rather than %w, so that the error is not reported as an invalid user setting.
		return nil, fmt.Errorf("decode statistics: %v", err)
	}
	var sums []int64
	for n := r.Len(1); len(sums) < n && r.Err() == nil; {
		sums = append(sums, r.Int())
	}
	if r.Err() != nil {
		return nil, fmt.Errorf("decode statistics: %w", r.Err())
	}
	if err := s.checkLen(sums, s.StatLen()-s.histogramsLen()); err != nil {
		return nil, err
	}
	t, err := fromSums(s, sums)
	if err != nil {
		return nil, err
	}
	err = t.readPieces(r)
	if v == 3 {
		t.readGaps(r)
	}
	if err := cmp.Or(err, r.Close()); err != nil {
		return nil, fmt.Errorf("decode statistics: %w", err)
	}
	return t, nil
}

// Features writes the row's features to x, which must have length Schema.Features. By default,
// columns are encoded as follows:
//
//   - A number is standardised with the federation's statistics. A missing number becomes the mean.
//   - A category is one-hot encoded.
//   - A boolean is 0 or 1.
//   - An id is an integer index into an embedding.
//   - A missing category, boolean or id becomes 0.
//   - A time is omitted.
//
// Schema.WithInputs selects other encodings.
func (t *Statistics) Features(row Row, x []float32) { t.RowFeatures([]Row{row}, x) }

// RowFeatures writes the features of all rows to x in row-major order. It processes one column at a
// time, which is several times faster for many rows.
func (t *Statistics) RowFeatures(rows []Row, x []float32) {
	clear(x)
	width := t.schema.Features()
	for from := 0; from < len(rows); from += chunkRows {
		t.chunkFeatures(rows[from:min(from+chunkRows, len(rows))], x[from*width:], width)
	}
}

// chunkRows is the number of rows processed together. It is small enough for them to stay in the
// CPU cache.
const chunkRows = 128

func (t *Statistics) chunkFeatures(rows []Row, x []float32, width int) {
	at, from := 0, 0
	for i := range t.schema.Columns {
		c := &t.schema.Columns[i]
		n := c.values()
		if t.schema.hasFeatures(c) && c.Feature() {
			switch {
			case t.schema.passesText(c):
				textFeatures(rows, from, x[at:], width)
			case c.KeepsText():
				t.columns[i].keptFeatures(c, rows, from, x[at:], width)
			case t.schema.isRaw(c):
				t.rawFeatures(i, rows, from, x[at:], width)
			case t.schema.changes(c):
				t.columns[i].viewFeatures(t.schema.view, rows, from, x[at:], width)
			default:
				t.columns[i].features(c, rows, from, n, x[at:], width)
			}
			at += t.schema.width(c)
		}
		from += n
	}
}

// Standardisation returns the parameters with which Features standardises numeric column i. The
// feature is (t(x) - shift)·scale, where t(x) is log(1+x) for a LongTail column and x otherwise.
func (t *Statistics) Standardisation(i int) (shift, scale float64) {
	c, cs := &t.schema.Columns[i], t.columns[i]
	low, width := c.transform(c.Min), c.transform(c.Max)-c.transform(c.Min)
	return low + cs.mean*width, 1 / (width * cs.std)
}

// features writes one column's features for all rows to x. `width` is the row stride of x. In each
// input row, the column's values are row[from:from+n].
func (cs *columnStats) features(c *Column, rows []Row, from, n int, x []float32, width int) {
	switch c.Kind {
	case Image:
		c.imageFeatures(rows, from, x, width)
	case Text, Sequence:
		for k, row := range rows {
			for j, id := range row[from : from+n] {
				x[k*width+j] = float32(id)
			}
		}
	case Numeric:
		// Scale pixels to [0, 1]. The result must be bit-identical to the features of an image data
		// set.
		if cs.pixel {
			share := float32(1 / cs.span)
			for k, row := range rows {
				if v := row[from]; !math.IsNaN(v) {
					x[k*width] = float32(v-cs.low) * share
				}
			}
			return
		}
		for k, row := range rows {
			if v := row[from]; !math.IsNaN(v) {
				x[k*width] = float32(((c.transform(v)-cs.low)/cs.span - cs.mean) / cs.std)
			}
		}
	case Category:
		for k, row := range rows {
			if v := row[from]; !math.IsNaN(v) {
				x[k*width+int(v)] = 1
			}
		}
	default:
		for k, row := range rows {
			if v := row[from]; !math.IsNaN(v) {
				x[k*width] = float32(v)
			}
		}
	}
}

// Matrix returns the features of all rows in row-major order, and their labels. Numeric labels are
// standardised like numeric features.
func (t *Statistics) Matrix(rows []Row) (x, y []float32) {
	n := t.schema.Features()
	x, y = make([]float32, len(rows)*n), make([]float32, len(rows))
	t.RowFeatures(rows, x)
	t.RowLabels(rows, y)
	return x, y
}

// EachBatch passes the result of Matrix to the callback, for at most `batch` rows at a time.
// `first` is the index of the batch's first row. The callback must not retain x or y.
func EachBatch(t *Statistics, rows []Row, batch int, do func(first int, x, y []float32)) {
	width := t.schema.Features()
	batch = min(batch, len(rows))
	x, y := make([]float32, batch*width), make([]float32, batch)
	for first := 0; first < len(rows); first += batch {
		n := min(len(rows)-first, batch)
		t.RowFeatures(rows[first:][:n], x[:n*width])
		t.RowLabels(rows[first:][:n], y[:n])
		do(first, x[:n*width], y[:n])
	}
}

// RowLabels writes the label of each row to y, encoded as in Matrix.
func (t *Statistics) RowLabels(rows []Row, y []float32) {
	label, place := TargetOf(t.schema), t.schema.labelPlace()
	switch label.Kind {
	case Numeric:
		clear(y)
		t.target.features(label, rows, place, 1, y, 1)
	case Text: // it is among the features
		clear(y)
	default:
		for i, row := range rows {
			y[i] = float32(row[place])
		}
	}
}

// TargetScale returns the shift and scale that undo a label's standardisation: a standardised label
// y becomes y·scale + shift.
//
// Statistics.Value applies this formula. For a LongTail label, it then also inverts log(1+x),
// unless the schema uses raw inputs.
func (t *Statistics) TargetScale() (shift, scale float64) {
	cs := &t.target
	return cs.low + float64(cs.mean*cs.span), cs.std * cs.span
}

// Value converts a standardised numeric label back to its original scale, clamped to the label's
// range.
func (t *Statistics) Value(y float32) float64 {
	c := TargetOf(t.schema)
	shift, scale := t.TargetScale()
	x := float64(float64(y)*scale) + shift
	if c.LongTail {
		x = math.Expm1(x)
	}
	return min(max(x, c.Min), c.Max)
}

// Synthetic draws n rows of features, sampling each column independently from its marginal
// distribution. It uses only the summed statistics, never a private row.
//
//   - A numeric column takes its minimum value as often as it does in the real data. Other values
//     are drawn from a normal distribution fitted to the values above the minimum, and clamped to
//     the column's range.
//   - With piecewise or binned inputs, numeric columns follow their quantiles instead, and values
//     may be missing.
//   - Categories and booleans follow their observed frequencies.
//   - Ids have no statistics and are drawn uniformly, independently for each position of a text or
//     sequence.
//
// Clamping slightly changes the moments of a skewed column. In the built-in data, the change is at
// most a tenth of a standard deviation. Using a Beta distribution with the exact moments did not
// improve distilled students.
func (t *Statistics) Synthetic(n int, seed uint64) []float32 {
	rng := rand.New(rand.NewPCG(seed, 0x73796e7468))
	width := t.schema.Features()
	x := make([]float32, n*width)
	for r := range n {
		row := x[r*width : (r+1)*width]
		at := 0
		for i := range t.schema.Columns {
			c := &t.schema.Columns[i]
			switch {
			case !t.schema.hasFeatures(c) || !c.Feature():
				continue
			case c.Name == t.schema.Label: // it is empty, as in a prediction
			case t.schema.passesText(c):
				drawText(rng, row[at:])
			case t.schema.isRaw(c):
				row[at] = t.rawDraw(i, rng)
			case t.schema.changes(c):
				t.columns[i].viewDraw(t, c, rng, row[at:])
			default:
				t.columns[i].draw(c, rng, row[at:at+c.width()])
			}
			at += t.schema.width(c)
		}
	}
	return x
}

// drawScaled draws a number, scaled to [0, 1].
func (cs *columnStats) drawScaled(rng *rand.Rand) float64 {
	if rng.Float64() < cs.zeros {
		return 0
	}
	return min(max(cs.midMean+rng.NormFloat64()*cs.midStd, 0), 1)
}

func (cs *columnStats) draw(c *Column, rng *rand.Rand, x []float32) {
	switch c.Kind {
	case Numeric:
		x[0] = float32((cs.drawScaled(rng) - cs.mean) / cs.std)
	case Category:
		u := rng.Float64()
		for i, share := range cs.shares {
			if u -= share; u < 0 {
				x[i] = 1
				return
			}
		}
	case Boolean:
		if rng.Float64() < cs.shares[0] {
			x[0] = 1
		}
	case Image:
		for k := range x {
			x[k] = rng.Float32()
		}
	case ID:
		x[0] = float32(int(c.Min) + rng.IntN(int(c.Max-c.Min)+1))
	case Text, Sequence:
		if c.Encoder != "" {
			drawVector(rng, x)
			return
		}
		for k := range x {
			x[k] = float32(1 + rng.IntN(max(c.Buckets, int(c.Max))))
		}
	}
}
