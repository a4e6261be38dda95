package model

import (
	"bytes"
	"errors"
	"slices"
	"strings"
	"testing"

	"choir.example/internal/encoding/safetensors"
	"choir.example/model/internal/flat"
)

// sparseNetwork returns a network with half of its weights pruned, and its encoded file.
func sparseNetwork(t testing.TB) (*Network, []Int8Tensor, []byte) {
	t.Helper()
	n := compile(t, MLP(9, 11))
	q := pruned(t, n, n.Initial(1), .5, nil)
	return n, q, encodeNetwork(t, n, nil, q)
}

// A pruned network survives a round trip through its file bit for bit. A tensor with no zeros, or
// with only zeros, is stored in the dense format.
func TestSparseFile(t *testing.T) {
	n, q, file := sparseNetwork(t)
	_, _, again, err := DecodeNetwork(file)
	if err != nil || !slices.Equal(again[0].Weights, q[0].Weights) || !again[0].Sparse {
		t.Fatalf("%+v, %v", again, err)
	}
	if !bytes.Equal(encodeNetwork(t, n, nil, again), file) {
		t.Error("another file after a round trip")
	}
	whole := slices.Clone(q)
	for i := range whole {
		whole[i].Sparse = false
	}
	for name, weight := range map[string]int8{"full": 1, "empty": 0} {
		for i := range q {
			for j := range q[i].Weights {
				q[i].Weights[j] = weight
			}
		}
		if !bytes.Equal(encodeNetwork(t, n, nil, q), encodeNetwork(t, n, nil, whole)) {
			t.Errorf("%s: a mask is stored, though it saves nothing", name)
		}
	}
}

func TestSparseFileRefuses(t *testing.T) {
	n, q, _ := sparseNetwork(t)
	// 99 weights leave 5 unused bits in the mask's last byte
	kept, mask := flat.PackSparse(q[0].Weights)
	encoded := func(kept, mask []byte, name string) []byte {
		var ts []safetensors.Tensor
		for _, own := range tensorsOf(t, n, nil, q) {
			switch own.Name {
			case "layers.0.weight":
				own.Body, own.Shape = kept, []int{len(kept)}
			case "layers.0.mask":
				own.Body, own.Shape, own.Name = mask, []int{len(mask)}, name
			}
			ts = append(ts, own)
		}
		file := encodeNetwork(t, n, nil, q)
		meta, _, err := decodeCanonical(file)
		if err != nil {
			t.Fatal(err)
		}
		return encodeTensors(t, meta, ts)
	}
	const name = "layers.0.mask"
	if _, _, _, err := DecodeNetwork(encoded(kept, mask, name)); err != nil {
		t.Fatal(err)
	}
	changed := func(b []byte, at int, v byte) []byte {
		b = slices.Clone(b)
		b[at] = v
		return b
	}
	full, all := make([]byte, 99), bytes.Repeat([]byte{0xff}, 13)
	for i := range full {
		full[i] = 1
	}
	all[12] = 7
	last := len(mask) - 1
	for _, c := range []struct {
		name, want string
		file       []byte
	}{
		{"a weight too few", "the mask marks ", encoded(kept[1:], mask, name)},
		{"a bit too many", "bits set beyond the tensor's 99 weights",
			encoded(append(slices.Clone(kept), 1), changed(mask, last, mask[last]|0x80), name)},
		{"a zero", "is 0", encoded(changed(kept, 3, 0), mask, name)},
		{"-128", "-128", encoded(changed(kept, 3, 0x80), mask, name)},
		{"no smaller", "saves no space", encoded(full, all, name)},
		{"a short mask", "expected U8 [13]", encoded(kept, mask[1:], name)},
		{"a mask of another tensor", "tensor", encoded(kept, mask, "layers.2.mask")},
	} {
		if _, _, _, err := DecodeNetwork(c.file); !errors.Is(err, ErrFormat) ||
			!strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: %v, want %q", c.name, err, c.want)
		}
	}
}
