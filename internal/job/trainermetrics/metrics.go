// Package trainermetrics aggregates the custom metrics that external trainers report. Metrics are
// stored as integers, so they add up exactly in any order, and yield means that are weighted by the
// number of examples:
//
//	list, dropped := trainermetrics.Of(numbers, "", examples) // on a node
//	sum = trainermetrics.Accumulate(sum, list, 1)             // on coordinators
//	mean := sum[0].Millionths()
//
// Custom metrics are for display only. Quality gates, early stopping and the choice of the best
// round do not use them.
package trainermetrics

import (
	"fmt"
	"maps"
	"math"
	"math/big"
	"regexp"
	"slices"
	"strings"

	"choir.example/internal/encoding/canon"
)

// TrainingPrefix is the prefix that distinguishes the names of training metrics from those of
// evaluation metrics.
const TrainingPrefix = "train."

// Limits on the number of metrics.
const (
	MaxInReply = 32
	// MaxInUpdate is the maximum number of metrics in a node's update, which may hold both training
	// and evaluation metrics. It is also the maximum number that is displayed for a round.
	MaxInUpdate = 2 * MaxInReply
	MaxInSum    = 4 * MaxInUpdate
)

const (
	// maxExamples caps the number of examples by which one node's metric is weighted in the mean.
	maxExamples = 1 << 20
	// maxMagnitude is the exclusive limit on a metric's absolute value. Metrics are stored in
	// millionths, and the limit keeps those integers below 2^60.
	maxMagnitude = 1e12
	digitBase    = 1 << 20 // base of Metric.Digits
)

var namePattern = regexp.MustCompile(`^(train\.)?[A-Za-z0-9_./@:+ -]{1,40}$`)

// ValidName reports whether s is a valid metric name.
func ValidName(s string) bool { return namePattern.MatchString(s) }

// Metric is the sum of one metric over nodes. Lists of metrics are sorted by name and never
// modified in place.
type Metric struct {
	Name            string
	Nodes, Examples int64
	// Digits holds the weighted sum of the nodes' values. Each node's weight is its number of
	// examples.
	//
	// The sum could overflow one int64. Each value is therefore converted to millionths and split
	// into three digits in base digitBase, lowest first. All three digits have the sign of the
	// value. The digits are weighted and summed separately. Each of the three sums stays within
	// 2^56 for up to 2^16 nodes.
	Digits [3]int64
}

// Of converts the numbers that one node's trainer reported into metrics. Each name gets the given
// prefix, which is TrainingPrefix or "". Invalid entries and those that exceed the limits are
// skipped, and their names are returned in `dropped`.
func Of(numbers map[string]any, prefix string, examples int) (list []Metric, dropped []string) {
	if examples < 1 {
		return nil, nil
	}
	n := int64(min(examples, maxExamples))
	for _, key := range slices.Sorted(maps.Keys(numbers)) {
		v, isNumber := numbers[key].(float64)
		if !isNumber || !(math.Abs(v) < maxMagnitude) || !ValidName(key) ||
			strings.HasPrefix(key, TrainingPrefix) &&
				prefix == "" || !ValidName(prefix+key) || len(list) == MaxInReply {
			dropped = append(dropped, key)
			continue
		}
		m := int64(math.Round(v * 1e6))
		list = append(list, Metric{prefix + key, 1, n,
			[3]int64{m % digitBase * n, m / digitBase % digitBase * n, m / digitBase / digitBase * n}})
	}
	return list, dropped
}

// Millionths returns the weighted mean in millionths, rounded towards zero. The metric must have
// passed Check.
func (m Metric) Millionths() int64 {
	sum := new(big.Int)
	for _, d := range slices.Backward(m.Digits[:]) {
		sum.Mul(sum, big.NewInt(digitBase)).Add(sum, big.NewInt(d))
	}
	return sum.Quo(sum, big.NewInt(m.Examples)).Int64()
}

// Accumulate adds the metrics in list to those in sum if sign is 1, or subtracts them if sign is
// -1. It keeps at most MaxInSum metrics. It keeps those whose names sort first, so that the result
// does not depend on the order of additions.
func Accumulate(sum, list []Metric, sign int64) []Metric {
	if len(list) == 0 {
		return sum
	}
	sum = slices.Clone(sum)
	for _, m := range list {
		i, found := slices.BinarySearchFunc(sum, m.Name,
			func(m Metric, name string) int { return strings.Compare(m.Name, name) })
		if !found {
			sum = slices.Insert(sum, i, Metric{Name: m.Name})
		}
		to := &sum[i]
		to.Nodes, to.Examples = to.Nodes+sign*m.Nodes, to.Examples+sign*m.Examples
		for k, d := range m.Digits {
			to.Digits[k] += sign * d
		}
	}
	if sum = slices.DeleteFunc(sum, func(m Metric) bool { return m.Nodes < 1 }); len(sum) == 0 {
		return nil
	}
	return sum[:min(len(sum), MaxInSum)]
}

// Check validates a list of metrics that has been summed over the given number of nodes. It returns
// an error if the names, counts or sums could not have come from valid reports.
func Check(list []Metric, nodes int64) error {
	if maxN := min(nodes*MaxInUpdate, MaxInSum); int64(len(list)) > maxN {
		return fmt.Errorf("there are %d trainer metrics; expected at most %d", len(list), maxN)
	}
	for i, m := range list {
		if !ValidName(m.Name) || i > 0 && list[i-1].Name >= m.Name {
			return fmt.Errorf("metric %.50q has an invalid name or is out of order", m.Name)
		}
		if bound := m.Examples * digitBase; m.Nodes < 1 || m.Nodes > nodes || m.Examples < m.Nodes ||
			m.Examples > m.Nodes*maxExamples || slices.Min(m.Digits[:]) < -bound ||
			slices.Max(m.Digits[:]) > bound {
			return fmt.Errorf("metric %s: its sums are out of range", m.Name)
		}
	}
	return nil
}

// Write encodes a list of metrics.
func Write(w *canon.Writer, list []Metric) {
	w.Uint(uint64(len(list)))
	for _, m := range list {
		w.String(m.Name)
		for _, v := range append([]int64{m.Nodes, m.Examples}, m.Digits[:]...) {
			w.Int(v)
		}
	}
}

// Read decodes a list that Write encoded. It does not call Check.
func Read(r *canon.Reader) (list []Metric) {
	n := r.Len(1)
	if n > MaxInSum {
		r.Fail("there are %d trainer metrics; expected at most %d", n, MaxInSum)
	}
	for len(list) < n && r.Err() == nil {
		list = append(list, Metric{r.String(), r.Int(), r.Int(), [3]int64{r.Int(), r.Int(), r.Int()}})
	}
	return list
}
