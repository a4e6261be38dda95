package drift

import (
	"cmp"
	"math"
	"slices"

	"choir.example/internal/data/schemas"
	"choir.example/internal/eval"
)

// Some columns vary naturally over time: prices are seasonal, and the weather is the same for a
// whole day. To measure this variation, the training rows are split into blocks of consecutive
// rows, and each block is compared with all training rows. New rows count as drifted only if they
// differ from the training rows by far more than most blocks do.
const (
	blockRows = 64
	maxBlocks = 64
	// minReferenceRows is the minimum number of training rows that a node needs in order to measure
	// drift against its own rows. With fewer rows, it measures drift against the federation's
	// statistics.
	minReferenceRows = 4 * blockRows
	// margin sets how far drift must exceed normal variation to raise an alert. Normal variation is
	// the 90th percentile of the drift measured on blocks of the training rows. A column's alert
	// threshold is that percentile plus this margin.
	margin = .3
	// federationThreshold is the alert threshold for a node that measures drift against the
	// federation's statistics rather than its own rows. It is high enough that normal differences
	// between nodes raise no alert.
	federationThreshold = .85

	maxEdges = 16
	// maxGroups is the maximum number of histogram bins for the known values of a category column.
	// Rare categories share one bin.
	maxGroups = 12
)

// Builder builds a Reference from a sample of the training rows.
type Builder struct {
	stats   *schemas.Statistics
	watched []int
	stride  int // the sample contains every n-th block of rows, where n is this value
	rows    int // number of calls to Wants so far
	values  []float64
}

// NewBuilder returns a Builder that uses a release's column statistics. `rows` is the total number
// of training rows. Call [Builder.Wants] once for each training row.
func NewBuilder(stats *schemas.Statistics, rows int) *Builder {
	return &Builder{stats: stats, watched: Watched(stats.Schema()),
		stride: rows/(blockRows*maxBlocks) + 1}
}

// Wants advances to the next row and reports whether it belongs to the sample. If it does, call
// Add.
func (b *Builder) Wants() bool {
	b.rows++
	return (b.rows-1)/blockRows%b.stride == 0
}

// Add adds one row's values for the columns that Watched returns.
func (b *Builder) Add(values []float64) { b.values = append(b.values, values...) }

// Reference builds the reference distribution from the rows that were added.
func (b *Builder) Reference() *Reference {
	schema, width := b.stats.Schema(), len(b.watched)
	r := &Reference{}
	for i, at := range b.watched {
		c := &schema.Columns[at]
		ref := columnReference{name: c.Name, numeric: c.Kind == schemas.Numeric,
			boolean: c.Kind == schemas.Boolean, label: c.Name == schema.Label}
		if len(b.values) >= minReferenceRows*width {
			ref.fitRows(c, b.values[i:], width)
			if ref.label && ref.boolean {
				ref.minorityShare = 1 - slices.Max(ref.shares)
			}
		} else {
			ref.fitStatistics(c, b.stats.Seen(at), b.stats.Rows())
		}
		r.columns = append(r.columns, ref)
	}
	return r
}

// fitRows computes a column's reference distribution and alert thresholds from the node's own
// training rows. The column's values are values[0], values[stride], values[2*stride] and so on.
func (r *columnReference) fitRows(c *schemas.Column, values []float64, stride int) {
	var present []float64
	for i := 0; i < len(values); i += stride {
		if !math.IsNaN(values[i]) {
			present = append(present, values[i])
		}
	}
	slices.Sort(present)
	switch {
	case r.numeric && len(present) > 0:
		for k := range maxEdges + 1 {
			r.edges = append(r.edges, present[k*(len(present)-1)/maxEdges])
		}
		r.edges = slices.Compact(r.edges)
	case c.Kind == schemas.Boolean || c.Kind == schemas.Category:
		counts := make([]float64, max(len(c.Categories), 2))
		for _, x := range present {
			counts[int(x)]++
		}
		r.groupCategories(counts)
	}
	r.shares = r.histogram(values, stride)
	var distances, missingShares []float64
	for from, size := 0, blockRows*stride; from+size-stride < len(values); from += size {
		shares := r.histogram(values[from:min(from+size, len(values))], stride)
		drift, _ := r.distance(shares)
		distances, missingShares = append(distances, drift), append(missingShares, shares[0])
	}
	r.threshold = eval.UpperQuantile(distances, .9) + margin
	r.missingThreshold = eval.UpperQuantile(missingShares, .9) + margin
}

// groupCategories assigns a separate bin to each of the most frequent categories. The rarer
// categories share bin 1, and categories that never occurred share the last bin.
func (r *columnReference) groupCategories(counts []float64) {
	order := make([]int, len(counts))
	for i := range order {
		order[i] = i
	}
	slices.SortStableFunc(order, func(a, b int) int { return cmp.Compare(counts[b], counts[a]) })
	r.groups = make([]uint8, len(counts))
	for rank, category := range order {
		switch {
		case counts[category] <= 0:
			r.groups[category] = maxGroups + 1
		case rank+2 <= maxGroups:
			r.groups[category] = uint8(rank + 2)
		default:
			r.groups[category] = 1
		}
	}
}

// fitStatistics computes a column's reference distribution from the federation's statistics. `rows`
// is the number of rows that the statistics cover. If the statistics lack quantiles, a number
// counts as drifted only if it is more than three standard deviations from the mean.
func (r *columnReference) fitStatistics(c *schemas.Column, seen schemas.Seen, rows int64) {
	r.threshold, r.missingThreshold = federationThreshold, math.Inf(1)
	if rows <= 0 || seen.Values <= 0 || !r.numeric && seen.Shares == nil {
		return
	}
	var shares []float64 // fraction of non-missing values in each bin, starting at bin 1
	switch {
	case !r.numeric:
		r.groupCategories(seen.Shares)
		shares = make([]float64, maxGroups+1)
		for category, share := range seen.Shares {
			shares[r.groups[category]-1] += share
		}
	case seen.Quantiles != nil:
		shares = []float64{0}
		for _, q := range seen.Quantiles {
			r.edges, shares = append(r.edges, q.Value), append(shares, q.At, q.Above)
		}
	default:
		reach := 3 * math.Sqrt(seen.Variance+seen.Blur)
		r.edges, shares = []float64{seen.Mean - reach, seen.Mean + reach}, []float64{0, 0, 1}
		if c.LongTail {
			r.edges = []float64{math.Expm1(r.edges[0]), math.Expm1(r.edges[1])}
		}
	}
	present := min(float64(seen.Values)/float64(rows), 1)
	r.shares = make([]float64, r.bins())
	r.shares[0] = 1 - present
	for k, share := range shares {
		r.shares[k+1] = present * share
	}
}
