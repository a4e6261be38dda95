package updatecodec

import (
	"math"
	"math/bits"
	"slices"

	"choir.example/fedavg"
	"choir.example/internal/eval/review"
	"choir.example/internal/job/family"
	"choir.example/model"
	"choir.example/model/task"
)

// field describes one section of a masked update: a sequence of numbers with the same bounds, such
// as a vector or a histogram. Secure aggregation simply adds up these numbers, so a node must apply
// any weighting before it masks them.
type field struct {
	name   string // used in error messages
	length int
	// The `bounds` function returns the minimum and maximum of the numbers that one node may send
	// in this field. This range always includes 0. It can depend on the aggregation weight that the
	// node announced to its group.
	bounds func(announced uint64) (minN, maxN int64)
	// The `read` function copies this field's numbers from an update to dst, starting at the given
	// offset. Successive calls must use increasing offsets.
	read func(u *updatePass, offset int, dst []int64)
	// The `write` function is the inverse of `read`. It copies this field's unmasked totals from
	// src into the sum s, which must already be allocated. The offset is the position of src[0]
	// within the field.
	write func(s *fedavg.Sum, offset int, src []int64)

	// If `ring` is not 0, the field's numbers are sent modulo 2^ring. A single node's number may
	// then overflow, as long as the sum over all nodes fits in that many bits.
	ring int
	step float64 // step to which a vector's values are rounded, in the units of fedavg.Sum
}

// fields lists the sections of a masked update, in order. If the flag `evaluates` is false, it
// omits the sections for evaluations and for comparisons between models. The omitted values are
// zero in the unmasked sum.
func (r Round) fields(unit uint64, evaluates bool) (all []field) {
	for i := range r.Shape.Vectors {
		all = append(all, r.vectorField(i, unit)...)
	}
	if r.Shape.Tiles != nil {
		all = append(all, overflowField())
	}
	if r.Differences > 0 {
		all = append(all, r.differences(evaluates))
		evaluates = false
	}
	if r.Shape.Review == nil {
		all = append(all, r.scalars(unit)...)
	} else if evaluates {
		all = append(all, r.review())
	}
	if coordinates := coordinates(r.Shape); coordinates > 0 {
		all = append(all,
			scalarField("cut", 1, func(u *fedavg.Update) int64 { return u.Cut.Updates },
				func(s *fedavg.Sum) *int64 { return &s.Cut.Updates }),
			scalarField("cut", coordinates, func(u *fedavg.Update) int64 { return u.Cut.Coordinates },
				func(s *fedavg.Sum) *int64 { return &s.Cut.Coordinates }))
	}
	for i := 0; evaluates && i < r.Shape.Evaluations; i++ {
		all = append(all, r.evaluation(i)...)
	}
	return slices.DeleteFunc(all, func(f field) bool { return f.length == 0 })
}

func (r Round) vectorField(i int, unit uint64) (all []field) {
	if r.narrow() {
		return []field{r.rotatedField(i, unit)}
	}
	if r.Tally == nil {
		return []field{r.weightedField(i, unit)}
	}
	for k, span := range r.Tally.Bounds(1) {
		all = append(all, tallyField(span, func(examples uint64) (minN, maxN int64) {
			if examples == hiddenExamplesWeight {
				examples = 1 << 40
			}
			span := r.Tally.Bounds(int64(examples))[k]
			return span.Min, span.Max
		}))
	}
	return all
}

// weightedField returns the section of a masked update that holds vector i. Each coordinate q is
// multiplied by the node's weight.
//
// The weights are public. With only a few nodes, an exact sum of the products weight·q could
// therefore reveal each node's q. To prevent this, the node rounds each product stochastically to a
// multiple of `unit`, which is a power of two and no smaller than any weight. The node sends
// ⌊(weight·q + dither) / unit⌋, where dither is a random number below `unit`.
func (r Round) weightedField(i int, unit uint64) field {
	shift, limit := bits.TrailingZeros64(unit), r.Limit
	if r.Shape.ClipSquared > 0 {
		limit = min(limit, int64(math.Sqrt(float64(r.Shape.ClipSquared)))+1)
	}
	factor := func(weight int64) int64 { return weight }
	if r.Shape.Summed {
		shift, limit, factor = 0, fedavg.MaxQ, func(int64) int64 { return 1 }
	}
	// `largest` returns the largest absolute value that a node with weight w can send after
	// rounding. The result is capped, because fedavg.Sum rejects values above w × MaxQ.
	largest := func(w int64) int64 {
		return min((w*limit+1<<shift-1)>>shift, w*fedavg.MaxQ>>shift)
	}
	return field{name: "vector", length: r.Shape.Vectors[i], step: float64(unit),
		bounds: func(weight uint64) (minN, maxN int64) {
			maxN = largest(factor(int64(weight)))
			return -maxN, maxN
		},
		read: func(u *updatePass, offset int, dst []int64) {
			w := factor(u.Weight)
			maxN, below, dither := w*fedavg.MaxQ>>shift, uint64(1)<<shift-1, u.dither()
			for k, q := range u.Vectors[i][offset:][:len(dst)] {
				dst[k] = min(max((w*int64(q)+int64(dither.Uint64()&below))>>shift, -maxN), maxN)
			}
		},
		write: func(s *fedavg.Sum, offset int, src []int64) {
			for k, x := range src {
				s.Vectors[i][offset+k] = x << shift
			}
		}}
}

// An update splits a large count into a low and a high part, and stores them in two vector elements
// (see family.Span). lowBits is the number of bits in the low part.
const lowBits = 16

// tallyField returns a section of a masked update that holds counts, such as tree histograms (see
// family.Tally). p specifies where the counts are in the update's vector. If the update splits each
// count into a low and a high part, the section joins them into one number.
func tallyField(p family.Span, bounds func(uint64) (minN, maxN int64)) field {
	return field{name: "tally", length: p.Len, bounds: bounds,
		read: func(u *updatePass, offset int, dst []int64) {
			for k := range dst {
				at := p.At + (offset+k)*p.Stride
				dst[k] = int64(u.Vectors[0][at])
				if p.High > 0 {
					dst[k] += int64(u.Vectors[0][p.High+at]) << lowBits
				}
			}
		},
		write: func(s *fedavg.Sum, offset int, src []int64) {
			for k, x := range src {
				at := p.At + (offset+k)*p.Stride
				s.Vectors[0][at] = x
				if p.High > 0 {
					low := int64(int16(x))
					s.Vectors[0][at], s.Vectors[0][p.High+at] = low, (x-low)>>lowBits
				}
			}
		}}
}

func (r Round) scalars(unit uint64) []field {
	if r.Means {
		return []field{meanFields(r.Shape.Scalars/2, unit)}
	}
	sums := r.Shape.Scalars - r.Counts
	run := func(at, length int, minN, maxN int64) field {
		return field{name: "statistics", length: length,
			bounds: func(w uint64) (int64, int64) { return int64(w) * minN, int64(w) * maxN },
			read:   func(u *updatePass, offset int, dst []int64) { copy(dst, u.Scalars[at+offset:]) },
			write:  func(s *fedavg.Sum, offset int, src []int64) { copy(s.Scalars[at+offset:], src) }}
	}
	return []field{run(0, sums, -fedavg.MaxQ, fedavg.MaxQ), run(sums, r.Counts, 0, 1)}
}

// review returns the section of a masked update that holds the node's statistics for comparing
// models in an evaluation round. The allowed range of these statistics is the same for every node,
// whatever its weight.
func (r Round) review() field {
	return field{name: "review", length: r.Shape.Scalars,
		bounds: constantBounds(-review.MaxDigit, review.MaxDigit),
		read: func(u *updatePass, offset int, dst []int64) {
			if len(u.Scalars) == 0 {
				clear(dst)
			} else {
				copy(dst, u.Scalars[offset:])
			}
		},
		write: func(s *fedavg.Sum, offset int, src []int64) { copy(s.Scalars[offset:], src) }}
}

// differences returns the section of a masked update that holds the differences between models.
// Nodes send zeros unless the group evaluates.
func (r Round) differences(evaluates bool) field {
	return field{name: "differences", length: r.Differences,
		bounds: constantBounds(-review.MaxDigit, review.MaxDigit),
		read: func(u *updatePass, offset int, dst []int64) {
			clear(dst)
			if evaluates && len(u.Differences) > 0 {
				copy(dst, u.Differences[offset:])
			}
		},
		write: func(s *fedavg.Sum, _ int, src []int64) { s.Differences = append(s.Differences, src...) }}
}

// meanFields returns the section of a masked training update that holds the n scalars to be
// averaged over nodes. The update splits each scalar into a high part and a 23-bit low part, and
// multiplies both by the node's weight. The section joins the parts into one number, which it
// rounds to a multiple of `unit`. See weightedField for the reason for rounding.
func meanFields(n int, unit uint64) field {
	shift := bits.TrailingZeros64(unit)
	// Each scalar is stored as a high and a low part. Rounding drops the lowest bits of the low
	// part, and `digit` is the number of bits that remain.
	digit := bits.TrailingZeros64(fedavg.MaxQ) - shift
	return field{name: "scalars", length: n,
		bounds: func(weight uint64) (minN, maxN int64) {
			maxN = int64(weight) * (fedavg.MaxScalar + 1) << digit
			return -maxN, maxN
		},
		read: func(u *updatePass, offset int, dst []int64) {
			for k := range dst {
				high, low := u.Scalars[2*(offset+k)], u.Scalars[2*(offset+k)+1]
				dst[k] = high<<digit + (low+int64(u.dither().Uint64()&(unit-1)))>>shift
			}
		},
		write: func(s *fedavg.Sum, offset int, src []int64) {
			for k, x := range src {
				s.Scalars[2*(offset+k)], s.Scalars[2*(offset+k)+1] = x>>digit, x&(1<<digit-1)<<shift
			}
		}}
}

// scalarField returns a field that holds a single number from 0 to maxN.
func scalarField(
	name string, maxN int64, of func(*fedavg.Update) int64, in func(*fedavg.Sum) *int64,
) field {
	return field{name: name, length: 1, bounds: constantBounds(0, maxN),
		read:  func(u *updatePass, _ int, dst []int64) { dst[0] = of(u.Update) },
		write: func(s *fedavg.Sum, _ int, src []int64) { *in(s) = src[0] }}
}

func constantBounds(minN, maxN int64) func(uint64) (int64, int64) {
	return func(uint64) (int64, int64) { return minN, maxN }
}

// evaluation returns the sections of a masked update that hold evaluation i. A node does not reveal
// how many examples it evaluated, so the bounds of each section allow for the maximum number of
// examples.
func (r Round) evaluation(i int) []field {
	const name, examples = "evaluation", fedavg.MaxExamples
	count := func(maxN int64, of func(*model.Evaluation) *int64) field {
		return scalarField(name, maxN, func(u *fedavg.Update) int64 { return *of(&u.Evaluations[i]) },
			func(s *fedavg.Sum) *int64 { return of(&s.Evaluations[i]) })
	}
	list := func(p family.Span, of func(*model.Evaluation) []int64) field {
		return field{name: name, length: p.Len, bounds: constantBounds(p.Min, p.Max),
			read: func(u *updatePass, offset int, dst []int64) {
				if v := of(&u.Evaluations[i]); len(v) > 0 {
					copy(dst, v[p.At+offset:])
				}
			},
			write: func(s *fedavg.Sum, offset int, src []int64) {
				copy(of(&s.Evaluations[i])[p.At+offset:], src)
			}}
	}
	bins, sums := r.evaluationBounds()
	histogram := func(of func(*model.Evaluation) []int64) field {
		if r.banded && bins > 0 {
			return banded(i, of)
		}
		return list(family.Span{Len: bins, Max: examples}, of)
	}
	all := []field{
		scalarField(name, 1, func(u *fedavg.Update) int64 { return min(u.Evaluations[i].Examples, 1) },
			func(s *fedavg.Sum) *int64 { return &s.Evaluated[i] }),
		count(examples, func(e *model.Evaluation) *int64 { return &e.Examples }),
		count(examples, func(e *model.Evaluation) *int64 { return &e.Correct }),
		count(examples<<26, func(e *model.Evaluation) *int64 { return &e.Loss }),
		histogram(func(e *model.Evaluation) []int64 { return e.Positives }),
		histogram(func(e *model.Evaluation) []int64 { return e.Negatives })}
	for _, p := range sums {
		all = append(all, list(p, func(e *model.Evaluation) []int64 { return e.Sums }))
	}
	return all
}

// boundedTask is a prediction task that provides the range of every number in its evaluations.
// Masking needs these ranges to choose bit widths. Every task in package task implements it.
type boundedTask interface {
	Bounds(outputs int, examples int64) (bins int, sums []family.Span)
}

func (r Round) labelTask() task.Task {
	if r.Shape.Task != nil {
		return r.Shape.Task
	}
	return task.ForClasses(r.Shape.Classes)
}

// evaluationBounds returns the number of bins in an evaluation's histograms. It also returns the
// ranges of the values in Evaluation.Sums, whose meaning depends on the prediction task.
func (r Round) evaluationBounds() (bins int, sums []family.Span) {
	return r.labelTask().(boundedTask).Bounds(r.Outputs, fedavg.MaxExamples)
}

// extraSums returns the length of Evaluation.Sums for the round's prediction task.
func (r Round) extraSums() (n int) {
	_, sums := r.evaluationBounds()
	for _, p := range sums {
		n += p.Len
	}
	return n
}
