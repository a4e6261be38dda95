package review

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"choir.example/internal/eval"

	choirv1 "choir.example/proto/choir/v1"
)

const (
	// MaxColumns is the maximum number of columns for which a Review reports data problems.
	MaxColumns = 16
	// maxName is the maximum length of a column name in bytes. Message truncates longer names.
	maxName = 200
)

// Of converts a protobuf message to a Review, or returns nil if m is nil. It does not validate the
// message, so call Check on the result.
func Of(m *choirv1.Review) *Review {
	if m == nil {
		return nil
	}
	r := &Review{Nodes: m.Nodes, Exponent: m.Exponent, Rows: slices.Clone(m.Rows),
		LeftOutRows: m.LeftOutRows, CheckedRows: m.CheckedRows, WindowRows: m.WindowRows,
		NewRows: m.NewRows}
	for _, one := range m.Models {
		r.Models = append(r.Models, ModelOf(one))
	}
	for _, c := range m.Columns {
		r.Columns = append(r.Columns,
			Column{c.GetName(), c.GetLeftOutRows(), c.GetLeftOutValues(), c.GetBeyond()})
	}
	return r
}

// ModelOf converts a message, which may be nil.
func ModelOf(m *choirv1.ModelReview) Model {
	moments := func(m *choirv1.Moments) eval.Moments {
		return eval.Moments{Count: m.GetCount(), Sum: m.GetSum(), Squares: m.GetSquares()}
	}
	model := Model{Gain: moments(m.GetGain()), WorseNodes: m.GetWorseNodes(),
		WorseRows: m.GetWorseRows(), Nodes: m.GetNodes()}
	for _, age := range m.GetAges() {
		model.Ages = append(model.Ages, moments(age))
	}
	return model
}

// Message converts the review to a protobuf message. It returns nil if r is nil.
func (r *Review) Message() *choirv1.Review {
	if r == nil {
		return nil
	}
	moments := func(m eval.Moments) *choirv1.Moments {
		return &choirv1.Moments{Count: m.Count, Sum: m.Sum, Squares: m.Squares}
	}
	m := &choirv1.Review{Nodes: r.Nodes, Exponent: r.Exponent, Rows: slices.Clone(r.Rows),
		LeftOutRows: r.LeftOutRows, CheckedRows: r.CheckedRows, WindowRows: r.WindowRows,
		NewRows: r.NewRows}
	for _, one := range r.Models {
		model := &choirv1.ModelReview{WorseNodes: one.WorseNodes, WorseRows: one.WorseRows,
			Nodes: one.Nodes}
		if one.Nodes > 0 {
			model.Gain = moments(one.Gain)
		}
		for _, age := range one.Ages {
			model.Ages = append(model.Ages, moments(age))
		}
		m.Models = append(m.Models, model)
	}
	for _, c := range r.Columns {
		name := strings.ToValidUTF8(c.Name[:min(len(c.Name), maxName)], "")
		m.Columns = append(m.Columns, &choirv1.ColumnReview{Name: name, LeftOutRows: c.LeftOutRows,
			LeftOutValues: c.LeftOutValues, Beyond: c.Beyond})
	}
	return m
}

// Check returns an error if the review is invalid, meaning that Layout.Read could not have produced
// it. `updates` and `minNodes` are the arguments that were given to Layout.Read. Check does not use
// l.Schema.
//
// Coordinators call Check when they replay the Raft log, so its rules must never change.
func (r *Review) Check(l Layout, updates, minNodes int64) error {
	nodes := int64(r.Nodes)
	switch {
	case nodes < max(minNodes, 1) || nodes > updates:
		return fmt.Errorf("the node count is %d; expected %d to %d", nodes, max(minNodes, 1), updates)
	case len(r.Models) != l.Models || len(r.Rows) != Bands || len(r.Columns) > MaxColumns:
		return fmt.Errorf("got %d models, %d bands and %d columns; expected %d, %d and at most %d",
			len(r.Models), len(r.Rows), len(r.Columns), l.Models, Bands, MaxColumns)
	case r.Exponent < minExponent || r.Exponent > maxExponent:
		return fmt.Errorf("exponent %d is outside [%d, %d]", r.Exponent, minExponent, maxExponent)
	}
	counts := append([]int64{r.LeftOutRows, r.CheckedRows, r.WindowRows, r.NewRows}, r.Rows...)
	for _, c := range r.Columns {
		if len(c.Name) > maxName {
			return fmt.Errorf("a column name is longer than %d bytes", maxName)
		}
		counts = append(counts, c.LeftOutRows, c.LeftOutValues, c.Beyond)
	}
	if slices.Min(counts) < 0 || slices.Max(counts) > updates*MaxCount {
		return errors.New("a count of rows or values is negative or too large")
	}
	for i, m := range r.Models {
		voters := nodes
		if i >= l.Compared() {
			voters = 0
		}
		if err := m.check(updates*maxRows, minNodes, voters); err != nil {
			return fmt.Errorf("model %d: %w", i+1, err)
		}
	}
	return nil
}

// check validates one model's results in a review. The results may cover at most `rows` rows. The
// number of nodes that compared this model with the served model (m.Nodes) must be 0, or between
// minNodes and maxNodes.
func (m Model) check(rows, minNodes, maxNodes int64) error {
	if len(m.Ages) != Bands {
		return fmt.Errorf("got %d bands; expected %d", len(m.Ages), Bands)
	}
	var all eval.Moments
	for band, age := range m.Ages {
		all = all.Plus(age)
		if age.Sum < 0 || !validMoments(age, rows) || !validMoments(all, rows) {
			return fmt.Errorf("invalid evaluation totals: the loss sums are out of range or inconsistent "+
				"(age band %d)", band+1)
		}
	}
	if !validMoments(m.Gain, all.Count) {
		return errors.New("invalid evaluation totals: the loss differences between the model and the " +
			"served model are out of range or inconsistent")
	}
	nodes := int64(m.Nodes)
	if m.WorseNodes > m.Nodes || nodes > min(maxNodes, m.Gain.Count) ||
		m.Gain.Count > 0 && nodes < max(minNodes, 1) {
		return fmt.Errorf("inconsistent vote totals: %d of %d nodes rated the model worse than the "+
			"served model, on %d rows; these counts are impossible",
			m.WorseNodes, nodes, m.Gain.Count)
	}
	if m.WorseRows < 0 || m.WorseRows > m.Gain.Count || m.WorseRows > 0 && m.WorseNodes == 0 {
		return fmt.Errorf("inconsistent vote totals: %d nodes rated the model worse than the served "+
			"model, but their row count (%d of %d) is impossible", m.WorseNodes,
			m.WorseRows, m.Gain.Count)
	}
	return nil
}

// validMoments reports whether the sums in m could come from at most maxCount rows, and are small
// enough to be added without overflow.
func validMoments(m eval.Moments, maxCount int64) bool {
	return m.Consistent() && m.Count <= maxCount && m.Squares>>(squareBits+1) == 0
}
