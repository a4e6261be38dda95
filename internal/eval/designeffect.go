package eval

import (
	"maps"
	"math"
	"slices"
)

// MinPeriods is the number of periods from which their variance is estimated.
const MinPeriods = 3

// ByPeriod holds a sample for each period, such as a day. Values of one period may be correlated.
type ByPeriod map[int]Sample

// Add adds a number to a period, unless it is NaN.
func (p ByPeriod) Add(period int, x float64) {
	if !math.IsNaN(x) {
		s := p[period]
		s.Add(x)
		p[period] = s
	}
}

func (p ByPeriod) inOrder() (each []Sample, all Sample) {
	for _, period := range slices.Sorted(maps.Keys(p)) {
		each, all = append(each, p[period]), all.Plus(p[period])
	}
	return each, all
}

// DesignEffect returns the factor, at least 1, by which the cluster-robust variance of the mean
// exceeds that of independent values (Kish 1965, "Survey Sampling", section 5.4).
func (p ByPeriod) DesignEffect() float64 {
	each, all := p.inOrder()
	if len(each) < MinPeriods || all.deviance() == 0 {
		return 1
	}
	between, n := 0.0, float64(len(each))
	for _, s := range each {
		off := s.Sum - float64(s.Count)*all.mean()
		between += off * off
	}
	return max(between*n/(n-1)/all.deviance(), 1)
}

// ExcessVariance returns what must be added to the variance of a value so that standard errors
// count periods. Unlike DesignEffect, it does not mistake a lasting change for noise: it uses the
// differences between successive periods (von Neumann 1941), except for the largest.
func (p ByPeriod) ExcessVariance() float64 {
	each, all := p.inOrder()
	if len(each) < MinPeriods {
		return 0
	}
	var sum, largest float64
	for i, s := range each[1:] {
		step := s.mean() - each[i].mean()
		square := step * step / (1/float64(s.Count) + 1/float64(each[i].Count))
		sum, largest = sum+square, max(largest, square)
	}
	return max((sum-largest)/float64(len(each)-2)-all.deviance()/float64(all.Count), 0)
}

func (s Sample) mean() float64 { return s.Sum / float64(max(s.Count, 1)) }

// deviance returns the sum of the squared deviations from the mean.
func (s Sample) deviance() float64 { return max(s.Squares-s.Sum*s.mean(), 0) }

// CompareByPeriod is like Compare, but its variances and degrees of freedom count periods.
// `periods` is empty, or holds each row's period.
func CompareByPeriod(reference, candidate []float32, periods []int) Comparison {
	if len(periods) == 0 {
		return Compare(reference, candidate)
	}
	c, gain, relative := Compare(reference, candidate), ByPeriod{}, ByPeriod{}
	for i, period := range periods {
		if row := Compare(reference[i:i+1], candidate[i:i+1]); row.Rows() > 0 {
			gain.Add(period, row.Gain.Sum)
			relative.Add(period, row.relativeGain.Sum)
		}
	}
	c.periods = int64(len(gain))
	c.Gain.Squares += (gain.DesignEffect() - 1) * c.Gain.deviance()
	c.relativeGain.Squares += (relative.DesignEffect() - 1) * c.relativeGain.deviance()
	if c.periods > 0 && c.periods < MinPeriods {
		// So few periods cannot show their variance. On an unusual day, a model that happens to err in
		// that day's direction removes much of the loss, so assume a standard error of half of it.
		loss, _ := c.MeanLosses()
		c.Gain.Squares += math.Pow(float64(c.Rows())*loss/2, 2)
	}
	return c
}
