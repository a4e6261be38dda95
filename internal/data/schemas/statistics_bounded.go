package schemas

import (
	"fmt"
	"math"

	"choir.example/internal/encoding/codec"
	"choir.example/internal/job/mechanism"
)

// Bounded holds statistics with bounded sensitivity, as differential privacy requires. One privacy
// unit (a row, or all rows of a user) can change them only by a limited amount, so noise can hide
// that change.
//
// The sums are laid out like the result of Collect, except that they count missing values instead
// of present ones. All sums are in units of 1/boundedGrid.
type Bounded struct {
	Sums []int64
	// `Moments` and `Shares` describe two subsets of `Sums` that are clipped separately. `Moments`
	// covers the sums of values and the sums of squares. `Shares` covers the counts. All other
	// entries of `Sums` are 0.
	Moments, Shares BoundedPart
}

// BoundedPart describes a subset of Bounded.Sums. Places holds the indices of those sums. Norm is
// the maximum L2 norm of one privacy unit's contribution to them.
type BoundedPart struct {
	Places []int
	Norm   float64
}

const (
	boundedGrid = mechanism.StatisticsGrid
	// minDeviation is the lower bound on a column's standard deviation, as a fraction of its range.
	// Noise could otherwise reduce a variance to zero, and standardising would then divide the
	// features by almost zero.
	minDeviation = .03
)

// eachStat calls do for each column that has statistics, with the index of the column's first sum.
func (s *Schema) eachStat(do func(c *Column, at int)) {
	at := 0
	for i := range s.Columns {
		if c := &s.Columns[i]; c.Name != s.Label && c.statLen() > 0 {
			do(c, at)
			at += c.statLen()
		}
	}
	if s.labelLen() > 1 {
		do(s.LabelColumn(), at)
	}
}

// Users groups the row indices by the value of an id column. The groups are in order of first
// occurrence. It returns nil if column is empty.
func (s *Schema) Users(rows []Row, column string) [][]int32 {
	if column == "" {
		return nil
	}
	users, known, at := [][]int32{}, map[float64]int{}, s.places()[s.column(column)]
	for i, row := range rows {
		user, ok := known[row[at]]
		if !ok {
			user, known[row[at]], users = len(users), len(users), append(users, nil)
		}
		users[user] = append(users[user], int32(i))
	}
	return users
}

func CollectBounded(s *Schema, rows []Row, users [][]int32) *Bounded {
	b, counts, columns := &Bounded{Sums: make([]int64, s.StatLen())}, []int(nil), 0.
	moments, vectors := 0., 0.
	s.eachStat(func(c *Column, at int) {
		columns++
		if c.Kind != Category {
			counts = append(counts, at)
		}
		if c.Kind == Numeric {
			moments += 2
		} else if c.Dim > 0 {
			vectors++
		}
		for k := range c.statLen() {
			if c.Kind == Numeric && k >= 2 || c.Dim > 0 && k >= 1 {
				b.Moments.Places = append(b.Moments.Places, at+k)
			} else {
				b.Shares.Places = append(b.Shares.Places, at+k)
			}
		}
	})
	// Choose the clipping norms.
	//
	// For b.Moments (sums and sums of squares), the norm is well below the largest possible
	// contribution of a row. A few very large values are therefore clipped. That costs less
	// accuracy than the extra noise that a larger norm would need.
	//
	// For b.Shares (counts), the norm is the largest possible contribution of a row, which is 1 per
	// column.
	norm := max(1.5, math.Sqrt(moments)/3)
	if vectors > 0 { // Each text embedding has unit length, so it adds 1 to the squared norm.
		norm = math.Sqrt(vectors + min(moments, 1)*norm*norm)
	}
	b.Moments.Norm = boundedGrid * norm
	b.Shares.Norm = boundedGrid * math.Sqrt(columns)
	add := func(unit []Row) {
		sums, n := Collect(s, unit), int64(len(unit))
		if vectors > 0 {
			s.collectVectors(sums, unit)
		}
		for _, at := range counts {
			sums[at] = n - sums[at]
		}
		b.add(b.Moments, sums, n*StatGrid)
		b.add(b.Shares, sums, n)
	}
	for i := 0; users == nil && i < len(rows); i++ {
		add(rows[i : i+1])
	}
	for _, user := range users {
		var unit []Row
		for _, i := range user {
			unit = append(unit, rows[i])
		}
		add(unit)
	}
	return b
}

// add adds the contribution of one privacy unit (a row, or all rows of a user) to b.Sums. `part`
// selects the sums to update. The contribution (`sums`) is first divided by the scale factor `one`,
// and then clipped to the norm part.Norm. Clipping is done on integers, so the norm bound holds
// exactly.
func (b *Bounded) add(part BoundedPart, sums []int64, one int64) {
	q := make([]int32, len(part.Places))
	for k, at := range part.Places {
		q[k] = int32(float64(sums[at]) / float64(one) * boundedGrid)
	}
	codec.Clip(q, int64(part.Norm*part.Norm))
	for k, at := range part.Places {
		b.Sums[at] += int64(q[k])
	}
}

func NoisedStatistics(s *Schema, noised []int64, units int64) (*Statistics, error) {
	if len(noised) != s.StatLen() || units < 1 {
		return nil, fmt.Errorf("statistics of schema %s: got %d sums over %d privacy units; expected "+
			"%d sums over at least 1 unit",
			s.Name, len(noised), units, s.StatLen())
	}
	sums := make([]int64, len(noised))
	count := func(at int, limit int64) int64 { return min(max(noised[at]/boundedGrid, 0), limit) }
	s.eachStat(func(c *Column, at int) {
		if c.Kind == Category {
			var all int64
			for k := range c.Categories {
				all += count(at+k, units)
			}
			for k := range c.Categories {
				sums[at+k] = int64(float64(count(at+k, units)) / float64(max(all, units)) * float64(units))
			}
			return
		}
		n := units
		if !c.Required && c.Name != s.Label {
			n -= count(at, units-1)
		}
		sums[at], sums[at+1] = n, count(at+1, n)
		if c.Dim > 0 {
			nearestCentre(sums[at:][:c.statLen()], noised[at+1:][:c.Dim])
		}
		if c.Kind == Numeric {
			nearestMoments(sums[at:], float64(noised[at+2])/boundedGrid, float64(noised[at+3])/boundedGrid)
		}
	})
	sums[len(sums)-s.labelLen()] = units
	return NewStatistics(s, sums)
}

// nearestMoments stores a numeric column's noisy sum and noisy sum of squares in `sums`. It first
// clamps both to the range that real data could produce, because noise can imply, for example, a
// negative variance. The row counts in `sums` must already be set.
func nearestMoments(sums []int64, sum, squares float64) {
	const minVariance = minDeviation * minDeviation
	n := float64(sums[0])
	mean := min(max(sum/n, 2*minVariance), 1-2*minVariance)
	square := min(max(squares/n, float64(mean*mean)+minVariance), mean)
	sums[2], sums[3] = int64(mean*n*StatGrid), int64(square*n*StatGrid)
	sums[1] = min(sums[1], sums[0]-(sums[2]+StatGrid-1)/StatGrid)
}
