// Package drift detects data drift: it compares the columns of new rows and prediction requests
// with the rows that a release was trained on.
//
//	b := drift.NewBuilder(release.Statistics, rows)
//	if b.Wants() { // for each training row of the release, oldest first
//		b.Add(values)
//	}
//	columns := b.Reference().Compare(&sample, false)
//
// Drift is the fraction of values that would have to change for the two distributions to match: the
// Kolmogorov-Smirnov distance for numbers, and the total variation distance for categories. Missing
// values form a bin of their own. Because nodes differ from each other, a node uses its own rows as
// the reference if it has enough of them.
package drift

import (
	"cmp"
	"math"
	"slices"

	"choir.example/internal/data/schemas"
)

// Column is the result of the drift check for one column. It contains no values from the data.
type Column struct {
	Name       string  `json:"name"`
	Missing    float64 `json:"missing,omitempty"`      // fraction of rows without a value
	Unknown    float64 `json:"unknown,omitempty"`      // fraction with an unknown category or id
	OutOfRange float64 `json:"out_of_range,omitempty"` // fraction outside the schema's range
	Drift      float64 `json:"drift,omitempty"`        // from 0 (same distribution) to 1
	// How names the kind of drift that raised an alert: "missing", "unknown", "higher", "lower",
	// "constant" or "shares" (changed frequencies). It is empty if the column has no alert.
	How string `json:"how,omitempty"`
	// Skew is the kind of training-serving skew in prediction requests, if any; see package skew.
	Skew string `json:"skew,omitempty"`
}

// Sample holds the rows to check for drift, converted to the release's schema. It contains only the
// columns that Watched returns.
type Sample struct {
	Values []float64 // in row-major order
	// `Invalid` holds, for each column, the fraction of values that were unknown or out of range.
	// Sample.Values stores an unknown value as missing, and clips an out-of-range value.
	Invalid []float64
	Enough  bool // whether the sample is large enough to raise an alert
}

// maxColumns is the maximum number of columns that are checked for drift. Later columns of the
// schema are ignored.
const maxColumns = 128

// Watched returns the indexes of the columns that are checked for drift. It skips texts, lists and
// images, which have no simple distribution, and the components of timestamps and history features,
// which are expected to change.
func Watched(s *schemas.Schema) (all []int) {
	for i := range s.Columns {
		c := &s.Columns[i]
		plain := slices.Contains([]schemas.Kind{schemas.Numeric, schemas.Boolean, schemas.Category,
			schemas.ID}, c.Kind)
		if plain && c.Feature() && c.Part == "" && !c.FromHistory && s.Image == nil &&
			len(all) < maxColumns {
			all = append(all, i)
		}
	}
	return all
}

// Reference holds the distributions of the columns in the training data, against which drift is
// measured. It is sensitive, because its quantiles are actual values from rows.
type Reference struct {
	columns []columnReference
}

type columnReference struct {
	name                    string
	numeric, boolean, label bool

	// edges holds the histogram bin edges of a numeric column, in ascending order. Values that
	// equal an edge get a bin of their own.
	edges  []float64
	groups []uint8 // the histogram bin of each category
	// shares holds the fraction of the training values that falls in each histogram bin. It is nil
	// if the distribution is unknown. Bin 0 holds the missing values.
	shares           []float64
	threshold        float64 // alert threshold for drift
	missingThreshold float64 // alert threshold for the fraction of missing and unknown values
	// minorityShare is the fraction of training rows in the rarer class, if the column is a boolean
	// label. It is 0 for other columns.
	minorityShare float64
}

// edgeTolerance is the relative tolerance within which a value counts as equal to a histogram bin
// edge. It is needed because edges that come from the federation's statistics are rounded.
const edgeTolerance = 0x1p-18

func (r *columnReference) bin(x float64) int {
	switch {
	case math.IsNaN(x):
		return 0
	case r.numeric:
		slack := edgeTolerance * math.Abs(x)
		at, _ := slices.BinarySearch(r.edges, x-slack)
		if at < len(r.edges) && r.edges[at] <= x+slack {
			return 2*at + 2
		}
		return 2*at + 1
	case x >= 0 && x < float64(len(r.groups)):
		return int(r.groups[int(x)])
	}
	return 1
}

func (r *columnReference) bins() int { return max(2*len(r.edges), maxGroups) + 2 }

// histogram returns the fraction of values in each bin, using every stride-th element of values.
func (r *columnReference) histogram(values []float64, stride int) []float64 {
	shares, n := make([]float64, r.bins()), (len(values)+stride-1)/stride
	for i := 0; i < len(values); i += stride {
		shares[r.bin(values[i])] += 1 / float64(n)
	}
	return shares
}

// distance returns how far a histogram (the fraction of values in each bin) has drifted from the
// reference. It also returns the kind of drift that best describes the difference.
func (r *columnReference) distance(shares []float64) (drift float64, how string) {
	missing := shares[0] - r.shares[0]
	how = "shares"
	// `below` and `above` compare the new values with the reference. `below` is the increase in the
	// fraction of values that fall in the current bin or a lower one. `above` is the increase in
	// the fraction that falls in a higher bin.
	below, above := 0., -missing
	for k := 1; k < len(shares); k++ {
		more := shares[k] - r.shares[k]
		below, above = below+more, above-more
		switch {
		case !r.numeric:
			drift += max(more, 0)
		case below > drift && below >= above:
			drift, how = below, "lower"
		case above > drift:
			drift, how = above, "higher"
		}
	}
	if !r.numeric {
		drift += max(missing, 0)
	}
	switch {
	case missing >= drift/2 && missing > 0:
		how = "missing"
	// The drift is mainly due to a drop in missing values. Report it as a change in frequencies
	// ("shares"), not as higher or lower values.
	case -missing >= drift/2:
		how = "shares"
	}
	return max(drift, missing), how
}

// needsAlert reports whether a column's drift, measured on the given number of rows, should raise
// an alert. There are two special cases:
//
//   - A column that is constant for a whole day, such as the weather, always shows high drift. It
//     raises an alert only if its values are missing or out of range.
//   - A boolean label may be stuck at its more common value. The measured drift is then small, but
//     an alert is still raised. Model metrics cannot reveal this problem, because they need rows of
//     both classes.
func (r *columnReference) needsAlert(c Column, shares []float64, rows int) bool {
	const unlikely = 1e-5
	stuck := slices.Max(shares) > 1-.5/float64(rows) &&
		math.Pow(1-r.minorityShare, float64(rows)) < unlikely
	return c.Drift >= r.threshold && !r.isDailyConstant(shares) ||
		shares[0] >= r.missingThreshold || c.OutOfRange >= .5 || stuck
}

// isDailyConstant reports whether a column may have one value for a whole day, as a holiday flag or
// the weather does. It assumes this for boolean columns. It also assumes this if all new rows have
// the same value, and that value is normal in the training data.
//
// The usual alert thresholds may be too low for such columns. The thresholds are measured on blocks
// of consecutive training rows, so they allow for day-to-day variation only if the table is sorted
// by time.
func (r *columnReference) isDailyConstant(shares []float64) bool {
	const common = .05
	top := slices.Index(shares, slices.Max(shares))
	switch {
	case r.label || top == 0 || r.shares == nil:
		return false
	case r.boolean:
		return r.shares[top] > 0
	case r.numeric:
		return shares[top] > .999 && top > 2 && top < 2*len(r.edges)
	}
	return shares[top] > .999 && r.shares[top] >= common
}

// Compare checks each column of a sample for drift. The sample must not be empty. Set `requests` to
// true if it consists of prediction requests; the label column is then skipped.
func (r *Reference) Compare(s *Sample, requests bool) (all []Column) {
	width := len(r.columns)
	for i := range r.columns {
		ref := &r.columns[i]
		if requests && ref.label {
			continue
		}
		shares := ref.histogram(s.Values[i:], width)
		c, how := Column{Name: ref.name, Missing: shares[0]}, ""
		if ref.numeric {
			c.OutOfRange = s.Invalid[i]
		} else {
			c.Unknown = min(s.Invalid[i], shares[0])
			c.Missing -= c.Unknown
		}
		if ref.shares != nil {
			c.Drift, how = ref.distance(shares)
		}
		if how == "missing" && c.Unknown > c.Missing {
			how = "unknown"
		}
		if s.Enough && ref.needsAlert(c, shares, len(s.Values)/width) {
			c.How = cmp.Or(how, "shares")
		}
		for _, share := range []*float64{&c.Missing, &c.Unknown, &c.OutOfRange, &c.Drift} {
			*share = math.Round(*share*1000) / 1000
		}
		all = append(all, c)
	}
	return all
}
