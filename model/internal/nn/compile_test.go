package nn

import (
	"math"
	"math/rand/v2"
	"slices"
	"testing"

	"choir.example/internal/encoding/safetensors"
	"choir.example/model/internal/flat"
)

// FuzzSpec checks that any architecture read from a file is either rejected or runs correctly:
// nothing panics, and no layer leaves a parameter or a value unset.
func FuzzSpec(f *testing.F) {
	for _, seed := range []string{
		`{"input":[5,4,4],"layers":[{"kind":"conv","filters":4,"kernel":3,"stride":2,"padding":2,"groups":2},{"kind":"groupnorm","groups":2},{"kind":"flatten"},{"kind":"dense","units":3}],"loss":"softmax"}`,
		`{"input":[5,4,4],"layers":[{"kind":"conv","filters":4,"kernel":2,"groups":4,"activation":"relu"},{"kind":"maxpool","kernel":2},{"kind":"globalpool"},{"kind":"dense","units":2}],"loss":"hinge"}`,
		`{"input":[3],"layers":[{"name":"a","kind":"dense","units":3},{"kind":"add","from":["a","input"]},{"kind":"dropout","rate":0.5},{"kind":"layernorm"},{"kind":"dense","units":1}],"loss":"logistic"}`,
		`{"input":[6,2],"layers":[{"name":"a","kind":"shuffle","groups":2},{"kind":"concat","from":["a","input"]},{"kind":"activation","activation":"tanh"},{"kind":"avgpool","kernel":2},{"kind":"dense","units":1}],"loss":"squared"}`,
		`{"input":[4,2],"layers":[{"kind":"embedding","rows":[5,3],"dim":2},{"kind":"lstm","units":3,"depth":2,"sequence":true},{"kind":"gru","units":2},{"kind":"dense","units":3}],"loss":"bpr"}`,
		`{"input":[4],"layers":[{"name":"a","kind":"embedding","rows":[5],"dim":3,"columns":[2]},{"name":"b","kind":"embedding","from":["input"],"rows":[5],"dim":3,"columns":[3,0]},{"kind":"factorisation","from":["a","b"]}],"loss":"sampled-softmax"}`,
		`{"input":[4],"layers":[{"kind":"embedding-bag","rows":[5],"dim":3,"pool":"sum"},{"kind":"rnn","units":3},{"kind":"dense","units":2}],"loss":"softmax"}`,
	} {
		f.Add([]byte(seed))
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		var s Spec
		if safetensors.StrictJSON(b, &s) != nil {
			return
		}
		n, err := s.Compile()
		if err != nil || flops(n) > 1e6 || n.Size() > 1e5 || n.widest() > 1e5 || n.work(2) > 1e6 {
			return
		}
		const examples = 3
		trainer, err := NewTrainer(n, 2)
		if err != nil {
			t.Fatal(err)
		}
		params, x := n.Initial(1), random(rand.New(rand.NewPCG(1, 1)), examples*n.Inputs(), 1)
		if slices.ContainsFunc(n.nodes, func(at node) bool { return at.table != nil }) {
			clear(x) // id 0 exists in every table
		}
		_, err = trainer.Train(t.Context(), params, x, make([]float32, examples*n.Targets()),
			TrainConfig{Epochs: 1, Rate: 1e-3, Clip: 1})
		if err != nil {
			t.Fatalf("%s: %v", b, err)
		}
		out := slices.Repeat([]float32{float32(math.NaN())}, examples*n.Outputs())
		NewPredictor(n, params).Predict(x, out)
		if !flat.Finite(out) {
			t.Fatalf("%s answers %v", b, out)
		}
		tensors, err := n.Tensors().Quantise(params)
		if err != nil {
			t.Fatal(err)
		}
		NewInt8Predictor(n, tensors).Predict(x, out)
		if !flat.Finite(out) {
			t.Fatalf("%s answers %v in int8", b, out)
		}
	})
}

func flops(n *Network) (sum int64) {
	for _, l := range n.Layers() {
		sum += l.FLOPs
	}
	return sum
}
