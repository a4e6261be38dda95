package eval

import (
	"math"
	"slices"
)

// RowScore is one row's part in a metric that follows from a weighted mean over rows.
type RowScore struct {
	Value    float64
	Weight   float64 // 0 if the row does not count
	Positive bool    // the label; only for an AUC
}

// Aggregate says how a metric follows from the weighted mean of row scores.
type Aggregate int

// The aggregates.
const (
	PlainMean     Aggregate = iota // such as accuracy or NDCG
	RootMean                       // RMSE, from squared errors
	MeanPlacement                  // AUC, from Placements
)

// Placements returns the row scores of the AUC of binned logits (DeLong et al. 1988). A row's value
// is the share of the other class's rows against which it is ranked correctly. Each class has half
// of the total weight, so the weighted mean is the AUC. No row counts if a class is absent.
func Placements(logits, targets []float32) []RowScore {
	var below [2][Bins + 1]float64 // for each class, its rows in lower bins
	for i, z := range logits {
		below[int(targets[i])][Bin(float64(z))+1]++
	}
	for bin := range Bins {
		below[0][bin+1] += below[0][bin]
		below[1][bin+1] += below[1][bin]
	}
	rows := make([]RowScore, len(logits))
	for i, z := range logits {
		class, bin := int(targets[i]), Bin(float64(z))
		own, other := &below[class], &below[1-class]
		if other[Bins] == 0 {
			continue
		}
		value := (other[bin] + other[bin+1]) / 2 / other[Bins]
		if class == 0 {
			value = 1 - value
		}
		rows[i] = RowScore{value, float64(len(rows)) / 2 / own[Bins], class == 1}
	}
	return rows
}

// ClusteredInterval is a confidence interval for the difference between two models' metrics on the
// same rows. Unlike a Comparison, it is about the metric itself, and allows for dependent rows.
//
// The standard error is that of the paired differences of the rows' influences on the metric. The
// errors of one customer's or one period's rows are correlated, so it is also computed from the
// sums over such clusters (Liang and Zeger 1986). The widest interval counts.
type ClusteredInterval struct {
	Aggregate  Aggregate
	Confidence float64 // such as 0.95
	// MinClusters is at least 2. A clustering with fewer clusters is ignored. With fewer rows, or
	// for an AUC with fewer rows of one class, there is no interval.
	MinClusters int
}

// Margin returns half the width of the interval; ok is false if the rows are too few. Each
// clustering gives each row the number of its cluster, from 0 and without gaps.
func (c ClusteredInterval) Margin(a, b []RowScore, clusterings ...[]int32) (_ float64, ok bool) {
	differences, rows := c.Aggregate.influences(a)
	if rows < c.MinClusters {
		return 0, false
	}
	others, _ := c.Aggregate.influences(b)
	for i := range differences {
		differences[i] -= others[i]
	}
	margin := c.marginOfSum(differences, rows)
	for _, clusters := range clusterings {
		sums := make([]float64, slices.Max(clusters)+1)
		for i, d := range differences {
			sums[clusters[i]] += d
		}
		if len(sums) >= c.MinClusters {
			margin = max(margin, c.marginOfSum(sums, rows))
		}
	}
	return margin, true
}

// marginOfSum returns the margin of a sum of independent, centred terms. The number of effective
// rows limits the degrees of freedom.
func (c ClusteredInterval) marginOfSum(terms []float64, rows int) float64 {
	squares, n := 0.0, float64(min(len(terms), rows))
	for _, term := range terms {
		squares += term * term
	}
	return studentCritical(c.Confidence, n-1) * math.Sqrt(squares*n/(n-1))
}

// influences returns by how much each row moves the metric, to first order. The effective rows are
// those that count; for an AUC, only those of the rarer class.
func (a Aggregate) influences(rows []RowScore) (each []float64, effectiveRows int) {
	var sum, weights float64
	var positives int
	for _, r := range rows {
		if r.Weight > 0 {
			sum, weights = sum+r.Weight*r.Value, weights+r.Weight
			effectiveRows++
			if r.Positive {
				positives++
			}
		}
	}
	mean, slope := sum/weights, 1.0
	switch {
	case a == MeanPlacement: // each of the two classes gives the whole AUC
		slope, effectiveRows = 2, min(positives, effectiveRows-positives)
	case a == RootMean && mean > 0:
		slope = .5 / math.Sqrt(mean)
	}
	each = make([]float64, len(rows))
	for i, r := range rows {
		each[i] = slope * r.Weight * (r.Value - mean) / weights
	}
	return each, effectiveRows
}
