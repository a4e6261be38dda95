// Package drift detects data drift: it compares the columns of new rows and requests with the rows
// that a release was trained on.
//
//	b := drift.NewBuilder(release.Statistics, rows)
//	if b.Wants() { // for each row that the release has learnt from, oldest first
//		b.Add(values)
//	}
//	columns := b.Reference().Compare(&sample, false)
//
// Drift is the share of values that would have to move for both to be alike: the Kolmogorov-Smirnov
// distance of numbers, and the total variation distance of categories. Missing is a value like any
// other. Shops differ, so a node compares with its own rows where it has enough.
package drift

import (
	"cmp"
	"math"
	"slices"

	"choir.example/internal/data/schemas"
)

// Column is how the values of one column compare. It holds none of them.
type Column struct {
	Name       string  `json:"name"`
	Missing    float64 `json:"missing,omitempty"`      // share of the rows
	Unknown    float64 `json:"unknown,omitempty"`      // categories and ids that the release lacks
	OutOfRange float64 `json:"out_of_range,omitempty"` // numbers beyond the release's schema
	Drift      float64 `json:"drift,omitempty"`        // from 0 to 1
	// if the drift raises an alert: missing, unknown, higher, lower or shares
	How string `json:"how,omitempty"`
}

// Sample has the values of the watched columns in some rows, in terms of the release's schema.
type Sample struct {
	Values []float64 // row after row
	// for each column, the share of values that were unknown or out of range. The former are
	// missing in Values, and the latter at an end of the range.
	Invalid []float64
	Enough  bool // whether a drift can be named
}

// maxColumns is the number of a schema's first columns that are watched.
const maxColumns = 128

// Watched returns the indexes of the columns that are compared. Texts, lists and images have no
// such distribution, and the next month is no news.
func Watched(s *schemas.Schema) (all []int) {
	for i := range s.Columns {
		c := &s.Columns[i]
		plain := slices.Contains([]schemas.Kind{schemas.Numeric, schemas.Boolean, schemas.Category,
			schemas.ID}, c.Kind)
		if plain && c.Feature() && c.Part == "" && s.Image == nil && len(all) < maxColumns {
			all = append(all, i)
		}
	}
	return all
}

// Reference is how the watched columns were distributed. It holds quantiles of rows.
type Reference struct {
	columns []columnReference
}

type columnReference struct {
	name                    string
	numeric, boolean, label bool

	edges            []float64 // of a number's bins, ascending; each edge is a bin, too
	groups           []uint8   // the bin of each category
	shares           []float64 // by bin; nil if they are unknown. Bin 0 has the missing values.
	threshold        float64   // the drift from which it raises an alert
	missingThreshold float64   // the same for the share of missing and unknown values
	minorityShare    float64   // share of the rarer value of a boolean label; 0 for other columns
}

// edgeTolerance is how far the edges of statistics may lie from the values that are at them.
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
	case x >= 0 && int(x) < len(r.groups):
		return int(r.groups[int(x)])
	}
	return 1
}

func (r *columnReference) bins() int { return max(2*len(r.edges), maxGroups) + 2 }

// histogram returns the shares of the bins among every so many values.
func (r *columnReference) histogram(values []float64, stride int) []float64 {
	shares, n := make([]float64, r.bins()), (len(values)+stride-1)/stride
	for i := 0; i < len(values); i += stride {
		shares[r.bin(values[i])] += 1 / float64(n)
	}
	return shares
}

// distance returns the drift of shares, and what describes it best.
func (r *columnReference) distance(shares []float64) (drift float64, how string) {
	missing := shares[0] - r.shares[0]
	how = "shares"
	below, above := 0., -missing // how many more values than usual lie up to a bin, and after it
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
	case -missing >= drift/2: // values have come where there were none
		how = "shares"
	}
	return max(drift, missing), how
}

// needsAlert judges a column of so many rows. One that is the same for a whole day drifts fully on
// any day, but can still lose its values or leave its range. A label that is stuck at its commoner
// value drifts little, but leaves no metric that could fall.
func (r *columnReference) needsAlert(c Column, shares []float64, rows int) bool {
	const unlikely = 1e-5
	stuck := slices.Max(shares) > 1-.5/float64(rows) &&
		math.Pow(1-r.minorityShare, float64(rows)) < unlikely
	return c.Drift >= r.threshold && !r.isDailyConstant(shares) ||
		shares[0] >= r.missingThreshold || c.OutOfRange >= .5 || stuck
}

// isDailyConstant reports whether values may describe the day, such as a holiday or the weather: a
// flag, or one ordinary value in all rows. Runs show that only if the table is in the order of
// time.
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

// Compare compares a sample, which must have rows. Requests have no label.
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
