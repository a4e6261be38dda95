package textencoder

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"io/fs"
	"math"
	"slices"

	"choir.example/internal/encoding/raw"
	"choir.example/internal/encoding/safetensors"
	"choir.example/internal/kernel"
)

// Convert converts a sentence-transformers model directory to choir's encoder file format. The same
// directory gives the same bytes on every machine. If the model is not supported, the error names
// the unsupported feature.
func Convert(folder fs.FS, p Precision) ([]byte, error) {
	d, err := readConfig(folder)
	if err != nil {
		return nil, err
	}
	tables, err := d.readTokeniser(folder)
	if err != nil {
		return nil, err
	}
	d.Version, d.Weights = d.minVersion(), p
	if err := d.check(); err != nil {
		return nil, err
	}
	w, err := convertWeights(folder, &d)
	if err != nil {
		return nil, err
	}
	w.put("tokens.pieces", "U8", tables.Pieces, len(tables.Pieces))
	w.put("tokens.entries", "U8", tables.Entries, len(tables.Entries))
	w.put("tokens.charsmap", "U8", tables.Charsmap, len(tables.Charsmap))
	return w.file()
}

// weightConverter converts the tensors of the transformers library's BertModel to those of an
// encoder file. It records the first error.
type weightConverter struct {
	*encoderConfig
	from map[string]safetensors.Tensor
	to   []safetensors.Tensor
	err  error
}

func convertWeights(folder fs.FS, d *encoderConfig) (*weightConverter, error) {
	body, err := readFile(folder, "model.safetensors", maxWeightBytes)
	if err != nil {
		return nil, err
	}
	f, err := safetensors.Read(body)
	if err != nil {
		return nil, fmt.Errorf("model.safetensors: %w", err)
	}
	w := &weightConverter{encoderConfig: d, from: safetensors.ByName(f.Tensors)}
	w.embeddings()
	for i := 0; i < d.Layers && w.err == nil; i++ {
		name, from := fmt.Sprint(i, "."), fmt.Sprint("encoder.layer.", i, ".")
		self := from + "attention.self."
		w.dense(name+"attend", d.Dim, d.Dim, self+"query", self+"key", self+"value")
		w.dense(name+"mix", d.Dim, d.Dim, from+"attention.output.dense")
		w.norm(name+"mix.norm", from+"attention.output.LayerNorm")
		w.dense(name+"up", d.Dim, d.Inner, from+"intermediate.dense")
		w.dense(name+"down", d.Inner, d.Dim, from+"output.dense")
		w.norm(name+"down.norm", from+"output.LayerNorm")
	}
	if w.err != nil {
		return nil, fmt.Errorf("model.safetensors: %w", w.err)
	}
	return w, nil
}

// get returns the first `rows` rows of the named tensor, converted to float32. The tensor's other
// dimensions must match `shape`. Once an error has been recorded in w.err, get returns nil.
func (w *weightConverter) get(name string, rows int, shape ...int) []float32 {
	t, has := w.from[name]
	if !has {
		t = w.from["bert."+name]
	}
	widen := safetensors.ToFloat32[t.DType]
	if widen == nil || len(t.Shape) == 0 || t.Shape[0] < rows || !slices.Equal(t.Shape[1:], shape) {
		w.err = cmp.Or(w.err, fmt.Errorf("tensor %s is %s %v; expected a floating-point tensor of "+
			"shape %v", name,
			cmp.Or(t.DType, "missing"), t.Shape, append([]int{rows}, shape...)))
	}
	if w.err != nil {
		return nil
	}
	values := widen(nil, t.Body[:len(t.Body)/t.Shape[0]*rows])
	if top := float64(kernel.MaxAbs(values)); math.IsNaN(top) || math.IsInf(top, 0) {
		w.err = fmt.Errorf("tensor %s contains NaN or infinite values", name)
	}
	return values
}

func (w *weightConverter) put(name, dtype string, body []byte, shape ...int) {
	w.to = append(w.to, safetensors.Tensor{Name: name, DType: dtype, Shape: shape, Body: body})
}

func (w *weightConverter) embeddings() {
	const from = "embeddings."
	words := w.get(from+"word_embeddings.weight", w.IDs, w.Dim)
	positions := w.get(from+"position_embeddings.weight", w.Tokens, w.Dim)
	segment := w.get(from+"token_type_embeddings.weight", 1, w.Dim)
	if w.err != nil {
		return
	}
	for row := range slices.Chunk(positions, w.Dim) {
		kernel.Add(row, row, segment)
	}
	w.put("positions", "F32", raw.Bytes(positions), w.Tokens, w.Dim)
	w.norm("norm", from+"LayerNorm")
	if w.Weights == Float32 {
		w.put("words.weight", "F32", raw.Bytes(words), w.IDs, w.Dim)
		return
	}
	ints, scales := quantiseRows(words, w.Dim, kernel.QuantiseRow)
	w.put("words.weight", "I8", raw.Bytes(ints), w.IDs, w.Dim)
	w.put("words.scale", "F32", raw.Bytes(scales), w.IDs)
}

func (w *weightConverter) norm(name, from string) {
	for _, part := range []string{".weight", ".bias"} {
		w.put(name+part, "F32", raw.Bytes(w.get(from+part, w.Dim)), w.Dim)
	}
}

// dense writes one fully connected layer to the encoder file. `from` names one or more layers of
// the source model. Several layers are merged into one, whose output is the concatenation of their
// outputs.
func (w *weightConverter) dense(name string, inputs, outputs int, from ...string) {
	var weights, bias []float32
	for _, one := range from {
		weights = append(weights, w.get(one+".weight", outputs, inputs)...)
		bias = append(bias, w.get(one+".bias", outputs)...)
	}
	if w.err != nil {
		return
	}
	outputs = len(bias)
	w.put(name+".bias", "F32", raw.Bytes(bias), outputs)
	if w.Weights == Float32 {
		turned := make([]float32, len(weights))
		kernel.Transpose(matrix(turned, outputs), matrix(weights, inputs), outputs, inputs)
		w.put(name+".weight", "F32", raw.Bytes(turned), inputs, outputs)
		return
	}
	ints, scales := quantiseRows(weights, inputs, kernel.QuantiseNarrow)
	packed := make([]float32, kernel.PackedInt8(outputs, inputs))
	kernel.PackInt8(raw.Ints(packed), ints, outputs, inputs)
	w.put(name+".panels", "I32", raw.Bytes(packed), len(packed))
	w.put(name+".scale", "F32", raw.Bytes(scales), outputs)
}

// quantiseRows quantises a matrix to int8, with a separate scale for each row.
func quantiseRows(
	values []float32, width int, round func([]int8, []float32) float32,
) (ints []int8, scales []float32) {
	ints = make([]int8, len(values))
	for at := 0; at < len(values); at += width {
		scales = append(scales, round(ints[at:at+width], values[at:at+width]))
	}
	return ints, scales
}

func (w *weightConverter) file() ([]byte, error) {
	text, err := json.Marshal(w.encoderConfig)
	if err != nil {
		return nil, err
	}
	parts, err := alignedParts(string(text), w.to)
	if err != nil {
		return nil, err
	}
	file := bytes.Join(parts, nil)
	if len(file) > MaxBytes {
		return nil, fmt.Errorf("the converted encoder is %d MiB; expected at most %d MiB",
			len(file)>>20, MaxBytes>>20)
	}
	_, err = open(file)
	return file, err
}

// alignedParts encodes the tensors as a safetensors file, and returns the file as byte slices to
// concatenate.
//
// Packed int8 weights must start on a cache-line boundary. To ensure this, alignedParts pads the
// header to a multiple of the cache-line size, by appending spaces to `description`. Directly after
// the header, it puts the tensors whose sizes are also multiples of the cache-line size.
func alignedParts(description string, all []safetensors.Tensor) ([][]byte, error) {
	const line = 64
	safetensors.Align(all)
	slices.SortStableFunc(all, func(a, b safetensors.Tensor) int {
		return min(len(a.Body)%line, 1) - min(len(b.Body)%line, 1)
	})
	for ; ; description += "        " {
		parts, err := safetensors.Parts(map[string]string{metadataKey: description}, all)
		if err != nil || len(parts[0])%line == 0 {
			return parts, err
		}
	}
}
