package importer

import (
	"cmp"
	"slices"
	"strings"

	"choir.example/model/internal/nn"
	"choir.example/model/internal/onnxfile"
)

var recurrentAttributes = attributes{"hidden_size": intAttr, "layout": falseAttr,
	"direction": oneOf(onnxfile.KindString, "forward"), "activations": {kind: onnxfile.KindStrings}}

// cells lists the number of gates and the default activations of each recurrent operator.
var cells = map[string]struct {
	gates       int
	activations []string
}{
	"LSTM": {4, []string{"Sigmoid", "Tanh", "Tanh"}},
	"GRU":  {3, []string{"Sigmoid", "Tanh"}},
	"RNN":  {1, []string{"Tanh"}},
}

// recurrent imports LSTM, GRU and RNN. It returns the outputs of all time steps and the output of
// the last step. The third output of an LSTM, its cell state, is not available.
func recurrent(c *call) ([]value, error) {
	x, err := c.floatInput(0)
	if err != nil {
		return nil, err
	}
	if len(x.shape) != 3 || x.shape[1] != 1 || x.batchAxis != 1 && x.batchAxis != noAxis {
		return nil, unsupported("a sequence whose axes are not time, batch and features")
	}
	if err := c.checkCell(); err != nil {
		return nil, err
	}
	steps, shape := x.shape[0], []int{x.shape[0], x.shape[2]}
	if steps == 1 && !slices.Equal(x.layer.shape, shape) {
		shape = shape[1:]
	}
	from, err := c.arrangePortably(x.layer, x.indices, shape)
	if err != nil {
		return nil, err
	}
	tensors, units, err := c.cellTensors(x.shape[2])
	if err != nil {
		return nil, err
	}
	l := newLayer(nn.LayerSpec{Name: c.module(), Kind: strings.ToLower(c.Op), Units: units},
		[]int{units}, from)
	l.tensors = tensors
	if steps > 1 {
		l.Sequence, l.shape = true, []int{steps, units}
	}
	all, err := c.viewOf(l, []int{steps, 1, 1, units}, noAxis)
	if err != nil {
		return nil, err
	}
	last := all
	last.shape, last.indices = all.shape[1:], all.indices[(steps-1)*units:]
	if x.batchAxis != noAxis {
		all.batchAxis, last.batchAxis = 2, 1
	}
	return []value{all, last}, nil
}

// checkCell rejects options that choir's recurrent layers do not support.
func (c *call) checkCell() error {
	if c.Has("activations") && !slices.Equal(c.Strings("activations"), cells[c.Op].activations) {
		return unsupported("a cell with activations other than %v", cells[c.Op].activations)
	}
	if c.Op == "GRU" && c.Int("linear_before_reset", 0) == 0 {
		return unsupported("a GRU without linear_before_reset")
	}
	if c.args[4].present {
		return unsupported("a separate length for each sequence (sequence_lens)")
	}
	for _, v := range c.args[5:] {
		if zero, err := c.isZero(v); v.present && !zero {
			return cmp.Or(err, unsupported("a non-zero initial state or peephole weight"))
		}
	}
	return nil
}

// cellTensors returns the input weights, the recurrent weights and the bias of a recurrent layer.
// It merges ONNX's two biases into one. The gates stay in ONNX order, except for those of a GRU.
func (c *call) cellTensors(inputs int) (tensors [][]float32, units int, err error) {
	var both [2]value
	for i := range both {
		if both[i], err = c.constantInput(i+1, 3); err != nil {
			return nil, 0, err
		}
	}
	w, r := both[0], both[1]
	units = r.shape[2]
	sums := cells[c.Op].gates * units
	bias := value{shape: []int{1, 2 * sums}}
	if c.args[3].present {
		if bias, err = c.constantInput(3, 2); err != nil {
			return nil, 0, err
		}
	}
	if !slices.Equal(w.shape, []int{1, sums, inputs}) ||
		!slices.Equal(r.shape, []int{1, sums, units}) || !slices.Equal(bias.shape, []int{1, 2 * sums}) ||
		c.Int("hidden_size", int64(units)) != int64(units) {
		return nil, 0, malformed("weights of shapes %v, %v and %v do not match %d inputs",
			w.shape, r.shape, bias.shape, inputs)
	}
	sum := make([]float32, sums)
	for i, x := range bias.floats {
		sum[i%sums] += x
	}
	if c.Op == "GRU" {
		w.floats, sum = gruOrder(w.floats, bias.floats, sum)
	}
	for _, v := range []value{w, r} {
		if v, err = c.transposed(v, 0, 2, 1); err != nil {
			return nil, 0, err
		}
		tensors = append(tensors, v.floats)
	}
	return append(tensors, sum), units, nil
}

// gruOrder reorders a GRU's gates from ONNX's z, r, n to choir's n, z, r. The two biases of the
// candidate state n are kept separate, because the reset gate multiplies only the second.
func gruOrder(weights, biases, sum []float32) (ordered, bias []float32) {
	units, candidate := len(sum)/3, len(weights)/3*2
	ordered = slices.Concat(weights[candidate:], weights[:candidate])
	if biases == nil {
		return ordered, make([]float32, 4*units)
	}
	return ordered, slices.Concat(biases[2*units:3*units], sum[:2*units], biases[5*units:])
}
