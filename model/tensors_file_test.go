package model

import (
	"encoding/binary"
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"

	"choir.example/internal/encoding/safetensors"
)

// foreign returns a safetensors file as other programs write it: with the tensors in the given
// order, and without choir's metadata.
func foreign(ts ...safetensors.Tensor) []byte {
	var header []string
	var body []byte
	for _, t := range ts {
		header = append(header, fmt.Sprintf(`%q: {"dtype": %q, "shape": %s, "data_offsets": [%d, %d]}`,
			t.Name, t.DType, strings.ReplaceAll(fmt.Sprint(t.Shape), " ", ","), len(body),
			len(body)+len(t.Body)))
		body = append(body, t.Body...)
	}
	text := `{"__metadata__": {"format": "pt"}, ` + strings.Join(header, ", ") + "}"
	return append(append(binary.LittleEndian.AppendUint64(nil, uint64(len(text))), text...), body...)
}

func TestReadTensors(t *testing.T) {
	network, err := MLP(3, 2).Compile()
	if err != nil {
		t.Fatal(err)
	}
	want := network.Initial(1)
	ts := tensorsOf(t, network, want, nil)
	rename := func(names ...string) []safetensors.Tensor {
		out := slices.Clone(ts)
		for i, name := range names {
			out[i].Name = name
		}
		slices.Reverse(out)
		return out
	}
	for name, file := range map[string][]byte{
		"our names":           foreign(ts...),
		"PyTorch's names":     foreign(rename("0.weight", "0.bias", "2.weight", "2.bias")...),
		"one name is another": foreign(rename("first.weight")...),
	} {
		got, err := network.ReadTensors(file)
		if err != nil || !slices.Equal(got, want) {
			t.Errorf("%s: %v, %v, want %v", name, got, err, want)
		}
	}
	spoilt := func(change func(t *safetensors.Tensor)) []byte {
		out := slices.Clone(ts)
		out[0].Body = slices.Clone(out[0].Body)
		change(&out[0])
		return foreign(out...)
	}
	for name, c := range map[string]struct {
		file []byte
		want string
	}{
		"empty":     {nil, "0 bytes"},
		"no header": {[]byte("not a model file"), "the header length is"},
		"NaN": {spoilt(func(t *safetensors.Tensor) {
			binary.LittleEndian.PutUint32(t.Body, math.Float32bits(float32(math.NaN())))
		}), "not finite"},
		"integers": {spoilt(func(t *safetensors.Tensor) { t.DType = "I32" }),
			`has type "I32"; expected F32`},
		"other shape": {spoilt(func(t *safetensors.Tensor) { t.Shape = []int{3, 2} }),
			"expected F32 [2 3]"},
		"one missing": {foreign(ts[1:]...), "is missing"},
		"one more": {foreign(append(slices.Clone(ts),
			safetensors.Tensor{Name: "more", DType: "F32", Shape: []int{1}, Body: make([]byte, 4)})...),
			"5 tensors, expected 4"},
	} {
		if got, err := network.ReadTensors(c.file); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: %v, %v, want %s", name, got, err, c.want)
		}
	}
	alike, err := MLP(2, 2, 2).Compile() // two layers with the same shape
	if err != nil {
		t.Fatal(err)
	}
	want = alike.Initial(1)
	ts = tensorsOf(t, alike, want, nil)
	numbered := rename("8.bias", "8.weight", "10.bias", "10.weight")
	if got, err := alike.ReadTensors(foreign(numbered...)); err != nil || !slices.Equal(got, want) {
		t.Errorf("numbers in names: %v, %v, want %v", got, err, want)
	}
	if _, err := alike.ReadTensors(foreign(rename("b.bias", "b.weight", "a.bias",
		"a.weight")...)); err == nil ||
		!strings.Contains(err.Error(), "cannot be identified unambiguously") {
		t.Errorf("two tensors of one shape: %v", err)
	}
}

// tensorsOf returns the tensors of a network's file, in the network's order.
func tensorsOf(t *testing.T, n *Network, params []float32, q []Int8Tensor) []safetensors.Tensor {
	t.Helper()
	file, err := n.compiled.Tensors.Encode("", params, q)
	if err != nil {
		t.Fatal(err)
	}
	f, err := safetensors.Read(file)
	if err != nil {
		t.Fatal(err)
	}
	place := func(own safetensors.Tensor) int {
		return slices.IndexFunc(n.Tensors(), func(t Tensor) bool { return t.Name == own.Name })
	}
	slices.SortStableFunc(f.Tensors, func(a, b safetensors.Tensor) int { return place(a) - place(b) })
	return f.Tensors
}
