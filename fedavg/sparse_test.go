package fedavg

import (
	"reflect"
	"slices"
	"testing"

	"choir.example/model"
)

// A sparse payload has exactly one encoding, and decoding it allocates no more memory than its
// shape requires.
func FuzzSparsePayload(f *testing.F) {
	shape := Shape{Vectors: []int{8}}
	for _, v := range [][]int32{{0, 0, 0}, {1, 2}, {0, 300, 0, 0, -1, 5, 0}, make([]int32, 9)} {
		b := (&Payload{Update: Update{Vectors: [][]int32{v}, Weight: 1, Sparse: true}}).Encode()
		p, err := shape.Decode(b)
		if fits := len(v) <= 8; fits != (err == nil) || fits && !slices.Equal(p.Vectors[0], v) {
			f.Errorf("%v came back as %+v, %v", v, p, err)
		}
		f.Add(b)
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		if p, err := shape.Decode(b); err == nil && !writtenAgain(p, b) {
			t.Errorf("%x is encoded again as %x", b, p.Encode())
		}
	})
}

// Sparse scalars survive a round trip, take little space, and have exactly one encoding.
func FuzzSparseScalars(f *testing.F) {
	shape := Shape{Scalars: 3000, WeightCap: 1, Sparse: true}
	p := Payload{Update: Update{Scalars: make([]int64, 3000), Weight: 1, Sparse: true}}
	p.Scalars[1], p.Scalars[2], p.Scalars[2000] = MaxQ, -1, 1
	b := p.Encode()
	if got, err := shape.Decode(b); err != nil || len(b) > 100 || !slices.Equal(got.Scalars, p.Scalars) {
		f.Fatalf("%d bytes: %v", len(b), err)
	}
	if _, err := (Shape{Scalars: 2999}).Decode(b); err == nil {
		f.Fatal("more scalars than the shape has")
	}
	for i := len(b) - 20; i < len(b); i++ {
		for _, other := range []byte{b[i], 0, 1, 0x7f} {
			f.Add(slices.Concat(b[:i], []byte{other}, b[i+1:]))
		}
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		if p, err := shape.Decode(b); err == nil && !writtenAgain(p, b) {
			t.Fatal("two encodings of one payload")
		}
	})
}

// The size of an update reveals how many embedding rows a node touched only if the job uses sparse
// updates. Dense and sparse updates carry the same numbers.
func TestOnlySparseUpdatesVaryInSize(t *testing.T) {
	update := func(sparse bool, x []float32) *Update {
		s := Settings{Architecture: model.Architecture{Name: "next-item"},
			Local: LocalSettings{Negatives: 4}, Compression: Compression{Sparse: sparse}}
		a, err := s.Algorithm([]int{3}, 500, 500)
		if err != nil {
			t.Fatal(err)
		}
		c, err := NewClient(a)
		if err != nil {
			t.Fatal(err)
		}
		u, err := c.Update(t.Context(), Work{Global: a.Network.Initial(1), X: x, Y: []float32{9}})
		if err != nil {
			t.Fatal(err)
		}
		a.Sparse = false
		if sparse == (u.Check(a.Shape()) == nil) {
			t.Errorf("sparse %v in a job of dense updates: %v", sparse, u.Check(a.Shape()))
		}
		return u
	}
	one, three := []float32{0, 0, 7}, []float32{100, 200, 300}
	dense, sparse := update(false, three), update(true, three)
	if n := update(false, one).Bytes(); n != dense.Bytes() {
		t.Errorf("dense updates of %d and %d bytes", n, dense.Bytes())
	}
	if n := sparse.Bytes(); n <= update(true, one).Bytes() || n > dense.Bytes()/20 ||
		!reflect.DeepEqual(dense.Vectors, sparse.Vectors) {
		t.Errorf("a sparse update of %d bytes beside %d, or of other numbers", n, dense.Bytes())
	}
}
