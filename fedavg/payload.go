package fedavg

import (
	"crypto/sha256"
	"fmt"
	"slices"

	"choir.example/internal/encoding/canon"
	"choir.example/internal/encoding/codec"
	"choir.example/internal/encoding/intcodec"
	"choir.example/internal/eval"
	"choir.example/internal/job/trainermetrics"
	"choir.example/internal/platform/memory"
	"choir.example/internal/protocol/device"
	"choir.example/model"
)

// Payload is an update with its header: the message that a node signs.
type Payload struct {
	Header
	Update
}

// An encoded payload or sum starts with one of these format versions. The version depends only on
// the content, so a sum of the same updates always has the same encoding. The base format,
// versionPlain, is the one that protocol version 1 uses. The other formats append fields to it.
const (
	versionPlain = 3
	// versionCut appends the Cut field, which counts the coordinates that were clamped to the
	// quantisation grid's range.
	versionCut = 4
	// versionSums appends the Cut field, even if it is zero, and then the task-specific metric sums
	// of each evaluation.
	versionSums = 5
	// versionReported appends the same fields as versionSums, and then the external trainer's own
	// metrics for each evaluation.
	versionReported = 10

	// The following values are not versions. They are markers that may precede the version in a
	// payload, and select how its integers are encoded (see wireFormat). The value 7 is reserved
	// for masked payloads.
	versionSparse = 6
	versionCoded  = 8
	versionPacked = 9 // The marker for bit packing is followed by the number of bits per coordinate.
	// Tiles take the place of the vectors. The rest is as in versionCoded, or as without a marker.
	versionCodedTiles = 11
	versionTiles      = 12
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

// writeTrailer writes the trailing fields that were added after versionPlain.
func (f wireFormat) writeTrailer(w *canon.Writer, c Cut, es []model.Evaluation) {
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
			trainermetrics.Write(w, es[i].Reported)
		}
	}
}

// readTrailer reads the fields that writeTrailer writes for the given version.
func (f wireFormat) readTrailer(r *canon.Reader, version uint64, es []model.Evaluation) (c Cut) {
	if version >= versionCut {
		c = Cut{r.Int(), r.Int()}
	}
	if version >= versionSums {
		for i := range es {
			es[i].Sums = f.countsReader(maxSums)(r)
		}
	}
	if version >= versionReported {
		for i := range es {
			es[i].Reported = trainermetrics.Read(r)
		}
	}
	if versionFor(c, es) != version {
		r.Fail("the encoding is not canonical: it declares version %d but uses none of that version's "+
			"new fields; expected an earlier version", version)
	}
	return c
}

// readVersion reads the version and rejects unknown ones.
func readVersion(r *canon.Reader) (uint64, error) {
	v := r.Uint()
	if r.Err() == nil && (v < versionPlain || v > versionSums) && v != versionReported {
		return 0, fmt.Errorf("unknown version %d", v)
	}
	return v, nil
}

// Encode returns the encoded payload, which is what a node signs. The caller owns the result.
func (p *Payload) Encode() []byte {
	w := canon.Writer{Buf: make([]byte, 0, prefixBytes)}
	f := p.format()
	f.write(&w)
	w.Uint(versionFor(p.Cut, p.Evaluations))
	intcodec.WriteHeader(&w, intcodec.Header(p.Header), p.Weight)
	f.writeVectors(&w, &p.Update)
	f.writeScalars(&w, &p.Update)
	f.writeEvaluations(&w, p.Evaluations)
	f.writeTrailer(&w, p.Cut, p.Evaluations)
	if f.coded {
		writePadding(&w)
	}
	return w.Buf
}

// DecodePayload decodes a payload written by Encode. It rejects lengths that exceed what b can
// hold. It also rejects non-canonical encodings, except that bit-packed and entropy-coded integers
// have several valid encodings.
//
// The result shares no memory with b. DecodePayload does not validate the shape, so call Check on
// the result. It does not expand a device's sparse vector; see Update.Support.
func DecodePayload(b []byte) (*Payload, error) {
	return decodePayload(b, decodeLimits{maxCoordinates, maxCoordinates, MaxParts}, true)
}

// Decode is like DecodePayload, but for untrusted input. Sparse, packed and entropy-coded integers
// can expand greatly when decoded, so Decode limits their number to what the shape needs. It
// always returns whole vectors.
func (s Shape) Decode(b []byte) (*Payload, error) {
	return decodePayload(b, s.decodeLimits(), false)
}

// decodeLimits limits the decoded size of a payload in formats where a few bytes can expand to many
// integers.
type decodeLimits struct{ coordinates, scalars, evaluations int }

func (s Shape) decodeLimits() decodeLimits {
	return decodeLimits{int(s.coordinates()), s.Scalars, s.Evaluations}
}

func decodePayload(b []byte, maxN decodeLimits, compact bool) (*Payload, error) {
	return readPayload(canon.NewReader(b), maxN, func(r *canon.Reader, f wireFormat, p *Payload) {
		if f.tiled {
			p.Tiles = readTiles(r)
			return
		}
		f.readVectors(r, &p.Update, maxN.coordinates, compact && device.IsName(p.Node))
	})
}

// readPayload decodes a whole payload, but delegates the update's vectors to the given callback.
// The callback must read the vectors into p. When it runs, p already holds the fields that precede
// the vectors in the encoding.
func readPayload(
	r *canon.Reader, maxN decodeLimits, vectors func(r *canon.Reader, f wireFormat, p *Payload),
) (*Payload, error) {
	size := r.Left()
	f := readFormat(r)
	version, err := readVersion(r)
	if err != nil {
		return nil, fmt.Errorf("decode update: %w", err)
	}
	h, weight := intcodec.ReadHeader(r)
	p := &Payload{Header(h), Update{Weight: weight, Sparse: f.sparse, Bits: f.bits, Coded: f.coded}}
	vectors(r, f, p)
	p.Scalars = f.readScalars(r, len(p.Vectors), maxN.scalars)
	p.Evaluations = f.readEvaluations(r, maxN.evaluations)
	p.Cut = f.readTrailer(r, version, p.Evaluations)
	if f.coded {
		readPadding(r, size-r.Left())
	}
	if err := r.Close(); err != nil {
		return nil, fmt.Errorf("decode update: %w", err)
	}
	return p, nil
}

// The encoder of a payload or sum reserves this much buffer space for the fields before the vectors
// (prefixBytes) and after them (suffixBytes). Those fields rarely need more.
const (
	prefixBytes = 512
	suffixBytes = 16 << 10
)

// writeVectors writes a count and the vectors. It reserves buffer space for the fields that follow,
// so that appending them does not copy the vectors again.
func writeVectors[T codec.Int](w *canon.Writer, vs [][]T) {
	w.Uint(uint64(len(vs)))
	widths, size := make([]int, len(vs)), suffixBytes
	for i, v := range vs {
		widths[i] = codec.Width(v)
		size += widths[i]*len(v) + 32
	}
	w.Buf = append(memory.Buffer(len(w.Buf)+size), w.Buf...)
	for i, v := range vs {
		w.Uint(uint64(len(v)))
		if len(v) > 0 {
			w.Buf = codec.PackWidth(w.Buf, v, widths[i])
		}
	}
}

// writeInts writes a count and the integers, using the smallest width that holds them all.
func writeInts[T codec.Int](w *canon.Writer, v []T) {
	w.Uint(uint64(len(v)))
	if len(v) > 0 {
		w.Buf = codec.PackInts(w.Buf, v)
	}
}

// readInts reads a list written by writeInts. It returns nil for an empty list.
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
		r.Fail("invalid integer width %d", width[0])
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

// readVectors reads the number of vectors, which must not exceed MaxParts, and then the vectors
// themselves.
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
		r.Fail("got %d vectors or evaluations; expected at most %d", n, MaxParts)
		return 0
	}
	return n
}

func (f wireFormat) writeEvaluations(w *canon.Writer, es []model.Evaluation) {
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

// readEvaluations reads evaluations written by writeEvaluations. In the entropy-coded format, it
// fails if there are more than maxN evaluations.
func (f wireFormat) readEvaluations(r *canon.Reader, maxN int) []model.Evaluation {
	var es []model.Evaluation
	n := readParts(r)
	if f.coded && n > maxN {
		r.Fail("got %d evaluations; expected at most %d", n, maxN)
	}
	for len(es) < n && r.Err() == nil {
		histogram := f.countsReader(2 * eval.Bins)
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
