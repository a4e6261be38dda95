package fedavg

import (
	"bytes"
	"errors"
	"io"
	"math/rand/v2"
	"runtime"
	"slices"
	"testing"
	"testing/iotest"

	"choir.example/internal/testutil/tier"
	"choir.example/model"
)

// scanFormats lists the encodings of a payload's vectors.
var scanFormats = map[string]func(*Payload){
	"dense":  func(*Payload) {},
	"sparse": func(p *Payload) { p.Sparse = true },
	"coded":  func(p *Payload) { p.Coded = true },
}

func scanShape(lengths ...int) Shape {
	return Shape{Vectors: lengths, Scalars: 2, Evaluations: 1, WeightCap: 9, Sparse: true,
		Coded: true}
}

// scanPayload returns a payload whose vectors mix zeros with random values between -top and top.
func scanPayload(s Shape, top int32, format func(*Payload)) *Payload {
	random := rand.New(rand.NewPCG(1, uint64(top)))
	p := &Payload{Header{Node: "n"}, Update{Weight: 3, Scalars: []int64{5, -7},
		Evaluations: make([]model.Evaluation, 1), Cut: Cut{1, 2}}}
	for _, n := range s.Vectors {
		v := make([]int32, n)
		for i := range v {
			v[i] = (random.Int32N(2*top+1) - top) * random.Int32N(2)
		}
		p.Vectors = append(p.Vectors, v)
	}
	format(p)
	return p
}

// agree checks that streaming b gives the same verdict, payload and sum as Decode, Check and Add.
func agree(t *testing.T, s Shape, b []byte, open func([]byte) io.Reader) (accepted bool) {
	t.Helper()
	want, got := NewSum(s), NewSum(s)
	whole, err := s.Decode(b)
	if err == nil {
		err = whole.Check(s)
	}
	scanned, scanErr := s.Scan(open(b), int64(len(b)))
	_, addErr := got.AddFrom(s, open(b), int64(len(b)))
	if (err == nil) != (scanErr == nil) || (err == nil) != (addErr == nil) {
		t.Fatalf("whole: %v; scanned: %v; added: %v", err, scanErr, addErr)
	}
	if err != nil {
		return false
	}
	if err := want.Add(&whole.Update); err != nil || scanned.Header != whole.Header ||
		!bytes.Equal(got.Encode(), want.Encode()) {
		t.Fatalf("the sums or headers differ: %v", err)
	}
	return true
}

func inPlace(b []byte) io.Reader  { return bytes.NewBuffer(b) }
func inPieces(b []byte) io.Reader { return iotest.HalfReader(bytes.NewReader(b)) }
func bytewise(b []byte) io.Reader { return iotest.OneByteReader(bytes.NewReader(b)) }

func TestStreamsAddUpAsWholePayloads(t *testing.T) {
	for name, format := range scanFormats {
		for _, top := range []int32{1, 100, 30_000, MaxQ} {
			s := scanShape(9*blockLength+1, 0, blockLength)
			s.Summed = top == 100
			b := scanPayload(s, top, format).Encode()
			if !agree(t, s, b, inPlace) || !agree(t, s, b, inPieces) {
				t.Errorf("%s up to %d is refused", name, top)
			}
		}
	}
}

func TestStreamsOfPackedBits(t *testing.T) {
	for name, format := range scanFormats {
		for _, bits := range []int{2, 5, 12, 23} {
			s := scanShape(2*blockLength+3, 0, 5)
			s.Bits = bits
			p := scanPayload(s, s.maxMagnitude(), format)
			p.Bits = bits
			if !agree(t, s, p.Encode(), inPlace) || !agree(t, s, p.Encode(), inPieces) {
				t.Errorf("%s with %d bits is refused", name, bits)
			}
			for _, beyond := range []int32{-s.maxMagnitude() - 1, s.maxMagnitude() + 1} {
				p.Vectors[2][4] = beyond
				if agree(t, s, p.Encode(), inPieces) {
					t.Errorf("%s with %d bits: %d passes", name, bits, beyond)
				}
			}
		}
	}
}

func TestScanRefusesAFaultAtTheEnd(t *testing.T) {
	for name, format := range scanFormats {
		s := scanShape(3*blockLength + 1)
		p := scanPayload(s, 3, format)
		good, v := p.Encode(), p.Vectors[0]
		s.ClipSquared = 0
		for _, x := range v[:len(v)-1] {
			s.ClipSquared += int64(x * x)
		}
		v[len(v)-1] = 0
		if !agree(t, s, p.Encode(), inPieces) {
			t.Errorf("%s: a vector at the clip norm is refused", name)
		}
		v[len(v)-1] = 1
		long := agree(t, s, p.Encode(), inPieces)
		s.ClipSquared, v[len(v)-1] = 0, MaxQ+1
		if long || agree(t, s, p.Encode(), inPieces) || agree(t, s, good[:len(good)-1], inPieces) ||
			agree(t, s, append(slices.Clip(good), 0), inPieces) {
			t.Errorf("%s: a fault passes", name)
		}
		broken := errors.New("the disk failed")
		r := io.MultiReader(bytes.NewReader(good[:len(good)-1]), iotest.ErrReader(broken))
		if _, err := s.Scan(r, int64(len(good))); !errors.Is(err, broken) {
			t.Errorf("%s: %v, want the reader's error", name, err)
		}
	}
}

// Scan skips some blocks without unpacking them, but it must not miss an out-of-range coordinate.
func TestScanSeesEachCoordinate(t *testing.T) {
	for _, bits := range []int{0, 8, 16} {
		s := scanShape(4 * blockLength)
		s.Bits = bits
		p := scanPayload(s, 3, func(*Payload) {})
		for _, first := range []int32{0, 127, 1<<15 - 1, MaxQ - 1, MaxQ} {
			for _, x := range []int32{-128, 128, -1 << 15, MaxQ, -MaxQ, MaxQ + 1, -MaxQ - 1, -1 << 31} {
				for _, at := range []int{blockLength, 3*blockLength - 1} {
					v := p.Vectors[0]
					v[0], v[at] = first, x
					agree(t, s, p.Encode(), inPlace)
					v[at] = 0
				}
			}
		}
	}
}

func TestStreamsHoldNoVector(t *testing.T) {
	tier.Long.Require(t)
	s := scanShape(1 << 20)
	for name, format := range scanFormats {
		b, sum, other := scanPayload(s, 1000, format).Encode(), NewSum(s), NewSum(s)
		maxN := uint64(512 << 10)
		if name == "sparse" {
			maxN += 1 << 19 // the run lengths take one byte each
		}
		var stored bytes.Buffer
		stored.Grow(3 << 20)
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		_, scanErr := s.Scan(bytes.NewReader(b), int64(len(b)))
		_, addErr := sum.AddFrom(s, bytes.NewReader(b), int64(len(b)))
		size, writeErr := sum.WriteTo(&stored)
		err := errors.Join(scanErr, addErr, writeErr, other.MergeFrom(inPieces(stored.Bytes()), size))
		runtime.ReadMemStats(&after)
		if took := after.TotalAlloc - before.TotalAlloc; err != nil || took > maxN {
			t.Errorf("%s: %d bytes allocated, want at most %d: %v", name, took, maxN, err)
		}
		if !bytes.Equal(stored.Bytes(), sum.Encode()) || other.Digest() != DigestOf(sum.Encode()) {
			t.Errorf("%s: the sum changed on its way", name)
		}
	}
}

// Reading a payload or a sum from a stream gives the same result as decoding it from memory.
func FuzzStreamAgreesWithWhole(f *testing.F) {
	s := scanShape(9, 3)
	s.ClipSquared = 1 << 40
	for _, format := range scanFormats {
		for _, top := range []int32{1, 1000, MaxQ} {
			p, sum := scanPayload(s, top, format), NewSum(s)
			if err := sum.Add(&p.Update); err != nil {
				f.Fatal(err)
			}
			f.Add(p.Encode())
			f.Add(sum.Encode())
		}
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		agree(t, s, b, inPlace)
		agree(t, s, b, bytewise)
		want, got := NewSum(s), NewSum(s)
		whole, err := DecodeSum(b)
		if err == nil {
			err = want.Merge(whole)
		}
		streamErr := got.MergeFrom(bytewise(b), int64(len(b)))
		if (err == nil) != (streamErr == nil) || err == nil && got.Digest() != DigestOf(b) {
			t.Fatalf("whole: %v; as a stream: %v", err, streamErr)
		}
	})
}
