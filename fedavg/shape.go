package fedavg

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"choir.example/internal/encoding/entropy"
	"choir.example/internal/job/trainermetrics"
	"choir.example/model"
	"choir.example/model/codec"
	"choir.example/model/task"
)

// Shape describes the updates of a round. The coordinator derives it from the plan.
type Shape struct {
	Vectors     []int // length of each vector
	Scalars     int   // number of scalars
	Ballots     int   // number of votes on the adaptive codec's steps, which the scalars end with
	Evaluations int   // number of evaluations, at most MaxParts
	// what the evaluated model is asked; nil: it follows from Classes
	Task task.Task
	// classes of the evaluated model; with more than one, evaluations have no histograms
	Classes     int
	WeightCap   int64 // largest weight of an update, in [1, MaxWeight]
	Sparse      bool  // whether updates may be sparse
	ClipSquared int64 // largest squared L2 norm of each vector on the grid; 0 for no bound
	// whether vectors are sums over a node's examples already, which add up without their weight
	Summed bool
	Bits   int  // of the vectors' grid, which bounds them, if fewer than 24; otherwise 0
	Coded  bool // whether updates may be entropy-coded

	Reported bool // whether evaluations may have a trainer's own metrics
	// Review is not nil if the scalars review the evaluated models. It checks those of a sum of so
	// many updates. An update may leave them out, and then counts as zeros.
	Review interface {
		Check(scalars []int64, updates int64) error
	}
}

// coordinates is the length of all vectors together.
func (s Shape) coordinates() (n int64) {
	for _, length := range s.Vectors {
		n += int64(length)
	}
	return n
}

// Check returns an error if the update does not fit the shape or exceeds the grid's bounds. The
// text says what is wrong and may be shown to the node.
func (u *Update) Check(s Shape) error {
	if err := u.checkHead(s); err != nil {
		return err
	}
	for i, v := range u.Vectors {
		if err := checkVector(v, s.Vectors[i], s.maxMagnitude(), s.ClipSquared); err != nil {
			return fmt.Errorf("vector %d: %w", i, err)
		}
	}
	return u.checkTail(s)
}

// checkHead checks what a payload has before the coordinates of its vectors.
func (u *Update) checkHead(s Shape) error {
	if u.Weight <= 0 || u.Weight > s.WeightCap || u.Weight > MaxWeight {
		return fmt.Errorf("weight %d is outside [1, %d]", u.Weight, min(s.WeightCap, MaxWeight))
	}
	if err := u.checkFormat(s); err != nil {
		return err
	}
	if len(u.Vectors) != len(s.Vectors) {
		return fmt.Errorf("%d vectors, want %d", len(u.Vectors), len(s.Vectors))
	}
	return nil
}

// checkTail checks what a payload has after its vectors.
func (u *Update) checkTail(s Shape) error {
	if err := u.checkScalars(s); err != nil {
		return err
	}
	if len(u.Evaluations) != s.Evaluations {
		return fmt.Errorf("%d evaluations, want %d", len(u.Evaluations), s.Evaluations)
	}
	labelTask := s.Task
	if labelTask == nil {
		labelTask = task.ForClasses(s.Classes)
	}
	for i := range u.Evaluations {
		e := &u.Evaluations[i]
		if len(e.Reported) > 0 && !s.Reported {
			return errors.New("a trainer's metrics, which the job does not ask for")
		}
		if err := cmp.Or(checkSums(e, MaxExamples), labelTask.Check(e, MaxExamples),
			trainermetrics.Check(e.Reported, 1)); err != nil {
			return fmt.Errorf("evaluation %d: %w", i, err)
		}
	}
	return u.Cut.check(1, s.coordinates())
}

func (u *Update) checkScalars(s Shape) error {
	if s.Review != nil && len(u.Scalars) == 0 {
		return nil
	}
	if len(u.Scalars) != s.Scalars {
		return fmt.Errorf("%d scalars, want %d", len(u.Scalars), s.Scalars)
	}
	for i, v := range u.Scalars {
		if bound := u.Weight * MaxQ; v > bound || v < -bound {
			return fmt.Errorf("scalar %d: %d is outside ±weight·2^23", i, v)
		}
	}
	if s.Review != nil {
		return s.Review.Check(u.Scalars, 1)
	}
	return checkBallots(u.Scalars, s.Ballots)
}

// checkFormat refuses an encoding that the shape does not allow.
func (u *Update) checkFormat(s Shape) error {
	switch {
	case u.Sparse && !s.Sparse:
		return errors.New("sparse vectors, which the job does not ask for")
	case u.Coded && !s.Coded:
		return errors.New("entropy-coded integers, which the job does not ask for")
	case u.Bits != 0 && u.Bits != s.Bits:
		return fmt.Errorf("coordinates of %d bits, which the job does not ask for", u.Bits)
	}
	return nil
}

// maxMagnitude is the largest magnitude of a coordinate.
func (s Shape) maxMagnitude() int32 { return codec.Grid{Bits: s.Bits}.Limit() }

func checkVector(v []int32, length int, limit int32, clipSquared int64) error {
	if len(v) != length {
		return fmt.Errorf("length %d, want %d", len(v), length)
	}
	if int64(1)<<(entropy.Width(v)-1) > int64(limit) {
		if i := slices.IndexFunc(v, func(q int32) bool { return q > limit || q < -limit }); i >= 0 {
			return fmt.Errorf("coordinate %d: %s", i, outOfRangeError(v[i], limit))
		}
	}
	if clipSquared <= 0 {
		return nil
	}
	// rounded above 2^53, in the same order as codec.Clip does, so that both see the same norm
	var squared float64
	for _, q := range v {
		squared += float64(int64(q) * int64(q))
	}
	if squared > float64(clipSquared) {
		return fmt.Errorf("norm exceeds the clip norm")
	}
	return nil
}

// outOfRangeError says that q is beyond the grid's limit.
func outOfRangeError(q, limit int32) string {
	if limit == MaxQ {
		return fmt.Sprintf("%d is outside ±2^23", q)
	}
	return fmt.Sprintf("%d is outside ±%d", q, limit)
}

// CheckEvaluation returns an error for counts that no model gives on up to maxN examples. With more
// than one class there are no histograms.
func CheckEvaluation(e *model.Evaluation, maxN int64, classes int) error {
	return task.ForClasses(classes).Check(e, maxN)
}

// maxSums is the largest number of further sums in an evaluation.
const maxSums = 1 << 13

// checkSums keeps an evaluation's further sums in bounds, whatever they mean.
func checkSums(e *model.Evaluation, maxN int64) error {
	if n := len(e.Sums); n > maxSums {
		return fmt.Errorf("%d further sums, want at most %d", n, maxSums)
	}
	if bound := min(e.Examples, maxN) << 26; !allWithin(e.Sums, bound) {
		return fmt.Errorf("further sums are outside ±%d", bound)
	}
	return nil
}
