package updatecodec

import (
	"cmp"
	"fmt"
	"math"
	"math/bits"
	"slices"

	"choir.example/fedavg"
	"choir.example/internal/secagg"
	"choir.example/internal/tiles"
)

// frame defines the layout of the masked updates of one secure aggregation group. It converts each
// update to integers for masking, and converts the unmasked total back to a fedavg.Sum.
//
// The integers are wide enough to hold a sum over all members that may send an update. If a member
// drops out after the key exchange, it has no effect on the resulting sum.
type frame struct {
	round  Round
	fields []field
	lanes  *tiles.Lanes // nil unless the round has tiles
	// layout gives the length and bit width of each field. Each width is just large enough for the
	// sum over all members that may send an update.
	layout secagg.Layout
}

// chunkSize is how many numbers are converted at a time.
const chunkSize = 4096

func (r Round) frame(unit uint64, weights []uint64, evaluates bool) (*frame, error) {
	if err := r.checkGroup(unit, weights); err != nil {
		return nil, err
	}
	if r.members == nil {
		r = r.ForGroup(weights, len(weights))
	}
	f := &frame{r, r.fields(unit, evaluates), r.lanes(unit), secagg.Layout{Cipher: Cipher(r.Masks)}}
	for _, field := range f.fields {
		minN, maxN := field.total(weights)
		s := secagg.Section{Length: field.length, Bits: max(bits.Len64(uint64(maxN)), 1)}
		if minN < 0 {
			s.Bits, s.Signed = 1+bits.Len64(uint64(max(maxN, -minN-1))), true
		}
		s.Modular = field.ring > 0
		f.layout.Sections = append(f.layout.Sections, s)
	}
	if f.lanes != nil {
		for _, l := range f.lanes.All {
			f.layout.Sections = append(f.layout.Sections,
				secagg.Section{Length: l.Length, Bits: l.Bits, Signed: true, Modular: l.Wraps, Tile: true})
		}
	}
	return f, nil
}

// total returns the smallest and largest possible sum of this field over a set of nodes. The
// argument lists the nodes' weights.
func (f *field) total(weights []uint64) (minN, maxN int64) {
	if f.ring > 0 {
		return -1 << (f.ring - 1), 1<<(f.ring-1) - 1
	}
	for _, w := range weights {
		low, high := f.bounds(w)
		minN, maxN = minN+low, maxN+high
	}
	return minN, maxN
}

func (f *field) check(offset int, numbers []int64, minN, maxN int64) error {
	for k, x := range numbers {
		switch {
		case x >= minN && x <= maxN:
		case f.ring > 0:
			return secagg.ErrWrapped
		default:
			return fmt.Errorf("%s: the value at index %d is outside the allowed range [%d, %d]",
				f.name, offset+k, minN, maxN)
		}
	}
	return nil
}

// sum converts a group's unmasked total to a fedavg.Sum. `weights` holds the weight of each node
// whose update is in the total. An error means that valid updates with those weights could not have
// produced the total.
func (f *frame) sum(weights []uint64, total secagg.Input) (*fedavg.Sum, error) {
	r := f.round
	s := fedavg.NewSum(r.Shape)
	for _, w := range weights {
		s.Count, s.Weight = s.Count+1, s.Weight+r.weight(w)
	}
	for i := range s.Evaluations {
		e := &s.Evaluations[i]
		bins, _ := r.evaluationBounds()
		e.Positives, e.Negatives = make([]int64, bins), make([]int64, bins)
		e.Sums = make([]int64, r.extraSums())
	}
	if err := f.addTiles(s, total); err != nil {
		return nil, err
	}
	buffer := make([]int64, chunkSize)
	for i, field := range f.fields {
		minN, maxN := field.total(weights)
		for offset := 0; offset < field.length; offset += chunkSize {
			numbers := buffer[:min(chunkSize, field.length-offset)]
			clear(numbers)
			if err := cmp.Or(total(i, offset, numbers),
				field.check(offset, numbers, minN, maxN)); err != nil {
				return nil, err
			}
			if field.write != nil {
				field.write(s, offset, numbers)
			} else if numbers[0] > 0 { // see overflowField
				return nil, secagg.ErrWrapped
			}
		}
	}
	if err := cmp.Or(f.checkEvaluations(s), f.checkClip(s), s.Check()); err != nil {
		return nil, err
	}
	return s, nil
}

// checkEvaluations validates each evaluation in an unmasked sum against the job's prediction task.
// It first replaces histograms and lists that contain only zeros with nil, to match the sum of a
// round without masking.
func (f *frame) checkEvaluations(s *fedavg.Sum) error {
	zeros := func(v []int64) bool {
		return !slices.ContainsFunc(v, func(n int64) bool { return n != 0 })
	}
	for i := range s.Evaluations {
		e := &s.Evaluations[i]
		if zeros(e.Positives) && zeros(e.Negatives) {
			e.Positives, e.Negatives = nil, nil
		}
		if zeros(e.Sums) {
			e.Sums = nil
		}
		if err := f.round.labelTask().Check(e, s.Evaluated[i]*fedavg.MaxExamples); err != nil {
			return fmt.Errorf("evaluation %d: %w", i, err)
		}
	}
	if review := f.round.Shape.Review; review != nil {
		return review.Check(s.Scalars, s.Count)
	}
	return nil
}

// checkClip returns an error if a summed vector's norm is too large for a sum of clipped updates.
// The limit allows for rounding errors in each coordinate. Each node contributes an error of less
// than one quantisation step. Undoing the random rotation contributes an error of less than 1.
func (f *frame) checkClip(s *fedavg.Sum) error {
	clipSquared := f.round.Shape.ClipSquared
	for i := 0; clipSquared > 0 && i < len(s.Vectors); i++ {
		moved := float64(float64(s.Count) * f.fields[i].step)
		if f.fields[i].ring > 0 {
			moved++
		}
		clipped := float64(float64(s.Weight) * math.Sqrt(float64(clipSquared)))
		rounded := float64(moved * math.Sqrt(float64(len(s.Vectors[i]))))
		if norm(s.Vectors[i]) > (clipped+rounded)*(1+1e-6) {
			return fmt.Errorf("vector %d: the norm of the sum is too large for a sum of clipped updates", i)
		}
	}
	return nil
}

// MaskedBytes returns the size of a masked update, excluding its header. `weights` holds the
// aggregation weights that the group's nodes announced. For `unit`, see secagg.Group.Unit. The
// result is 0 if either argument is invalid.
func (r Round) MaskedBytes(unit uint64, evaluates bool, weights ...uint64) int64 {
	f, err := r.frame(unit, weights, evaluates)
	if err != nil {
		return 0
	}
	return int64(f.layout.Size())
}

// TypicalBytes estimates the size of a masked update before its group is known. It assumes a group
// of 16 nodes with 4,096 examples each. It also assumes that vectors are compressed if the round
// allows it (see Rotates).
func (r Round) TypicalBytes() int64 {
	r.Steps = make([]int32, len(r.Shape.Vectors))
	weight := uint64(min(4096, r.Shape.WeightCap))
	if r.Tally != nil {
		weight = 4096
	}
	return r.MaskedBytes(1<<bits.Len64(weight-1), true, slices.Repeat([]uint64{weight}, 16)...)
}
