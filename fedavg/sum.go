package fedavg

import (
	"cmp"
	"crypto/sha256"
	"errors"
	"fmt"
	"hash"
	"math"
	"slices"

	"choir.example/internal/encoding/canon"
	"choir.example/internal/job/trainermetrics"
	"choir.example/internal/platform/memory"
	"choir.example/model"
	"choir.example/model/codec"
	"choir.example/model/kernel"
	"choir.example/model/task"
)

// ErrTooMuch is returned when a sum would pass MaxTotalWeight or MaxUpdates.
var ErrTooMuch = errors.New("sum is full")

// Sum is the exact weighted sum of updates of one shape: Σ weight·vector, Σ scalars, Σ weight, and
// the merged evaluations. Add, Sub and Merge give the same bits in any order. A Sum is not for
// concurrent use.
type Sum struct {
	// Σ weight·q of the shape's vectors, on the grid of the updates; magnitudes at most Weight·MaxQ
	Vectors [][]int64
	// Σ of the updates' scalars, unweighted; magnitudes at most Weight·MaxQ
	Scalars []int64
	// Σ of the updates' weights, in [Count, MaxTotalWeight]; 0 in an empty sum
	Weight int64
	Count  int64 // updates in the sum, in [0, MaxUpdates]
	// for each evaluation of the shape the counts over all updates' examples, unweighted
	Evaluations []model.Evaluation
	// for each evaluation the number of updates that have examples in it
	Evaluated []int64
	Cut       Cut // sum of the updates' Cut

	summed   bool // see Shape.Summed
	reviewed bool // see Shape.Review
}

// NewSum returns an empty sum for updates of the shape. It takes eight bytes a coordinate.
func NewSum(s Shape) *Sum {
	sum := &Sum{
		Scalars:     make([]int64, s.Scalars),
		Evaluations: make([]model.Evaluation, s.Evaluations), Evaluated: make([]int64, s.Evaluations),
		summed: s.Summed, reviewed: s.Review != nil,
	}
	for _, n := range s.Vectors {
		sum.Vectors = append(sum.Vectors, memory.Make[int64](n))
	}
	return sum
}

// Add adds one update, which must have passed Check for the sum's shape. It keeps no reference to
// u.
func (s *Sum) Add(u *Update) error { return s.accumulate(u, 1, nil) }

// AddWithin is Add for an update whose vectors are zero outside the given parts, see
// Client.Changed. It only reads these parts.
func (s *Sum) AddWithin(u *Update, parts []model.Range) error {
	if parts == nil {
		parts = []model.Range{}
	}
	return s.accumulate(u, 1, parts)
}

// Sub subtracts an update that was added. It returns an error if the update cannot be in the sum.
func (s *Sum) Sub(u *Update) error { return s.accumulate(u, -1, nil) }

// accumulate adds or subtracts an update; parts is nil for whole vectors.
func (s *Sum) accumulate(u *Update, sign int64, parts []model.Range) error {
	scalars := len(u.Scalars) == len(s.Scalars) || s.reviewed && len(u.Scalars) == 0
	if len(u.Vectors) != len(s.Vectors) || !scalars || len(u.Evaluations) != len(s.Evaluations) {
		return fmt.Errorf("fold update: its shape is not the sum's")
	}
	if u.Weight < 1 || u.Weight > MaxWeight {
		return fmt.Errorf("fold update: weight %d is outside [1, %d]", u.Weight, MaxWeight)
	}
	if s.Weight+sign*u.Weight > MaxTotalWeight || s.Count+sign > MaxUpdates {
		return fmt.Errorf("fold update: %w", ErrTooMuch)
	}
	cut := s.Cut
	cut.add(u.Cut, sign)
	if s.Weight+sign*u.Weight < 0 || s.Count+sign < 0 || cut.Updates < 0 ||
		cut.Coordinates < 0 {
		return fmt.Errorf("fold update: it was not in the sum")
	}
	for i, v := range u.Vectors {
		if len(v) != len(s.Vectors[i]) {
			return fmt.Errorf("fold update: vector %d has length %d, want %d", i, len(v), len(s.Vectors[i]))
		}
	}
	for i := range u.Evaluations {
		if !countsCompatible(&s.Evaluations[i], &u.Evaluations[i]) {
			return fmt.Errorf("fold update: the counts of evaluation %d do not fit", i)
		}
		if s.Evaluated[i]+sign*evaluatedCount(&u.Evaluations[i]) < 0 {
			return fmt.Errorf("fold update: its evaluation %d was not in the sum", i)
		}
	}
	factor := int32(sign * u.Weight) // a weight is at most 2^20
	if s.summed {
		factor = int32(sign)
	}
	for i, v := range u.Vectors {
		if parts == nil {
			kernel.AddScaled(s.Vectors[i], v, factor)
		}
		for _, r := range parts {
			kernel.AddScaled(s.Vectors[i][r.From:r.To], v[r.From:r.To], factor)
		}
	}
	for i, v := range u.Scalars {
		s.Scalars[i] += sign * v
	}
	for i := range u.Evaluations {
		addEvaluation(&s.Evaluations[i], &u.Evaluations[i], sign)
		s.Evaluated[i] += sign * evaluatedCount(&u.Evaluations[i])
	}
	s.Cut = cut
	s.Weight += sign * u.Weight
	s.Count += sign
	return nil
}

// evaluatedCount is 1 for an evaluation with examples. A node without validation examples adds
// nothing to a sum, so it does not help to hide others in it.
func evaluatedCount(e *model.Evaluation) int64 { return min(e.Examples, 1) }

// AddDelta puts a delta on the grid and adds it to a sum of one vector. It returns how many
// coordinates saturated. A delta that is not finite is an error and leaves the sum as it was.
func (s *Sum) AddDelta(g codec.Grid, delta []float32, weight int64) (saturated int, err error) {
	q := make([]int32, len(delta))
	if saturated, err = g.Quantise(delta, q); err != nil {
		return 0, fmt.Errorf("fold delta: %w", err)
	}
	if err := s.Add(&Update{Vectors: [][]int32{q}, Weight: weight}); err != nil {
		return 0, err
	}
	return saturated, nil
}

// Merge adds another sum of the same shape, which it only reads. After an error s is unchanged.
func (s *Sum) Merge(o *Sum) error {
	if err := s.sameShape(o); err != nil {
		return err
	}
	if s.Weight+o.Weight > MaxTotalWeight || s.Count+o.Count > MaxUpdates {
		return fmt.Errorf("merge sums: %w", ErrTooMuch)
	}
	for i, v := range o.Vectors {
		acc := s.Vectors[i][:len(v)]
		for j, x := range v {
			acc[j] += x
		}
	}
	for i, v := range o.Scalars {
		s.Scalars[i] += v
	}
	for i := range o.Evaluations {
		addEvaluation(&s.Evaluations[i], &o.Evaluations[i], 1)
		s.Evaluated[i] += o.Evaluated[i]
	}
	s.Cut.add(o.Cut, 1)
	s.Weight += o.Weight
	s.Count += o.Count
	return nil
}

// CutMillionths is the share of coordinates that lay outside the grid's range, in millionths, over
// the updates that counted them. It is rounded up, so 0 means none.
func (s *Sum) CutMillionths() uint32 {
	all := s.Cut.Updates * lengths(s.Vectors)
	if all == 0 {
		return 0
	}
	return uint32(math.Ceil(float64(s.Cut.Coordinates) / float64(all) * 1e6))
}

func (s *Sum) sameShape(o *Sum) error {
	if len(o.Vectors) != len(s.Vectors) || len(o.Scalars) != len(s.Scalars) ||
		len(o.Evaluations) != len(s.Evaluations) {
		return fmt.Errorf("merge sums: shapes differ")
	}
	for i, v := range o.Vectors {
		if len(v) != len(s.Vectors[i]) {
			return fmt.Errorf("merge sums: vector %d has length %d, want %d", i, len(v), len(s.Vectors[i]))
		}
	}
	for i := range o.Evaluations {
		if !countsCompatible(&s.Evaluations[i], &o.Evaluations[i]) {
			return fmt.Errorf("merge sums: the counts of evaluation %d do not fit", i)
		}
	}
	return nil
}

// countsCompatible reports whether the histograms and further sums of src can be added to those of
// dst.
func countsCompatible(dst, src *model.Evaluation) bool {
	fit := func(dst, src []int64) bool { return len(src) == 0 || dst == nil || len(dst) == len(src) }
	return len(src.Positives) == len(src.Negatives) && fit(dst.Positives, src.Positives) &&
		fit(dst.Sums, src.Sums)
}

// addEvaluation adds sign times src. Both histograms are nil if they hold only zeros, so that a
// sum over empty evaluations has one encoding. If only one of them holds only zeros, it keeps them.
func addEvaluation(dst, src *model.Evaluation, sign int64) {
	dst.Examples += sign * src.Examples
	dst.Correct += sign * src.Correct
	dst.Loss += sign * src.Loss
	dst.Reported = trainermetrics.Accumulate(dst.Reported, src.Reported, sign)
	positives, negatives := addCounts(&dst.Positives, src.Positives, sign),
		addCounts(&dst.Negatives, src.Negatives, sign)
	if !positives && !negatives {
		dst.Positives, dst.Negatives = nil, nil
	}
	if !addCounts(&dst.Sums, src.Sums, sign) {
		dst.Sums = nil
	}
}

// addCounts adds sign times src to dst, which may be nil, and reports whether the result has a
// value other than zero.
func addCounts(dst *[]int64, src []int64, sign int64) bool {
	if *dst == nil && len(src) > 0 {
		*dst = make([]int64, len(src))
	}
	for i, n := range src {
		(*dst)[i] += sign * n
	}
	return slices.ContainsFunc(*dst, func(n int64) bool { return n != 0 })
}

// Encode returns the sum's canonical encoding, with each part at the least width that holds it.
func (s *Sum) Encode() []byte {
	return s.encode(func(w *canon.Writer) { writeVectors(w, s.Vectors) })
}

// encode returns the buffer of a Writer that got the encoding. vectors writes the vectors.
func (s *Sum) encode(vectors func(*canon.Writer)) []byte {
	w := canon.Writer{Buf: make([]byte, 0, prefixBytes)}
	w.Uint(versionFor(s.Cut, s.Evaluations))
	w.Int(s.Weight)
	w.Int(s.Count)
	vectors(&w)
	writeInts(&w, s.Scalars)
	wireFormat{}.writeEvaluations(&w, s.Evaluations)
	for _, n := range s.Evaluated {
		w.Int(n)
	}
	wireFormat{}.writeTrailer(&w, s.Cut, s.Evaluations)
	return w.Buf
}

// DecodeSum decodes what Encode wrote, and nothing else. The sum shares no memory with b.
func DecodeSum(b []byte) (*Sum, error) {
	r := canon.NewReader(b)
	s, err := readSum(r, func(s *Sum) { s.Vectors = readVectors[int64](r) })
	if err != nil {
		return nil, err
	}
	if err := s.Check(); err != nil {
		return nil, fmt.Errorf("decode sum: %w", err)
	}
	return s, nil
}

// readSum reads a sum to its end. vectors reads the vectors into s, which has its weight and count.
func readSum(r *canon.Reader, vectors func(s *Sum)) (*Sum, error) {
	version, err := readVersion(r)
	if err != nil {
		return nil, fmt.Errorf("decode sum: %w", err)
	}
	s := &Sum{Weight: r.Int(), Count: r.Int()}
	vectors(s)
	s.Scalars = readInts[int64](r)
	s.Evaluations = wireFormat{}.readEvaluations(r, MaxParts)
	for range s.Evaluations {
		s.Evaluated = append(s.Evaluated, r.Int())
	}
	s.Cut = wireFormat{}.readTrailer(r, version, s.Evaluations)
	if err := r.Close(); err != nil {
		return nil, fmt.Errorf("decode sum: %w", err)
	}
	return s, nil
}

// Check returns an error for values that no sum of checked updates can have, so that merging
// decoded sums cannot overflow.
func (s *Sum) Check() error { return s.check(lengths(s.Vectors)) }

func (s *Sum) check(coordinates int64) error {
	if s.Count < 0 || s.Count > MaxUpdates || s.Weight < s.Count ||
		s.Weight > min(s.Count*MaxWeight, MaxTotalWeight) {
		return fmt.Errorf("weight %d or count %d is outside its bounds", s.Weight, s.Count)
	}
	bound := s.Weight * MaxQ
	for i, v := range s.Vectors {
		if !allWithin(v, bound) {
			return fmt.Errorf("vector %d is outside ±weight·2^23", i)
		}
	}
	if !allWithin(s.Scalars, bound) {
		return fmt.Errorf("scalars are outside ±weight·2^23")
	}
	for i := range s.Evaluations {
		e, nodes := &s.Evaluations[i], s.Evaluated[i]
		histograms := e.Positives != nil || e.Negatives != nil
		if e.Examples == 0 && histograms {
			return fmt.Errorf("evaluation %d: histograms without examples", i)
		}
		if nodes < 0 || nodes > min(s.Count, e.Examples) {
			return fmt.Errorf("evaluation %d: %d examples of %d updates with examples, in a sum of %d", i,
				e.Examples, nodes, s.Count)
		}
		// the sum does not say what its further sums mean; its round's shape did, for each update
		counts := task.CheckCounts
		if histograms {
			counts = task.ForClasses(1).Check
		}
		if err := cmp.Or(checkSums(e, nodes*MaxExamples), counts(e, nodes*MaxExamples),
			trainermetrics.Check(e.Reported, s.Count)); err != nil {
			return fmt.Errorf("evaluation %d: %w", i, err)
		}
	}
	return s.Cut.check(s.Count, coordinates)
}

// allWithin reports whether all of v lie in [-bound, bound].
func allWithin(v []int64, bound int64) bool {
	for _, x := range v {
		if x > bound || x < -bound {
			return false
		}
	}
	return true
}

// Digest identifies the sum: SHA-256 over a domain string and its encoding.
func (s *Sum) Digest() [32]byte {
	h := SumHash()
	_, _ = s.WriteTo(h) // a hash takes everything
	return [32]byte(h.Sum(nil))
}

// DigestOf is the digest of an encoded sum.
func DigestOf(encoded []byte) [32]byte { return digest(domainSum, encoded) }

const domainSum = "choir/sum/v1"

// SumHash returns the hash that gives DigestOf what is written to it.
func SumHash() hash.Hash {
	h := sha256.New()
	h.Write([]byte(domainSum))
	return h
}
