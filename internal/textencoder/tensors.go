package textencoder

import (
	"cmp"
	"fmt"
	"unsafe"

	"choir.example/internal/encoding/raw"
	"choir.example/internal/encoding/safetensors"
	"choir.example/internal/kernel"
)

// tensorReader reads tensors from a converted encoder file, and records the first error.
type tensorReader struct {
	*encoderConfig
	named map[string]safetensors.Tensor
	err   error
}

func readNetwork(d *encoderConfig, named map[string]safetensors.Tensor) (network, error) {
	r := &tensorReader{encoderConfig: d, named: named}
	n := network{positions: r.floats("positions", d.Tokens, d.Dim), norm: r.norm("norm")}
	if d.Weights == Float32 {
		n.words.floats = r.floats("words.weight", d.IDs, d.Dim)
	} else {
		b := r.take("words.weight", "I8", d.IDs, d.Dim)
		n.words.ints = unsafe.Slice((*int8)(unsafe.Pointer(unsafe.SliceData(b))), len(b))
		n.words.scales = r.floats("words.scale", d.IDs)
	}
	for i := range d.Layers {
		name := fmt.Sprint(i, ".")
		n.blocks = append(n.blocks, block{
			qkv: r.dense(name+"attend", d.Dim, 3*d.Dim), attentionOut: r.dense(name+"mix", d.Dim, d.Dim),
			up: r.dense(name+"up", d.Dim, d.Inner), down: r.dense(name+"down", d.Inner, d.Dim),
			attentionNorm: r.norm(name + "mix.norm"), outputNorm: r.norm(name + "down.norm")})
	}
	return n, r.err
}

func (r *tensorReader) take(name, dtype string, shape ...int) []byte {
	b, err := safetensors.TensorBytes(r.named, name, dtype, shape...)
	r.err = cmp.Or(r.err, err)
	return b
}

func (r *tensorReader) floats(name string, shape ...int) []float32 {
	return raw.Floats(r.take(name, "F32", shape...))
}

func (r *tensorReader) norm(name string) norm {
	return norm{r.floats(name+".weight", r.Dim), r.floats(name+".bias", r.Dim)}
}

func (r *tensorReader) dense(name string, inputs, outputs int) dense {
	var l dense
	l.Inputs, l.Outputs, l.Bias = inputs, outputs, r.floats(name+".bias", outputs)
	if r.Weights == Float32 {
		l.floats = r.floats(name+".weight", inputs, outputs)
		return l
	}
	l.Packed = raw.Ints(raw.Floats(r.take(name+".panels", "I32", kernel.PackedInt8(outputs, inputs))))
	l.Scales, l.Narrow = r.floats(name+".scale", outputs), true
	return l
}
