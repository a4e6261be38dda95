package fedavg

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"crypto/subtle"
	"errors"
	"fmt"
	"hash"
	"math"
	"slices"

	"choir.example/internal/encoding/canon"
	"choir.example/internal/encoding/codec"
	"choir.example/internal/job/trainermetrics"
	"choir.example/internal/kernel"
	"choir.example/internal/platform/memory"
	"choir.example/internal/tiles"
	"choir.example/model"
	"choir.example/model/task"
)

// ErrTooMuch is returned when a sum would exceed MaxTotalWeight or MaxUpdates.
var ErrTooMuch = errors.New("the sum would exceed its maximum weight or number of updates")

// Sum is the exact weighted sum of updates that have the same Shape. It holds Σ weight·vector, Σ
// scalars, Σ weight and the merged evaluations. Add, Sub and Merge give bit-identical results in
// any order. A Sum is not safe for concurrent use.
type Sum struct {
	// Vectors holds the weighted sums of the updates' vectors, in steps of the quantisation grid.
	// Each element is within ±Weight·MaxQ.
	Vectors [][]int64
	// Tiles takes the place of Vectors in a round with tiles. Its unit is that of the parameters.
	Tiles *tiles.Sum
	// Scalars is the unweighted sum of the updates' scalars. Each element is within ±Weight·MaxQ.
	Scalars []int64
	// Weight is the sum of the updates' weights, in [Count, MaxTotalWeight]. It is 0 in an empty
	// sum.
	Weight int64
	Count  int64 // number of updates in the sum, in [0, MaxUpdates]
	// Evaluations holds the unweighted totals over all updates, with one element for each
	// evaluation in an update.
	Evaluations []model.Evaluation
	// Evaluated holds, for each evaluation, the number of updates that contributed at least one
	// example.
	Evaluated []int64
	Cut       Cut // number of coordinates that the updates clamped to the grid's range
	// Salt is the XOR of the payloads' salts (see Header.Salt), and is zero unless they come from
	// devices. It is secret as long as one of them is. It enters the digest but not the encoding.
	Salt [32]byte
	// Differences is the sum of Update.Differences over masked updates. It enters neither the
	// digest nor the encoding.
	Differences []int64

	// summed is true if vectors are added without being multiplied by the update's weight (see
	// Shape.Summed).
	summed bool
	// `reviewed` is true if Scalars holds the statistics for a recurring job's review. An update
	// may omit these statistics (see Shape.Review).
	reviewed bool
}

// NewSum returns an empty sum for updates of the given shape. The sum uses eight bytes per
// coordinate.
func NewSum(s Shape) *Sum {
	sum := &Sum{
		Scalars:     make([]int64, s.Scalars),
		Evaluations: make([]model.Evaluation, s.Evaluations), Evaluated: make([]int64, s.Evaluations),
		summed: s.Summed, reviewed: s.Review != nil,
	}
	if s.Tiles != nil {
		sum.Tiles = s.Tiles.NewSum()
	}
	for _, n := range s.Vectors {
		sum.Vectors = append(sum.Vectors, memory.Make[int64](n))
	}
	return sum
}

// Add adds one update, which must have passed Check for the sum's shape. It keeps no reference to
// u.
func (s *Sum) Add(u *Update) error { return s.accumulate(u, 1, nil) }

// AddWithin is like Add for an update whose vectors are zero outside the given ranges (see
// Client.Changed). It reads only those ranges.
func (s *Sum) AddWithin(u *Update, parts []model.Range) error {
	if parts == nil {
		parts = []model.Range{}
	}
	return s.accumulate(u, 1, parts)
}

// Sub subtracts an update that was added earlier. It returns an error if the sum cannot contain the
// update.
func (s *Sum) Sub(u *Update) error { return s.accumulate(u, -1, nil) }

// accumulate adds an update to the sum if sign is 1, and subtracts it if sign is -1. It processes
// only the parameter ranges in `parts`, or the whole vectors if `parts` is nil.
func (s *Sum) accumulate(u *Update, sign int64, parts []model.Range) error {
	scalars := len(u.Scalars) == len(s.Scalars) || s.reviewed && len(u.Scalars) == 0
	if len(u.Tiles) != s.tileCount() || len(u.Vectors) != len(s.Vectors) || !scalars ||
		len(u.Evaluations) != len(s.Evaluations) {
		return fmt.Errorf("add update: the update and the sum have different shapes")
	}
	if u.Weight < 1 || u.Weight > MaxWeight {
		return fmt.Errorf("add update: weight %d is outside [1, %d]", u.Weight, MaxWeight)
	}
	if s.Weight+sign*u.Weight > MaxTotalWeight || s.Count+sign > MaxUpdates {
		return fmt.Errorf("add update: %w", ErrTooMuch)
	}
	cut := s.Cut
	cut.add(u.Cut, sign)
	if s.Weight+sign*u.Weight < 0 || s.Count+sign < 0 || cut.Updates < 0 ||
		cut.Coordinates < 0 {
		return fmt.Errorf("subtract update: the update is not in the sum")
	}
	for i := range u.Vectors {
		if u.length(i) != len(s.Vectors[i]) {
			return fmt.Errorf("add update: vector %d has length %d; expected %d",
				i, u.length(i), len(s.Vectors[i]))
		}
	}
	for i := range u.Evaluations {
		if !countsCompatible(&s.Evaluations[i], &u.Evaluations[i]) {
			return fmt.Errorf("add update: the counts of evaluation %d do not match the shape of the sum", i)
		}
		if s.Evaluated[i]+sign*evaluatedCount(&u.Evaluations[i]) < 0 {
			return fmt.Errorf("subtract update: evaluation %d of the update is not in the sum", i)
		}
	}
	if s.Tiles != nil && sign < 0 {
		return errors.New("subtract update: tiles cannot be subtracted")
	}
	if s.Tiles != nil {
		if err := s.Tiles.Add(0, u.Tiles, u.Weight); err != nil {
			return fmt.Errorf("add update: %w", err)
		}
	}
	// The conversion to int32 cannot overflow, because a weight is at most 2^20.
	factor := int32(sign * u.Weight)
	if s.summed {
		factor = int32(sign)
	}
	for i, v := range u.Vectors {
		if u.Support != nil {
			for k, at := range u.Support.Indexes {
				s.Vectors[i][at] += int64(factor) * int64(v[k])
			}
			continue
		}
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

func (s *Sum) tileCount() int {
	if s.Tiles == nil {
		return 0
	}
	return s.Tiles.Count()
}

// evaluatedCount returns 1 if the evaluation covers at least one example, and 0 otherwise. It is
// used to count the nodes that really contributed to a summed evaluation. A node without validation
// examples is not counted, because it does not help to hide the other nodes' results in the sum.
func evaluatedCount(e *model.Evaluation) int64 { return min(e.Examples, 1) }

// AddDelta quantises a delta and adds it to a sum that has one vector. It returns the number of
// saturated coordinates, which were clamped to the grid's range. If the delta is not finite, it
// returns an error and leaves the sum unchanged.
func (s *Sum) AddDelta(g codec.Grid, delta []float32, weight int64) (saturated int, err error) {
	q := make([]int32, len(delta))
	if saturated, err = g.Quantise(delta, q); err != nil {
		return 0, fmt.Errorf("add delta: %w", err)
	}
	if err := s.Add(&Update{Vectors: [][]int32{q}, Weight: weight}); err != nil {
		return 0, err
	}
	return saturated, nil
}

// Merge adds another sum of the same shape to s. It does not modify o. After an error, s is
// unchanged.
func (s *Sum) Merge(o *Sum) error {
	if err := s.sameShape(o); err != nil {
		return err
	}
	if s.Weight+o.Weight > MaxTotalWeight || s.Count+o.Count > MaxUpdates {
		return fmt.Errorf("merge sums: %w", ErrTooMuch)
	}
	if s.Tiles != nil {
		if err := s.Tiles.Merge(o.Tiles); err != nil {
			return fmt.Errorf("merge sums: %w", err)
		}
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
	addCounts(&s.Differences, o.Differences, 1)
	s.Cut.add(o.Cut, 1)
	s.Weight += o.Weight
	s.Count += o.Count
	s.AddSalt(o.Salt)
	return nil
}

// AddSalt adds the salt of a payload whose update is in the sum.
func (s *Sum) AddSalt(salt [32]byte) { subtle.XORBytes(s.Salt[:], s.Salt[:], salt[:]) }

// CutMillionths returns the fraction of coordinates that were outside the grid's range, in parts
// per million, among the updates that report this count. The result is rounded up, so 0 means that
// no coordinate saturated.
func (s *Sum) CutMillionths() uint32 {
	all := s.Cut.Updates * lengths(s.Vectors)
	if all == 0 {
		return 0
	}
	return uint32(math.Ceil(float64(s.Cut.Coordinates) / float64(all) * 1e6))
}

func (s *Sum) sameShape(o *Sum) error {
	if len(o.Vectors) != len(s.Vectors) || len(o.Scalars) != len(s.Scalars) ||
		len(o.Evaluations) != len(s.Evaluations) || o.tileCount() != s.tileCount() {
		return fmt.Errorf("merge sums: the sums have different shapes")
	}
	for i, v := range o.Vectors {
		if len(v) != len(s.Vectors[i]) {
			return fmt.Errorf("merge sums: vector %d has length %d; expected %d",
				i, len(v), len(s.Vectors[i]))
		}
	}
	for i := range o.Evaluations {
		if !countsCompatible(&s.Evaluations[i], &o.Evaluations[i]) {
			return fmt.Errorf("merge sums: the counts of evaluation %d have different shapes", i)
		}
	}
	return nil
}

// countsCompatible reports whether the histograms and task-specific sums of src have the right
// lengths to be added to those of dst.
func countsCompatible(dst, src *model.Evaluation) bool {
	fit := func(dst, src []int64) bool { return len(src) == 0 || dst == nil || len(dst) == len(src) }
	return len(src.Positives) == len(src.Negatives) && fit(dst.Positives, src.Positives) &&
		fit(dst.Sums, src.Sums)
}

// addEvaluation adds sign·src to dst. If both histograms end up all zero, it sets them to nil, so
// that a sum of empty evaluations has a single encoding. If only one histogram is all zero, it
// keeps both.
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

// addCounts adds sign·src to *dst, which may be nil, and reports whether the result has a non-zero
// value.
func addCounts(dst *[]int64, src []int64, sign int64) bool {
	if *dst == nil && len(src) > 0 {
		*dst = make([]int64, len(src))
	}
	for i, n := range src {
		(*dst)[i] += sign * n
	}
	return slices.ContainsFunc(*dst, func(n int64) bool { return n != 0 })
}

// Encode returns the sum's canonical encoding. Each list of integers uses the smallest width that
// holds its values.
func (s *Sum) Encode() []byte {
	var b bytes.Buffer
	_, _ = s.WriteTo(&b) // writing to a buffer never fails
	return b.Bytes()
}

// encode returns the sum's encoding. It writes all fields itself except the vectors, which the
// given callback must write.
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

// DecodeSum decodes a sum without tiles that Encode wrote, and rejects any other input. The result shares no
// memory with b.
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

// readSum decodes a whole sum, but delegates the vectors to the given callback. The callback must
// read the vectors into s. When it runs, s.Weight and s.Count are already set.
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

// Check returns an error if s contains values that no sum of valid updates can have. This
// guarantees that merging decoded sums cannot overflow.
func (s *Sum) Check() error { return s.check(lengths(s.Vectors)) }

func (s *Sum) check(coordinates int64) error {
	if s.Count < 0 || s.Count > MaxUpdates || s.Weight < s.Count ||
		s.Weight > min(s.Count*MaxWeight, MaxTotalWeight) {
		return fmt.Errorf("weight %d or count %d is out of range for a sum of valid updates",
			s.Weight, s.Count)
	}
	bound := s.Weight * MaxQ
	for i, v := range s.Vectors {
		if !allWithin(v, bound) {
			return fmt.Errorf("vector %d has a coordinate outside ±weight·2^23", i)
		}
	}
	if !allWithin(s.Scalars, bound) {
		return fmt.Errorf("a scalar is outside ±weight·2^23")
	}
	for i := range s.Evaluations {
		e, nodes := &s.Evaluations[i], s.Evaluated[i]
		histograms := e.Positives != nil || e.Negatives != nil
		if e.Examples == 0 && histograms {
			return fmt.Errorf("evaluation %d has histograms but no examples", i)
		}
		if nodes < 0 || nodes > min(s.Count, e.Examples) {
			return fmt.Errorf("evaluation %d is inconsistent: %d examples come from %d updates, and the "+
				"sum has %d updates", i,
				e.Examples, nodes, s.Count)
		}
		// A sum does not record the model's task, so only generic checks are possible here. The
		// task-specific checks have already run on each update, using the round's Shape.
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

// allWithin reports whether all values of v are in [-bound, bound].
func allWithin(v []int64, bound int64) bool {
	for _, x := range v {
		if x > bound || x < -bound {
			return false
		}
	}
	return true
}

// Digest returns the SHA-256 hash of a domain separation string followed by the sum's encoding,
// and by its salt if it has one.
func (s *Sum) Digest() [32]byte {
	h := SumHash()
	_, _ = s.WriteTo(h) // writing to a hash never fails
	if s.Salt != [32]byte{} {
		h.Write(s.Salt[:])
	}
	return [32]byte(h.Sum(nil))
}

// DigestOf is like Sum.Digest for an unsalted sum that is already encoded.
func DigestOf(encoded []byte) [32]byte { return digest(domainSum, encoded) }

const domainSum = "choir/sum/v1"

// SumHash returns a hash that computes DigestOf incrementally for the bytes written to it.
func SumHash() hash.Hash {
	h := sha256.New()
	h.Write([]byte(domainSum))
	return h
}
