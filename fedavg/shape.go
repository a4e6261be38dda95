package fedavg

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"choir.example/internal/encoding/codec"
	"choir.example/internal/encoding/entropy"
	"choir.example/internal/job/family"
	"choir.example/internal/job/trainermetrics"
	"choir.example/internal/tiles"
	"choir.example/model"
	"choir.example/model/task"
)

// Shape specifies the lengths, limits and encodings that the updates of a round must follow. The
// coordinator derives it from the round's settings.
type Shape struct {
	Vectors []int // length of each vector
	// Tiles, if not nil, describes the update's vectors, and Vectors is empty.
	Tiles   *tiles.Plan
	Scalars int // number of scalars
	// Ballots is the number of scalars, at the end of an update, in which the node votes on the
	// next round's quantisation step sizes. The adaptive codec uses these votes.
	Ballots     int
	Evaluations int // number of evaluations, at most MaxParts
	// Task is the prediction task of the evaluated model. If it is nil, it is derived from Classes.
	Task task.Task
	// Classes is the evaluated model's number of classes. If it is above 1, evaluations have no
	// histograms.
	Classes     int
	WeightCap   int64 // maximum weight of an update, in [1, MaxWeight]
	Sparse      bool  // whether updates may be sparse
	ClipSquared int64 // maximum squared L2 norm of each vector, in grid units; 0 means no limit
	// Summed is true if the vectors are already sums over a node's examples. They are then added
	// without being multiplied by the update's weight.
	Summed bool
	// Bits is the number of bits per coordinate, which limits the coordinates' magnitude. It is 0
	// if the full 24 bits are used.
	Bits  int
	Coded bool // whether updates may be entropy-coded

	Reported bool // whether evaluations may include an external trainer's own metrics
	// Review is set if an update's scalars hold extra statistics about the evaluated models, such
	// as their loss by row age. An update may omit these scalars, which then count as zeros. The
	// Check method validates a sum of such scalars; `updates` is the number of updates in that sum.
	Review interface {
		Check(scalars []int64, updates int64) error
	}

	bound *family.DeviceBound // the limit on the only vector of a device's counts; may be nil
}

// coordinates returns the total length of all vectors.
func (s Shape) coordinates() (n int64) {
	for _, length := range s.Vectors {
		n += int64(length)
	}
	return n
}

// Check returns an error if the update does not match the shape or exceeds the grid's bounds. The
// error describes the problem and is safe to show to the node.
func (u *Update) Check(s Shape) error {
	if err := u.checkHead(s); err != nil {
		return err
	}
	if s.Tiles != nil {
		if len(u.Tiles) != s.Tiles.Count() {
			return fmt.Errorf("got %d tiles; expected %d", len(u.Tiles), s.Tiles.Count())
		}
		if err := s.Tiles.Check(0, u.Tiles); err != nil {
			return err
		}
	}
	for i, v := range u.Vectors {
		if n := u.length(i); n != s.Vectors[i] {
			return fmt.Errorf("vector %d: length is %d; expected %d", i, n, s.Vectors[i])
		}
		counts := boundCheck{bound: s.bound}
		counts.addAll(v, 0, u.Support)
		if err := cmp.Or(checkVector(v, s.maxMagnitude(), s.ClipSquared), counts.err()); err != nil {
			return fmt.Errorf("vector %d: %w", i, err)
		}
	}
	return u.checkTail(s)
}

// checkHead validates the fields that precede the vector coordinates in a payload.
func (u *Update) checkHead(s Shape) error {
	if u.Weight <= 0 || u.Weight > s.WeightCap || u.Weight > MaxWeight {
		return fmt.Errorf("weight %d is outside [1, %d]", u.Weight, min(s.WeightCap, MaxWeight))
	}
	if err := u.checkFormat(s); err != nil {
		return err
	}
	if (u.Tiles == nil) != (s.Tiles == nil) {
		return errors.New("the update and the round differ in their use of tiles")
	}
	if len(u.Vectors) != len(s.Vectors) {
		return fmt.Errorf("got %d vectors; expected %d", len(u.Vectors), len(s.Vectors))
	}
	return nil
}

// checkTail validates the fields that follow the vectors in a payload.
func (u *Update) checkTail(s Shape) error {
	if err := u.checkScalars(s); err != nil {
		return err
	}
	if len(u.Evaluations) != s.Evaluations {
		return fmt.Errorf("got %d evaluations; expected %d", len(u.Evaluations), s.Evaluations)
	}
	labelTask := s.Task
	if labelTask == nil {
		labelTask = task.ForClasses(s.Classes)
	}
	for i := range u.Evaluations {
		e := &u.Evaluations[i]
		if len(e.Reported) > 0 && !s.Reported {
			return errors.New("the update contains trainer metrics, which this job does not use")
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
		return fmt.Errorf("got %d scalars; expected %d", len(u.Scalars), s.Scalars)
	}
	for i, v := range u.Scalars {
		if bound := u.Weight * MaxQ; v > bound || v < -bound {
			return fmt.Errorf("scalar %d is %d; expected a magnitude of at most 2^23 times the "+
				"update's weight", i, v)
		}
	}
	if s.Review != nil {
		return s.Review.Check(u.Scalars, 1)
	}
	return checkBallots(u.Scalars, s.Ballots)
}

// checkFormat returns an error if the update uses an encoding that s does not allow, such as sparse
// vectors.
func (u *Update) checkFormat(s Shape) error {
	switch {
	case u.Sparse && !s.Sparse:
		return errors.New("the update has sparse vectors, which this job does not use")
	case u.Coded && !s.Coded:
		return errors.New("the update is entropy-coded, but this job does not use entropy coding")
	case u.Bits != 0 && u.Bits != s.Bits:
		return fmt.Errorf("the update has %d-bit coordinates, which this job does not use", u.Bits)
	}
	return nil
}

// maxMagnitude returns the maximum magnitude of a coordinate.
func (s Shape) maxMagnitude() int32 { return codec.Grid{Bits: s.Bits}.Limit() }

func checkVector(v []int32, limit int32, clipSquared int64) error {
	if int64(1)<<(entropy.Width(v)-1) > int64(limit) {
		if i := slices.IndexFunc(v, func(q int32) bool { return q > limit || q < -limit }); i >= 0 {
			return fmt.Errorf("coordinate %d: %s", i, outOfRangeError(v[i], limit))
		}
	}
	if clipSquared <= 0 {
		return nil
	}
	// Above 2^53, a float64 sum is rounded, so the result depends on the order of the additions.
	// Use the same order as codec.Clip, so that this check computes the same norm as the node did
	// when it clipped the vector.
	var squared float64
	for _, q := range v {
		squared += float64(int64(q) * int64(q))
	}
	if squared > float64(clipSquared) {
		return fmt.Errorf("the norm exceeds the clip norm")
	}
	return nil
}

// outOfRangeError returns the message for a value q that exceeds the grid's limit.
func outOfRangeError(q, limit int32) string {
	if limit == MaxQ {
		return fmt.Sprintf("%d is outside ±2^23", q)
	}
	return fmt.Sprintf("%d is outside ±%d", q, limit)
}

// maxSums is the maximum number of task-specific metric sums in one evaluation
// (model.Evaluation.Sums).
const maxSums = 1 << 13

// checkSums returns an error if an evaluation has too many task-specific metric sums, or if one of
// them is too large for the number of examples. It does not interpret the sums.
func checkSums(e *model.Evaluation, maxN int64) error {
	if n := len(e.Sums); n > maxSums {
		return fmt.Errorf("got %d metric sums; expected at most %d", n, maxSums)
	}
	if bound := min(e.Examples, maxN) << 26; !allWithin(e.Sums, bound) {
		return fmt.Errorf("a metric sum is outside ±%d", bound)
	}
	return nil
}
