package fedavg

import (
	"bytes"
	"math/rand/v2"
	"reflect"
	"runtime"
	"slices"
	"strings"
	"testing"

	"choir.example/internal/encoding/entropy"
	"choir.example/internal/eval"
	"choir.example/internal/testutil/tier"
	"choir.example/model"
)

// writtenAgain reports whether encoding p reproduces b, the bytes that p was decoded from. For
// formats that allow several encodings, only the numbers have to match.
func writtenAgain(p *Payload, b []byte) bool {
	if !p.Coded && p.Bits == 0 {
		return bytes.Equal(p.Encode(), b)
	}
	again, err := DecodePayload(p.Encode())
	return err == nil && sameNumbers(p, again)
}

// sameNumbers reports whether two payloads are equal, ignoring their formats.
func sameNumbers(p, q *Payload) bool {
	plain := func(p Payload) []byte {
		p.Sparse, p.Bits, p.Coded = false, 0, false
		return p.Encode()
	}
	return bytes.Equal(plain(*p), plain(*q))
}

// drawnPayload returns a random payload that contains every kind of list. Its coordinates are
// within ±limit, and half of them are zero.
func drawnPayload(r *rand.Rand, length int, limit int32) *Payload {
	counts := func(n int) []int64 {
		v := make([]int64, n)
		for range n / 4 {
			v[r.IntN(n)] += r.Int64N(1 << r.IntN(30))
		}
		return v
	}
	p := &Payload{Header: Header{Cluster: "demo", Job: "job", Round: 3, Attempt: 1, Node: "n"},
		Update: Update{Weight: 600, Scalars: counts(8), Cut: Cut{1, 0}}}
	for range 2 {
		v := make([]int32, length)
		for i := range v {
			v[i] = r.Int32N(2) * (r.Int32N(2*limit+1) - limit)
		}
		v[0], v[length-1] = -limit, limit
		p.Vectors = append(p.Vectors, v)
	}
	p.Evaluations = []model.Evaluation{{Examples: 9, Correct: 7, Loss: 5,
		Positives: counts(eval.Bins), Negatives: counts(eval.Bins), Sums: counts(30)}}
	return p
}

// Every format preserves the numbers in a round trip, and Bytes matches the encoded size.
func TestFormatsKeepTheNumbers(t *testing.T) {
	tier.Long.Require(t)
	r := rand.New(rand.NewPCG(1, 2))
	for i := range 230 {
		bits := 2 + i%22
		p := drawnPayload(r, 1+r.IntN(3*blockLength), 1<<(bits-1)-1)
		p.Bits, p.Sparse, p.Coded = bits, r.IntN(2) == 0, r.IntN(3) == 0
		if i >= 220 {
			p.Vectors, p.Cut = nil, Cut{}
		}
		b := p.Encode()
		got, err := shapeOf(&p.Update).Decode(b)
		if err != nil || !sameNumbers(p, got) || !bytes.Equal(got.Encode(), b) {
			t.Fatalf("%+v: other numbers came back: %v", p.format(), err)
		}
		if p.Coded && len(b) != entropy.PaddedSize(len(b)) {
			t.Fatalf("%d bytes are no size class", len(b))
		}
		p.Evaluations, p.Cut = nil, Cut{}
		// Bytes excludes 79 bytes of overhead and up to 3 bytes that describe the format. These
		// bytes may push the payload into a larger size class.
		minN, size := p.Bytes(), len(p.Encode())
		maxN := minN + 82
		if p.Coded {
			maxN = entropy.PaddedSize(maxN)
		} else {
			minN += 79
		}
		if size < minN || size > maxN {
			t.Fatalf("%+v: Bytes is %d, the payload has %d", p.format(), p.Bytes(), size)
		}
	}
}

func TestBitsAreSentUnlessBytesAreFewer(t *testing.T) {
	r := rand.New(rand.NewPCG(3, 4))
	for _, c := range []struct {
		bits  int
		limit int32
		want  int // expected bits per coordinate
	}{{2, 1, 2}, {4, 7, 4}, {4, 1, 4}, {8, 127, 8}, {12, 2047, 12}, {12, 127, 8}, {23, 1 << 21, 23},
		{4, 100, 8}} {
		u := drawnPayload(r, 4000, c.limit).Update
		u.Bits = c.bits
		if u.Bytes()/1000 != c.want {
			t.Errorf("%+v: 8,000 coordinates take %d bytes", c, u.Bytes())
		}
	}
	u := drawnPayload(r, 4000, 7).Update
	u.Sparse = true
	whole := u.Bytes()
	values := len(slices.DeleteFunc(slices.Concat(u.Vectors...), func(q int32) bool { return q == 0 }))
	u.Bits = 4
	if whole-u.Bytes() < values/2 {
		t.Errorf("%d sparse values take %d bytes with 4 bits, and %d without", values, u.Bytes(), whole)
	}
}

// The expected bytes were calculated by hand: the nibbles of 1, −2 and 7 are 1, e and 7.
func TestPackedPayload(t *testing.T) {
	shape := Shape{Vectors: []int{3}, WeightCap: 1, Bits: 4}
	payload := func(format, vector string) []byte {
		return []byte(format + "\x03" + strings.Repeat("\x00", 69) + "\x02\x01" + vector + "\x00\x00")
	}
	p := &Payload{Update: Update{Weight: 1, Vectors: [][]int32{{1, -2, 7}}, Bits: 4}}
	if got := p.Encode(); !bytes.Equal(got, payload("\x09\x04", "\x03\xe1\x07")) {
		t.Errorf("written as %x", got)
	}
	for _, c := range []struct{ format, vector, want string }{
		{"\x09\x04", "\x03\xe1\x07", ""},
		{"", "\x03\x01\x01\xfe\x07", ""}, // the format used before protocol 3
		{"\x09\x04", "\x03\xe1\x08", "-8 is outside ±7"},
		{"", "\x03\x01\x01\xfe\x08", "8 is outside ±7"},
		{"\x09\x04", "\x03\xe1\x17", "corrupt"},
		{"\x09\x04", "\x04\xe1\x07", "got 4 integers; expected at most 3"},
		{"\x09\x05", "\x03\x01\x00", "5-bit coordinates, which this job does not use"},
		{"\x09\x01", "\x03\x01", "1 bits; expected 2 to 23"},
		{"\x09\x18", "\x03\x01", "24 bits; expected 2 to 23"},
		{"\x08\x09\x04", "\x03\xe1\x07", "unknown version 9"},
		{"\x06\x09\x04", "\x03\xe1\x07", "unknown version 9"},
	} {
		got, err := shape.Decode(payload(c.format, c.vector))
		if err == nil {
			err = got.Check(shape)
		}
		if c.want == "" && (err != nil || !reflect.DeepEqual(got.Vectors, p.Vectors)) ||
			c.want != "" && (err == nil || !strings.Contains(err.Error(), c.want)) {
			t.Errorf("%q: %v", c, err)
		}
	}
}

func TestCodedPayloadsAreChecked(t *testing.T) {
	p := &Payload{Update: Update{Weight: 1, Vectors: [][]int32{{0, 1, -MaxQ}}, Coded: true}}
	shape := Shape{Vectors: []int{3}, WeightCap: 1, Coded: true}
	try := func(s Shape, b []byte) error {
		got, err := s.Decode(b)
		if err != nil {
			return err
		}
		return got.Check(s)
	}
	b := p.Encode()
	if err := try(shape, b); err != nil {
		t.Fatal(err)
	}
	p.Vectors[0][2]--
	for name, err := range map[string]error{
		"beyond the grid":   try(shape, p.Encode()),
		"not asked for":     try(Shape{Vectors: []int{3}, WeightCap: 1}, b),
		"padding with ones": try(shape, append(slices.Clone(b[:len(b)-1]), 1)),
		"too little":        try(shape, b[:len(b)-1]),
		"a class too many":  try(shape, append(b, make([]byte, 32)...)),
	} {
		if err == nil {
			t.Errorf("%s: accepted", name)
		}
	}
}

// A few compressed bytes can encode a huge number of zeros. Decode must not allocate memory for
// more values than the shape allows.
func TestCodedZerosGetNoMemoryBeyondTheShape(t *testing.T) {
	many := make([]int64, 1<<20)
	for name, u := range map[string]Update{
		"vector":      {Vectors: [][]int32{make([]int32, 1<<20)}},
		"scalars":     {Scalars: many},
		"histogram":   {Evaluations: []model.Evaluation{{Negatives: many}}},
		"sums":        {Evaluations: []model.Evaluation{{Sums: many}}},
		"evaluations": {Evaluations: slices.Repeat([]model.Evaluation{{Sums: many[:maxSums]}}, 16)},
	} {
		u.Coded = true
		b := (&Payload{Update: u}).Encode()
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		_, err := Shape{Vectors: []int{100}, Scalars: 10, Evaluations: 1, Coded: true}.Decode(b)
		runtime.ReadMemStats(&after)
		if took := after.TotalAlloc - before.TotalAlloc; err == nil || took > 1<<19 {
			t.Errorf("%s: took %d bytes: %v", name, took, err)
		}
	}
}

func FuzzPayloadFormats(f *testing.F) {
	p := drawnPayload(rand.New(rand.NewPCG(5, 6)), 50, 7)
	p.Evaluations[0].Positives, p.Evaluations[0].Negatives = []int64{0, 3}, nil
	shape := shapeOf(&p.Update)
	for _, u := range []Update{{Coded: true}, {Bits: 4}, {Bits: 5, Sparse: true}} {
		p.Coded, p.Bits, p.Sparse = u.Coded, u.Bits, u.Sparse
		f.Add(p.Encode())
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		p, err := shape.Decode(b)
		if err != nil {
			return
		}
		if !writtenAgain(p, b) {
			t.Errorf("%x is written as %x", b, p.Encode())
		}
		if n := lengths(p.Vectors); p.Coded && (n > 100 || len(p.Scalars) > 8) {
			t.Errorf("%d coordinates and %d scalars", n, len(p.Scalars))
		}
	})
}
