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
	PlainMean Aggregate = iota // The metric is the mean itself, as for accuracy or NDCG.
	RootMean                   // The metric is the square root of the mean, as for RMSE.
	// The metric is the AUC, which is the mean of the scores that Placements returns.
	MeanPlacement
)

// Placements splits the AUC of binned logits into one score per row (DeLong et al. 1988). Each row
// is paired with every row of the opposite class, and its score is the fraction of those pairs that
// the model ranks correctly. Each class gets half of the total weight, so the weighted mean of the
// scores is the AUC. All weights are 0 if a class is absent.
func Placements(logits, targets []float32) []RowScore {
	// below[class][bin] is the number of rows of that class whose logits fall in lower bins.
	var below [2][Bins + 1]float64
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
// Each row has an influence on each model's metric. The standard error is computed from the per-row
// differences between the two influences. Rows of the same customer or period have correlated
// errors. A cluster-robust standard error is therefore also computed for each such grouping of the
// rows (Liang and Zeger 1986). The widest of the resulting intervals is used.
type ClusteredInterval struct {
	Aggregate  Aggregate
	Confidence float64 // confidence level, such as 0.95
	// MinClusters must be at least 2. A way of grouping the rows, such as by customer, is ignored
	// if it yields fewer than MinClusters groups. No interval is computed at all if there are fewer
	// than MinClusters rows. For an AUC, each class needs that many rows.
	MinClusters int
}

// Margin returns half the width of the confidence interval for the difference between two models. a
// and b are the two models' row scores. The second result is false if there are too few rows.
//
// Each element of `clusterings` groups the rows in one way, such as by customer, by giving the
// group number of every row. Groups are numbered consecutively from 0.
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

// marginOfSum returns the margin of error of a sum of independent, zero-mean terms. It uses
// Student's t distribution with a sample size of min(len(terms), rows).
func (c ClusteredInterval) marginOfSum(terms []float64, rows int) float64 {
	squares, n := 0.0, float64(min(len(terms), rows))
	for _, term := range terms {
		squares += term * term
	}
	return StudentCritical(c.Confidence, n-1) * math.Sqrt(squares*n/(n-1))
}

// influences returns how much each row moves the metric, in a linear approximation (the influence
// function). effectiveRows is the number of rows with a positive weight. For an AUC, it counts only
// the rows of the rarer class.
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
	// The AUC equals the mean score of the positive rows. It also equals the mean score of the
	// negative rows. A row's influence therefore depends on its weight relative to its own class.
	// Each class has half of the total weight, so the slope is 2.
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
