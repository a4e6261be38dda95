// Package trainermetrics has the metrics that trainers report under names of their own. They are
// integers that add up exactly and in any order, to means that are weighted by examples:
//
//	list, dropped := trainermetrics.Of(numbers, "", examples) // on a node
//	sum = trainermetrics.Accumulate(sum, list, 1)             // on coordinators
//	mean := sum[0].Millionths()
//
// They are only shown. No gate, early stop or choice of a round reads them.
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

// TrainingPrefix begins the names of the metrics of a training, unlike those of an evaluation.
const TrainingPrefix = "train."

// Numbers of metrics.
const (
	MaxInReply  = 32
	MaxInUpdate = 2 * MaxInReply // of a training and an evaluation; a round shows as many
	MaxInSum    = 4 * MaxInUpdate
)

const (
	maxExamples  = 1 << 20 // that a node's metric counts for
	maxMagnitude = 1e12    // magnitudes are below it, so their millionths are below 2^60
	digitBase    = 1 << 20 // of the digits
)

var namePattern = regexp.MustCompile(`^(train\.)?[A-Za-z0-9_./@:+ -]{1,40}$`)

// ValidName reports whether a metric may have the name.
func ValidName(s string) bool { return namePattern.MatchString(s) }

// Metric is the sum of one metric over nodes. Lists of them are sorted by name, and never changed
// in place.
type Metric struct {
	Name            string
	Nodes, Examples int64
	// Σ examples · digit for the three digits of the value in millionths, lowest first. Digits have
	// the value's sign. With up to 2^16 nodes each sum stays within 2^56.
	Digits [3]int64
}

// Of returns one node's metrics, with the prefix before their names: Training, or none. It leaves
// out those beyond the limits, and returns their names.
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

// Millionths returns the mean of a checked metric, rounded toward zero.
func (m Metric) Millionths() int64 {
	sum := new(big.Int)
	for _, d := range slices.Backward(m.Digits[:]) {
		sum.Mul(sum, big.NewInt(digitBase)).Add(sum, big.NewInt(d))
	}
	return sum.Quo(sum, big.NewInt(m.Examples)).Int64()
}

// Accumulate returns sum plus sign times list. It keeps the first MaxInSum names, whose sums do not
// depend on the order of additions.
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

// Check returns an error for a list that so many nodes cannot have reported.
func Check(list []Metric, nodes int64) error {
	if maxN := min(nodes*MaxInUpdate, MaxInSum); int64(len(list)) > maxN {
		return fmt.Errorf("%d metrics, want at most %d", len(list), maxN)
	}
	for i, m := range list {
		if !ValidName(m.Name) || i > 0 && list[i-1].Name >= m.Name {
			return fmt.Errorf("metric %.50q is badly named, or out of order", m.Name)
		}
		if bound := m.Examples * digitBase; m.Nodes < 1 || m.Nodes > nodes || m.Examples < m.Nodes ||
			m.Examples > m.Nodes*maxExamples || slices.Min(m.Digits[:]) < -bound ||
			slices.Max(m.Digits[:]) > bound {
			return fmt.Errorf("metric %s: its sums are out of range", m.Name)
		}
	}
	return nil
}

// Write encodes a list.
func Write(w *canon.Writer, list []Metric) {
	w.Uint(uint64(len(list)))
	for _, m := range list {
		w.String(m.Name)
		for _, v := range append([]int64{m.Nodes, m.Examples}, m.Digits[:]...) {
			w.Int(v)
		}
	}
}

// Read reads what Write wrote. The result is not checked.
func Read(r *canon.Reader) (list []Metric) {
	n := r.Len(1)
	if n > MaxInSum {
		r.Fail("%d metrics, want at most %d", n, MaxInSum)
	}
	for len(list) < n && r.Err() == nil {
		list = append(list, Metric{r.String(), r.Int(), r.Int(), [3]int64{r.Int(), r.Int(), r.Int()}})
	}
	return list
}
