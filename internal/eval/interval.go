package eval

import (
	"math"
	"slices"
)

// RowScore is one row's contribution to a metric that is computed from a weighted mean over rows.
type RowScore struct {
	Value    float64
	Weight   float64 // 0 excludes the row
	Positive bool    // whether the label is positive; used only for AUC
}

// Aggregate specifies how a metric is computed from the weighted mean of row scores.
type Aggregate int

// The supported values of Aggregate.
const (
	PlainMean     Aggregate = iota // the mean itself, as for accuracy or NDCG
	RootMean                       // the root of the mean, as for RMSE
	MeanPlacement                  // the mean of Placements, which is the AUC
)

// Placements returns the per-row scores for the AUC of binned logits (DeLong et al. 1988). A row's
// value is the fraction of rows of the opposite class against which it is ranked correctly. Each
// class has half of the total weight, so the weighted mean is the AUC. All weights are 0 if a class
// is absent.
func Placements(logits, targets []float32) []RowScore {
	var below [2][Bins + 1]float64 // per class and bin, the number of rows in lower bins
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

// ClusteredInterval computes a confidence interval for the difference between two models' metrics
// on the same rows. Unlike Comparison, it tests the metric rather than the loss, and it allows for
// correlated rows.
//
// The standard error is computed from the paired differences of each row's influence on the metric.
// Errors are correlated within the rows of one customer or one period, so a cluster-robust standard
// error is also computed for each such clustering (Liang and Zeger 1986). The widest of the
// resulting intervals is used.
type ClusteredInterval struct {
	Aggregate  Aggregate
	Confidence float64 // such as 0.95
	// MinClusters is the minimum number of clusters, and must be at least 2. A clustering with
	// fewer clusters is ignored. It is also the minimum number of rows for computing an interval at
	// all; for an AUC, each class needs that many rows.
	MinClusters int
}

// Margin returns half the width of the interval. ok is false if there are too few rows. Each
// clustering maps every row to a cluster number; clusters are numbered consecutively from 0.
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

// marginOfSum returns the margin of error of a sum of independent, zero-mean terms. The degrees of
// freedom are limited by the effective number of rows.
func (c ClusteredInterval) marginOfSum(terms []float64, rows int) float64 {
	squares, n := 0.0, float64(min(len(terms), rows))
	for _, term := range terms {
		squares += term * term
	}
	return studentCritical(c.Confidence, n-1) * math.Sqrt(squares*n/(n-1))
}

// influences returns each row's first-order influence on the metric. effectiveRows is the number of
// rows with a positive weight; for an AUC, it counts only the rarer class.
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
	// each class alone estimates the AUC but has half the weight, so scale by 2
	case a == MeanPlacement:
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
