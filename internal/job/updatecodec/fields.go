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

// field is a run of an update's numbers that have the same bounds. It becomes a section of the
// masked input. Its numbers add up without weights.
type field struct {
	name   string // in errors
	length int
	// bounds returns the range of the numbers of a node that announced a weight. It includes 0.
	bounds func(announced uint64) (least, most int64)
	// read writes an update's numbers from an offset on. Calls come in order.
	read func(u *reading, offset int, dst []int64)
	// write puts sums of such numbers into an empty sum that has room for them.
	write func(s *fedavg.Sum, offset int, src []int64)

	ring int     // bits that only the sum must fit into; 0 if the bounds decide
	step float64 // of a vector that is rounded, in the units of the sum
}

// fields lists all numbers of an update. Without evaluates it leaves out the evaluations and their
// review, whose sums are then zero.
func (r Round) fields(unit uint64, evaluates bool) (all []field) {
	for i := range r.Shape.Vectors {
		all = append(all, r.vector(i, unit)...)
	}
	if r.Shape.Review == nil {
		all = append(all, r.scalars(unit)...)
	} else if evaluates {
		all = append(all, r.review())
	}
	if coordinates := coordinates(r.Shape); coordinates > 0 {
		all = append(all,
			single("cut", 1, func(u *fedavg.Update) int64 { return u.Cut.Updates },
				func(s *fedavg.Sum) *int64 { return &s.Cut.Updates }),
			single("cut", coordinates, func(u *fedavg.Update) int64 { return u.Cut.Coordinates },
				func(s *fedavg.Sum) *int64 { return &s.Cut.Coordinates }))
	}
	for i := 0; evaluates && i < r.Shape.Evaluations; i++ {
		all = append(all, r.evaluation(i)...)
	}
	return slices.DeleteFunc(all, func(f field) bool { return f.length == 0 })
}

func (r Round) vector(i int, unit uint64) (all []field) {
	if r.narrow() {
		return []field{r.rotated(i, unit)}
	}
	if r.Tally == nil {
		return []field{r.weighted(i, unit)}
	}
	for k, span := range r.Tally.Bounds(1) {
		all = append(all, tallied(span, func(examples uint64) (least, most int64) {
			if examples == anyExamples {
				examples = 1 << 40
			}
			span := r.Tally.Bounds(int64(examples))[k]
			return span.Least, span.Most
		}))
	}
	return all
}

// weighted is a vector whose coordinates q count weight times. A sum of weight·q over few nodes
// could be decoded, because weights are public. So the node multiplies first, and then rounds at
// random to a multiple of the round's unit: it sends x = ⌊(weight·q + dither) / unit⌋.
func (r Round) weighted(i int, unit uint64) field {
	shift, limit := bits.TrailingZeros64(unit), r.Limit
	if r.Shape.ClipSquared > 0 {
		limit = min(limit, int64(math.Sqrt(float64(r.Shape.ClipSquared)))+1)
	}
	factor := func(weight int64) int64 { return weight }
	if r.Shape.Summed {
		shift, limit, factor = 0, fedavg.MaxQ, func(int64) int64 { return 1 }
	}
	largest := func(w int64) int64 { // the second bound is that of fedavg.Sum
		return min((w*limit+1<<shift-1)>>shift, w*fedavg.MaxQ>>shift)
	}
	return field{name: "vector", length: r.Shape.Vectors[i], step: float64(unit),
		bounds: func(weight uint64) (least, most int64) {
			most = largest(factor(int64(weight)))
			return -most, most
		},
		read: func(u *reading, offset int, dst []int64) {
			w := factor(u.Weight)
			most, below, dither := w*fedavg.MaxQ>>shift, uint64(1)<<shift-1, u.dither()
			for k, q := range u.Vectors[i][offset:][:len(dst)] {
				dst[k] = min(max((w*int64(q)+int64(dither.Uint64()&below))>>shift, -most), most)
			}
		},
		write: func(s *fedavg.Sum, offset int, src []int64) {
			for k, x := range src {
				s.Vectors[i][offset+k] = x << shift
			}
		}}
}

// lowBits is the width of a low digit, see family.Span.
const lowBits = 16

// tallied is a span of a tally's vector. The two digits of a number travel as one.
func tallied(p family.Span, bounds func(uint64) (least, most int64)) field {
	return field{name: "tally", length: p.Len, bounds: bounds,
		read: func(u *reading, offset int, dst []int64) {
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
		return []field{means(r.Shape.Scalars/2, unit)}
	}
	sums := r.Shape.Scalars - r.Counts
	run := func(at, length int, least, most int64) field {
		return field{name: "statistics", length: length,
			bounds: func(w uint64) (int64, int64) { return int64(w) * least, int64(w) * most },
			read:   func(u *reading, offset int, dst []int64) { copy(dst, u.Scalars[at+offset:]) },
			write:  func(s *fedavg.Sum, offset int, src []int64) { copy(s.Scalars[at+offset:], src) }}
	}
	return []field{run(0, sums, -fedavg.MaxQ, fedavg.MaxQ), run(sums, r.Counts, 0, 1)}
}

// review is the scalars of an evaluation round. Their bounds do not depend on a node's weight.
func (r Round) review() field {
	return field{name: "review", length: r.Shape.Scalars,
		bounds: between(-review.MaxDigit, review.MaxDigit),
		read: func(u *reading, offset int, dst []int64) {
			if len(u.Scalars) == 0 {
				clear(dst)
			} else {
				copy(dst, u.Scalars[offset:])
			}
		},
		write: func(s *fedavg.Sum, offset int, src []int64) { copy(s.Scalars[offset:], src) }}
}

// means are the scalars of a training round. Each is a high and a low digit of 23 bits, both times
// the weight. They travel as one number, which is rounded as in weighted.
func means(n int, unit uint64) field {
	shift := bits.TrailingZeros64(unit)
	digit := bits.TrailingZeros64(fedavg.MaxQ) - shift // bits of the low digit after rounding
	return field{name: "scalars", length: n,
		bounds: func(weight uint64) (least, most int64) {
			most = int64(weight) * (fedavg.MaxScalar + 1) << digit
			return -most, most
		},
		read: func(u *reading, offset int, dst []int64) {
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

// single is one number from 0 to most.
func single(
	name string, most int64, of func(*fedavg.Update) int64, in func(*fedavg.Sum) *int64,
) field {
	return field{name: name, length: 1, bounds: between(0, most),
		read:  func(u *reading, _ int, dst []int64) { dst[0] = of(u.Update) },
		write: func(s *fedavg.Sum, _ int, src []int64) { *in(s) = src[0] }}
}

func between(least, most int64) func(uint64) (int64, int64) {
	return func(uint64) (int64, int64) { return least, most }
}

// evaluation lists the numbers of an evaluation. How many examples it has is no public matter, so
// the bounds are those of the largest.
func (r Round) evaluation(i int) []field {
	const name, examples = "evaluation", fedavg.MaxExamples
	count := func(most int64, of func(*model.Evaluation) *int64) field {
		return single(name, most, func(u *fedavg.Update) int64 { return *of(&u.Evaluations[i]) },
			func(s *fedavg.Sum) *int64 { return of(&s.Evaluations[i]) })
	}
	list := func(p family.Span, of func(*model.Evaluation) []int64) field {
		return field{name: name, length: p.Len, bounds: between(p.Least, p.Most),
			read: func(u *reading, offset int, dst []int64) {
				if v := of(&u.Evaluations[i]); len(v) > 0 {
					copy(dst, v[p.At+offset:])
				}
			},
			write: func(s *fedavg.Sum, offset int, src []int64) {
				copy(of(&s.Evaluations[i])[p.At+offset:], src)
			}}
	}
	bins, sums := r.measured()
	histogram := func(of func(*model.Evaluation) []int64) field {
		if r.banded && bins > 0 {
			return banded(i, of)
		}
		return list(family.Span{Len: bins, Most: examples}, of)
	}
	all := []field{
		single(name, 1, func(u *fedavg.Update) int64 { return min(u.Evaluations[i].Examples, 1) },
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

// boundedTask is what all tasks of package task have.
type boundedTask interface {
	Bounds(outputs int, examples int64) (bins int, sums []family.Span)
}

func (r Round) judge() task.Task {
	if r.Shape.Task != nil {
		return r.Shape.Task
	}
	return task.ForClasses(r.Shape.Classes)
}

// measured returns the bins of an evaluation's histograms, and its further sums.
func (r Round) measured() (bins int, sums []family.Span) {
	return r.judge().(boundedTask).Bounds(r.Outputs, fedavg.MaxExamples)
}

// furtherSums is the number of further sums in an evaluation.
func (r Round) furtherSums() (n int) {
	_, sums := r.measured()
	for _, p := range sums {
		n += p.Len
	}
	return n
}
