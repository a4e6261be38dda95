// Package fedavg is the algorithm of federated learning: how a node turns a model and its examples
// into an update (Client), how updates add up exactly (Sum), and how the server makes the next
// global model from them (Algorithm.Combine). Strategies such as FedAvg or SCAFFOLD define both
// halves; robust rules such as Krum replace the mean.
//
// Updates consist of integers on a public grid, so sums are exact: the same set of updates gives
// the same bits in any order and grouping, on every replica. Floats appear only after the sum, in a
// strategy's server step, where + − × ÷ in float64 give the same result on every processor.
//
//	sum := fedavg.NewSum(shape)
//	for _, u := range updates {
//		if err := u.Check(shape); err != nil { … }
//		if err := sum.Add(u); err != nil { … }
//	}
//	next, err := algorithm.Combine(global, state, fedavg.Counted{Sum: sum, Fleet: nodes})
//
// The package knows no keys and no network connections. It draws no noise: for DP-SGD the caller
// passes sampling and noise in.
package fedavg

import (
	"cmp"
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"

	"choir.example/internal/canon"
	"choir.example/internal/intcodec/entropy"
	"choir.example/internal/intcodec/head"
	"choir.example/internal/metrics/reported"
	"choir.example/model"
	"choir.example/model/codec"
	"choir.example/model/task"
)

// Bounds of the public grid. They make an overflow of the int64 sums impossible:
//
//	|q| ≤ 2^23 and Σ weight ≤ 2^36, each weight ≥ 1, so |Σ weight·q| ≤ 2^23 · 2^36 = 2^59 < 2^63;
//	a scalar is itself a sum over the update's examples, |s| ≤ weight · 2^23, so |Σ s| ≤ 2^59 as well;
//	an evaluation's counts are at most MaxExamples = 2^20 and its loss at most 2^20 · 2^26 = 2^46, and there are at
//	most MaxUpdates = 2^16 updates in a sum, so those sums stay below 2^62.
//
// Sum enforces the bound on the total weight, and Check the others.
const (
	MaxQ           = 1 << 23 // largest magnitude of a vector's coordinate
	MaxWeight      = 1 << 20 // largest weight of one update
	MaxTotalWeight = 1 << 36 // largest sum of weights in one sum
	MaxUpdates     = 1 << 16 // most updates in one sum
	MaxExamples    = 1 << 20 // most examples in one evaluation
	// most vectors, and most evaluations, in one update; encodings with more are rejected
	MaxParts = 16
)

// Header binds an update to one attempt at one round and to the model it started from. Two
// different payloads from one node for the same (Job, Round, Attempt) are an incident.
type Header struct {
	Cluster string   // name of the federation
	Job     string   // name of the job
	Round   uint64   // of the job; 0 is the statistics round
	Attempt uint32   // number of the attempt at this round, from 1
	Node    string   // name of the node that signs
	Plan    [32]byte // digest of the round's plan, as recorded
	Model   [32]byte // blob id of the global model; zero in a statistics round
}

// Update is what one node contributes, as integers.
type Update struct {
	// coordinates on the grid, each in ±MaxQ: the delta, and what else the strategy sends
	Vectors [][]int32
	Scalars []int64 // sums over the node's examples (statistics), each in ±Weight·MaxQ
	Weight  int64   // in [1, cap]: the number of examples behind Vectors and Scalars
	// of the received model in training rounds, of each candidate in order in evaluation rounds
	Evaluations []model.Evaluation
	Cut         Cut  // of Vectors; Updates is 1 if it was counted
	Sparse      bool // whether the encoding leaves out the zeros of Vectors, or of Scalars alone
	// bits that the encoding gives a coordinate, unless whole bytes are shorter; 0 for whole bytes.
	// Coordinators read it from protocol 3 on
	Bits int
	// whether the encoding is entropy-coded and padded, whatever Sparse and Bits say
	Coded bool
}

// Cut counts the coordinates that lay outside the grid's range and were sent as its limit. If
// Updates is 0, nobody counted; nodes with protocol V1 do not.
type Cut struct {
	Updates     int64 // number of updates that counted
	Coordinates int64 // outside the range, in those updates
}

func (c *Cut) add(o Cut, sign int64) {
	c.Updates += sign * o.Updates
	c.Coordinates += sign * o.Coordinates
}

// check returns an error for counts that this number of updates and coordinates cannot have.
func (c Cut) check(updates, coordinates int64) error {
	if c.Updates < 0 || c.Updates > updates || c.Coordinates < 0 ||
		c.Coordinates > c.Updates*coordinates {
		return fmt.Errorf("%d coordinates cut in %d of %d updates of %d coordinates", c.Coordinates,
			c.Updates, updates, coordinates)
	}
	return nil
}

func lengths[T any](vectors [][]T) (n int64) {
	for _, v := range vectors {
		n += int64(len(v))
	}
	return n
}

// Payload is an update with its header: the message that a node signs.
type Payload struct {
	Header
	Update
}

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
		if err := checkVector(v, s.Vectors[i], s.limit(), s.ClipSquared); err != nil {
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
	if len(u.Scalars) != s.Scalars {
		return fmt.Errorf("%d scalars, want %d", len(u.Scalars), s.Scalars)
	}
	for i, v := range u.Scalars {
		if bound := u.Weight * MaxQ; v > bound || v < -bound {
			return fmt.Errorf("scalar %d: %d is outside ±weight·2^23", i, v)
		}
	}
	if err := checkBallots(u.Scalars, s.Ballots); err != nil {
		return err
	}
	if len(u.Evaluations) != s.Evaluations {
		return fmt.Errorf("%d evaluations, want %d", len(u.Evaluations), s.Evaluations)
	}
	judge := s.Task
	if judge == nil {
		judge = task.ForClasses(s.Classes)
	}
	for i := range u.Evaluations {
		e := &u.Evaluations[i]
		if len(e.Reported) > 0 && !s.Reported {
			return errors.New("a trainer's metrics, which the job does not ask for")
		}
		if err := cmp.Or(checkSums(e, MaxExamples), judge.Check(e, MaxExamples),
			reported.Check(e.Reported, 1)); err != nil {
			return fmt.Errorf("evaluation %d: %w", i, err)
		}
	}
	return u.Cut.check(1, s.coordinates())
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

// limit is the largest magnitude of a coordinate.
func (s Shape) limit() int32 { return codec.Grid{Bits: s.Bits}.Limit() }

func checkVector(v []int32, length int, limit int32, clipSquared int64) error {
	if len(v) != length {
		return fmt.Errorf("length %d, want %d", len(v), length)
	}
	if int64(1)<<(entropy.Width(v)-1) > int64(limit) {
		if i := slices.IndexFunc(v, func(q int32) bool { return q > limit || q < -limit }); i >= 0 {
			return fmt.Errorf("coordinate %d: %s", i, outside(v[i], limit))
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

// outside says that q is beyond the grid's limit.
func outside(q, limit int32) string {
	if limit == MaxQ {
		return fmt.Sprintf("%d is outside ±2^23", q)
	}
	return fmt.Sprintf("%d is outside ±%d", q, limit)
}

// CheckEvaluation returns an error for counts that no model gives on up to most examples. With more
// than one class there are no histograms.
func CheckEvaluation(e *model.Evaluation, most int64, classes int) error {
	return task.ForClasses(classes).Check(e, most)
}

// maxSums is the largest number of further sums in an evaluation.
const maxSums = 1 << 13

// checkSums keeps an evaluation's further sums in bounds, whatever they mean.
func checkSums(e *model.Evaluation, most int64) error {
	if n := len(e.Sums); n > maxSums {
		return fmt.Errorf("%d further sums, want at most %d", n, maxSums)
	}
	if bound := min(e.Examples, most) << 26; !within(e.Sums, bound) {
		return fmt.Errorf("further sums are outside ±%d", bound)
	}
	return nil
}

// The first value of an encoded payload or sum is its version. It depends only on the content, so
// that a sum of the same updates has one encoding. Without a count of cut coordinates it is that of
// protocol V1.
const (
	versionPlain = 3
	versionCut   = 4 // ends with Cut
	versionSums  = 5 // ends with Cut, which may be zero, and with the further sums of each evaluation
	// ends as versionSums does, and then with the trainer's metrics of each evaluation
	versionReported = 10

	// In payloads these may come before one of the versions above; see format. 7 is for masks.
	versionSparse = 6
	versionCoded  = 8
	versionPacked = 9 // and the number of bits
)

func versionFor(c Cut, es []model.Evaluation) uint64 {
	switch {
	case slices.ContainsFunc(es, func(e model.Evaluation) bool { return len(e.Reported) > 0 }):
		return versionReported
	case slices.ContainsFunc(es, func(e model.Evaluation) bool { return len(e.Sums) > 0 }):
		return versionSums
	case c.Updates == 0:
		return versionPlain
	}
	return versionCut
}

// writeEnd writes what the versions after versionPlain have at their end.
func (f format) writeEnd(w *canon.Writer, c Cut, es []model.Evaluation) {
	version := versionFor(c, es)
	if version >= versionCut {
		w.Int(c.Updates)
		w.Int(c.Coordinates)
	}
	if version >= versionSums {
		for i := range es {
			f.writeCounts(w, es[i].Sums)
		}
	}
	if version >= versionReported {
		for i := range es {
			reported.Write(w, es[i].Reported)
		}
	}
}

// readEnd reads what writeEnd wrote into an encoding of the version.
func (f format) readEnd(r *canon.Reader, version uint64, es []model.Evaluation) (c Cut) {
	if version >= versionCut {
		c = Cut{r.Int(), r.Int()}
	}
	if version >= versionSums {
		for i := range es {
			es[i].Sums = f.counts(maxSums)(r)
		}
	}
	if version >= versionReported {
		for i := range es {
			es[i].Reported = reported.Read(r)
		}
	}
	if versionFor(c, es) != version {
		r.Fail("version %d without what it adds", version)
	}
	return c
}

// readVersion reads the version and rejects unknown ones.
func readVersion(r *canon.Reader) (uint64, error) {
	v := r.Uint()
	if r.Err() == nil && (v < versionPlain || v > versionSums) && v != versionReported {
		return 0, fmt.Errorf("version %d is not known", v)
	}
	return v, nil
}

// Encode returns the encoding of the payload: the bytes that a node signs. The result
// belongs to the caller.
func (p *Payload) Encode() []byte {
	w := canon.Writer{Buf: make([]byte, 0, roomBefore)}
	f := p.format()
	f.write(&w)
	w.Uint(versionFor(p.Cut, p.Evaluations))
	head.Write(&w, head.Header(p.Header), p.Weight)
	f.writeVectors(&w, p.Vectors)
	f.writeScalars(&w, &p.Update)
	f.writeEvaluations(&w, p.Evaluations)
	f.writeEnd(&w, p.Cut, p.Evaluations)
	if f.coded {
		writePadding(&w)
	}
	return w.Buf
}

// DecodePayload decodes what Encode wrote. It accepts nothing else, except that the same integers
// have several encodings with Bits or Coded. The result shares no memory with b. Counts larger
// than b can hold are an error. It does not know the shape: call Check on the result.
func DecodePayload(b []byte) (*Payload, error) {
	return decodePayload(b, room{maxCoordinates, maxCoordinates, MaxParts})
}

// Decode is DecodePayload for bytes from somebody else. Sparse, packed and coded integers get no
// more memory than the shape needs.
func (s Shape) Decode(b []byte) (*Payload, error) { return decodePayload(b, s.room()) }

// room bounds what a payload may have in formats with more integers than bytes.
type room struct{ coordinates, scalars, evaluations int }

func (s Shape) room() room { return room{int(s.coordinates()), s.Scalars, s.Evaluations} }

func decodePayload(b []byte, most room) (*Payload, error) {
	return readPayload(canon.NewReader(b), most, func(r *canon.Reader, f format, p *Payload) {
		p.Vectors = f.readVectors(r, most.coordinates)
	})
}

// readPayload reads a payload to its end. vectors reads the vectors into p, which has all that
// comes before them.
func readPayload(
	r *canon.Reader, most room, vectors func(r *canon.Reader, f format, p *Payload),
) (*Payload, error) {
	size := r.Left()
	f := readFormat(r)
	version, err := readVersion(r)
	if err != nil {
		return nil, fmt.Errorf("decode update: %w", err)
	}
	h, weight := head.Read(r)
	p := &Payload{Header(h), Update{Weight: weight, Sparse: f.sparse, Bits: f.bits, Coded: f.coded}}
	vectors(r, f, p)
	p.Scalars = f.readScalars(r, len(p.Vectors), most.scalars)
	p.Evaluations = f.readEvaluations(r, most.evaluations)
	p.Cut = f.readEnd(r, version, p.Evaluations)
	if f.coded {
		readPadding(r, size-r.Left())
	}
	if err := r.Close(); err != nil {
		return nil, fmt.Errorf("decode update: %w", err)
	}
	return p, nil
}

// Bytes to reserve before and after the vectors of an encoding; more is rarely needed.
const (
	roomBefore = 512
	roomAfter  = 16 << 10
)

// writeVectors writes a count and the vectors. It reserves room for what follows, so that they need
// not be copied again.
func writeVectors[T codec.Int](w *canon.Writer, vs [][]T) {
	w.Uint(uint64(len(vs)))
	widths, size := make([]int, len(vs)), roomAfter
	for i, v := range vs {
		widths[i] = codec.Width(v)
		size += widths[i]*len(v) + 32
	}
	w.Buf = slices.Grow(w.Buf, size)
	for i, v := range vs {
		w.Uint(uint64(len(v)))
		if len(v) > 0 {
			w.Buf = codec.PackWidth(w.Buf, v, widths[i])
		}
	}
}

// writeInts writes a count and the integers at the least width that holds them all.
func writeInts[T codec.Int](w *canon.Writer, v []T) {
	w.Uint(uint64(len(v)))
	if len(v) > 0 {
		w.Buf = codec.PackInts(w.Buf, v)
	}
}

// readInts reads what writeInts wrote. An empty slice comes back as nil.
func readInts[T codec.Int](r *canon.Reader) []T {
	n := r.Len(1)
	if n == 0 || r.Err() != nil {
		return nil
	}
	width := r.Fixed(1)
	if r.Err() != nil {
		return nil
	}
	if width[0] < 1 || width[0] > 8 {
		r.Fail("integer width %d", width[0])
		return nil
	}
	body := r.Fixed(n * int(width[0]))
	if r.Err() != nil {
		return nil
	}
	v, err := codec.UnpackInts[T](int(width[0]), body)
	if err != nil {
		r.Fail("%v", err)
		return nil
	}
	return v
}

// readVectors reads a count, at most MaxParts, and the vectors.
func readVectors[T codec.Int](r *canon.Reader) [][]T {
	var vs [][]T
	for n := readParts(r); len(vs) < n && r.Err() == nil; {
		vs = append(vs, readInts[T](r))
	}
	return vs
}

func readParts(r *canon.Reader) int {
	n := r.Len(1)
	if n > MaxParts {
		r.Fail("%d parts, at most %d are allowed", n, MaxParts)
		return 0
	}
	return n
}

func (f format) writeEvaluations(w *canon.Writer, es []model.Evaluation) {
	w.Uint(uint64(len(es)))
	for i := range es {
		e := &es[i]
		w.Int(e.Examples)
		w.Int(e.Correct)
		w.Int(e.Loss)
		f.writeCounts(w, e.Positives)
		f.writeCounts(w, e.Negatives)
	}
}

// readEvaluations reads what writeEvaluations wrote. If they are coded, it reads at most most.
func (f format) readEvaluations(r *canon.Reader, most int) []model.Evaluation {
	var es []model.Evaluation
	n := readParts(r)
	if f.coded && n > most {
		r.Fail("%d evaluations, want at most %d", n, most)
	}
	for len(es) < n && r.Err() == nil {
		histogram := f.counts(2 * model.Bins)
		es = append(es, model.Evaluation{
			Examples: r.Int(), Correct: r.Int(), Loss: r.Int(),
			Positives: histogram(r), Negatives: histogram(r),
		})
	}
	return es
}

// digest hashes a domain string and the body.
func digest(domain string, body []byte) [32]byte {
	h := sha256.New()
	h.Write([]byte(domain))
	h.Write(body)
	return [32]byte(h.Sum(nil))
}

// Clone returns a copy that shares no memory with u.
func (u *Update) Clone() *Update {
	c := *u
	c.Vectors = slices.Clone(u.Vectors)
	for i, v := range c.Vectors {
		c.Vectors[i] = slices.Clone(v)
	}
	c.Scalars, c.Evaluations = slices.Clone(u.Scalars), slices.Clone(u.Evaluations)
	return &c
}
