package fedavg

import (
	"bytes"
	"math/rand/v2"
	"testing"

	"choir.example/internal/encoding/sparse"
	"choir.example/internal/protocol/device"
)

func TestUpdateWithSupportEqualsItsDenseForm(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 0))
	shape := Shape{Vectors: []int{30}, WeightCap: 3, Sparse: true}
	h := Header{Node: device.Name(nil), Salt: [32]byte{1}}
	for n := range 100 {
		whole, b := make([]int32, 30), sparse.New(30)
		for range n {
			i, x := rng.IntN(30), rng.Int32N(5)-2
			whole[i] = x
			b.Set(i, x)
		}
		values, support := b.Values()
		dense := Payload{h, Update{Vectors: [][]int32{whole}, Weight: 3, Sparse: true}}
		compact := Payload{h, Update{Vectors: [][]int32{values}, Support: support, Weight: 3}}
		if !bytes.Equal(compact.Encode(), dense.Encode()) || compact.Bytes() != dense.Bytes() {
			t.Fatalf("%v has two encodings", whole)
		}
		got, err := DecodePayload(dense.Encode())
		if err != nil || got.Header != h || got.Support == nil || got.Check(shape) != nil {
			t.Fatalf("%v is decoded as %+v, %v", whole, got, err)
		}
		sum := NewSum(shape)
		if sum.Add(&got.Update) != nil || sum.Sub(&dense.Update) != nil ||
			sum.Digest() != NewSum(shape).Digest() {
			t.Fatalf("%v has two sums", whole)
		}
	}
}
