package nn

import (
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strings"

	"choir.example/internal/config/setting"
	"choir.example/internal/kernel"
	"choir.example/model/internal/flat"
	"choir.example/model/internal/onnx"
)

// recurrent is a stack of recurrent layers, each of which reads the output sequence of the layer
// below. The initial state is zero. Internally, values are ordered by time step and then by
// example. One matrix product computes the input's contribution for many time steps at once. Each
// step then adds the contribution of the previous step's output.
type recurrent struct {
	cell
	shape    []int // shape of one example's output
	steps    int
	inputs   int // number of input values per time step
	units    int
	depth    int
	sequence bool // whether to output every time step instead of only the final one
}

// cell defines what one kind of recurrent layer, such as an LSTM, computes in a time step. For each
// hidden unit, the cell computes several pre-activation sums: one for each gate, and one or more
// for the unit's candidate state. The sums that depend on the layer's input come first. The sums
// that depend on the previous step's output come last. A sum may depend on both.
type cell struct {
	sums       int
	inputGates int // number of a unit's pre-activation sums that depend on the layer's input
	// Each hidden unit has several pre-activation sums. firstRecurrentGate is the index of the
	// first one that depends on the previous time step.
	firstRecurrentGate int
	// saved is the number of extra values that each hidden unit stores in a time step, in addition
	// to its output. An example is the cell state of an LSTM. The next time step and the backward
	// pass read these values.
	saved int
	// forgetGate is the index of the forget gate, or -1 if there is none. Its bias is initialised
	// to 1 (Jozefowicz et al. 2015, §2.2).
	forgetGate int
	forward    func(s step)
	backward   func(s step)
}

// step holds the buffers that a recurrent cell uses in one time step, for a batch of examples. The
// `gates` buffer has one row of pre-activation sums per example. Unless noted otherwise, the other
// buffers have one value for each hidden unit of each example.
type step struct {
	rows, units int
	// gates initially holds the pre-activation sums. The cell's forward function overwrites them
	// with the gate values. Its backward function then overwrites the gate values with the
	// gradients of the sums.
	gates []float32
	out   []float32
	// `saved` holds the state other than the output, such as an LSTM's cell state. Its shape is
	// cell.saved × examples × units.
	saved     []float32
	prevOut   []float32 // output of the previous step; nil in the first step
	prevSaved []float32 // the previous time step's value of `saved`; nil in the first step
	dout      []float32 // gradient of the step's output; the backward pass may overwrite it
	scratch   []float32 // temporary memory for the backward pass, with one value per hidden unit
	// prevDout is the gradient of the previous time step's output, or nil in the first step. The
	// cell's backward function adds only the part of this gradient that does not pass through the
	// gates.
	prevDout []float32
	// savedGrad is the gradient of the state in `saved`, such as an LSTM's cell state. The cell's
	// backward function reads this time step's gradient from it, and overwrites it with the
	// previous time step's gradient.
	savedGrad []float32
}

func newRecurrent(c cell, l LayerSpec, in [][]int) (layer, error) {
	if len(in[0]) > 2 {
		return nil, fmt.Errorf("the input has shape %v; expected steps × features, or the features of "+
			"a single step", in[0])
	}
	if err := CheckRange("units", l.Units, 1, 1<<14); err != nil {
		return nil, err
	}
	r := &recurrent{cell: c, steps: 1, inputs: in[0][len(in[0])-1], units: l.Units,
		depth: max(l.Depth, 1), sequence: l.Sequence}
	if err := CheckRange("depth", r.depth, 1, 8); err != nil || l.Depth < 0 {
		return nil, setting.Errorf("depth", " is %d; expected 1 to 8", l.Depth)
	}
	if len(in[0]) == 2 {
		r.steps = in[0][0]
	}
	r.shape = []int{r.units}
	if r.sequence {
		r.shape = []int{r.steps, r.units}
	}
	if size := int64(r.depth) * int64(r.sums*r.units) * int64(max(r.inputs,
		r.units)+r.units+1); size > MaxParameters {
		return nil, fmt.Errorf("the layer would have up to %d parameters; the maximum is 2^28", size)
	}
	if held := int64(r.steps) * int64(r.units) * int64(r.depth) * int64(r.sums+r.saved+1); held > maxExample {
		return nil, fmt.Errorf("%d steps of %d units need %d values per example; the maximum is 2^24",
			r.steps, r.units, held)
	}
	return r, nil
}

func (r *recurrent) output() []int { return r.shape }

// layerParams describes the parameter layout of one layer in the stack.
type layerParams struct {
	inputs int // number of input values per time step
	// These are offsets into the parameters. The input weights start at `ih`, the recurrent weights
	// at `hh`, and the biases at `bias`. `end` is the first offset after the layer's parameters.
	ih, hh, bias, end int
	// The pre-activation sums of one example form a row with `gateCols` columns. The first
	// `inputCols` columns depend on the layer's input. The `recurrentCols` columns that start at
	// `firstRecurrentCol` depend on the previous time step's output.
	gateCols, inputCols, firstRecurrentCol, recurrentCols int
}

func (r *recurrent) part(l int) layerParams {
	h := r.units
	p := layerParams{inputs: r.inputs, gateCols: r.sums * h, inputCols: r.inputGates * h,
		firstRecurrentCol: r.cell.firstRecurrentGate * h,
		recurrentCols:     (r.sums - r.cell.firstRecurrentGate) * h}
	if l > 0 {
		below := r.part(l - 1)
		p.inputs, p.ih = h, below.end
	}
	p.hh = p.ih + p.inputs*p.inputCols
	p.bias = p.hh + h*p.recurrentCols
	p.end = p.bias + p.gateCols
	return p
}

func (r *recurrent) size() int { return r.part(r.depth - 1).end }

func (r *recurrent) flops() int64 {
	sum := int64(0)
	for l := range r.depth {
		p := r.part(l)
		sum += 2 * int64(r.steps) * int64(p.bias-p.ih)
	}
	return sum
}

// tensors describes the weight and bias tensors of all stacked layers, using PyTorch's names.
// PyTorch has two biases per layer, whereas this layer has a single bias that equals their sum.
// Each gate occupies r.units columns of a tensor. The order of the gates is documented with each
// kind of cell.
func (r *recurrent) tensors() []flat.Tensor {
	var ts []flat.Tensor
	for l := range r.depth {
		p := r.part(l)
		ts = append(ts,
			flat.Tensor{Name: fmt.Sprint("weight_ih_l", l), Shape: []int{p.inputs, p.inputCols},
				Offset: p.ih,
				Weight: true},
			flat.Tensor{Name: fmt.Sprint("weight_hh_l", l), Shape: []int{r.units, p.recurrentCols},
				Offset: p.hh,
				Weight: true},
			flat.Tensor{Name: fmt.Sprint("bias_l", l), Shape: []int{p.gateCols}, Offset: p.bias})
	}
	return ts
}

func (r *recurrent) init(params []float32, rng *rand.Rand) {
	bound := float32(1 / math.Sqrt(float64(r.units)))
	for l := range r.depth {
		p := r.part(l)
		glorot(params[p.ih:p.hh], p.inputs, r.units, p.inputCols, rng)
		for i := range params[p.hh:p.bias] {
			params[p.hh+i] = float32((rng.Float32()*2 - 1) * bound)
		}
		bias := params[p.bias:p.end]
		clear(bias)
		if r.forgetGate >= 0 {
			copy(bias[r.forgetGate*r.units:][:r.units], slices.Repeat([]float32{1}, r.units))
		}
	}
}

// layerBuffers holds one recurrent layer's buffers for a batch of sequences. During training, the
// buffers cover every time step, because the backward pass needs them. During prediction, `sums`
// covers only a few time steps (see recurrent.chunk), and `saved` covers only two.
type layerBuffers struct {
	x    []float32 // the layer's input, with the shape time steps × examples × inputs
	sums []float32 // pre-activation sums, with the shape time steps × examples × gateCols
	// `saved` holds the state other than the output, such as an LSTM's cell state. It has
	// cell.saved values for each combination of time step, example and unit.
	saved []float32
	out   []float32 // the layer's output, with the shape time steps × examples × units
	train bool
}

// chunk returns the number of time steps whose inputs are multiplied by the input weights in one
// matrix product. Normally these are as many steps as fit in the CPU's fastest caches. With a small
// batch there may be more, so that the product has enough rows to be efficient.
func (r *recurrent) chunk(rows int) int {
	const near, lowerLimit = 1 << 15, 32
	return min(r.steps, max(near/(rows*r.sums*r.units), (lowerLimit+rows-1)/rows))
}

// scratch returns the number of values that the forward pass stores for the backward pass. It
// stores the input, reordered by time step. For each layer, it also stores the pre-activation sums,
// the outputs and any other state, such as an LSTM's cell state.
func (r *recurrent) scratch(batch int) int {
	return r.steps * batch * (r.inputs + r.depth*r.units*(r.sums+r.saved+1))
}

// work returns the temporary memory needed by prediction or by the backward pass, whichever is
// larger.
func (r *recurrent) work(batch int) int {
	h := batch * r.units
	predict := r.steps*(batch*r.inputs+2*h) + h*(r.chunk(batch)*r.sums+2*r.saved)
	rows, widest, wide := r.steps*batch, max(r.inputs, r.units), r.sums*r.units
	panels := r.units * wide
	if r.usesPanels() {
		panels = max(widest*wide, kernel.DeepTNScratch(widest, wide, rows))
	}
	return max(predict, rows*widest+h+r.units+max(panels, kernel.NTScratch))
}

// usesPanels reports whether sequences are long enough that training benefits from first packing
// the weights into kernel.Panels.
func (r *recurrent) usesPanels() bool { return r.steps >= 8 }

// takeFront removes the first n values from *buffer and returns them.
func takeFront(buffer *[]float32, n int) []float32 {
	b := (*buffer)[:n:n]
	*buffer = (*buffer)[n:]
	return b
}

// multiplier computes the matrix products of a recurrent layer, with either float32 or int8
// weights.
type multiplier interface {
	// inputProduct sets the pre-activation sums of layer l to their biases. It then adds the
	// product of the input x and the input weights.
	inputProduct(p *pass, l int, sums, x []float32, rows int)
	// recurrentProduct multiplies the previous time step's output by the recurrent weights, and
	// adds the product to `sums`.
	recurrentProduct(p *pass, l int, sums, last []float32, rows int)
}

func (r *recurrent) forward(p *pass) { r.forwardAll(p, r) }

// forwardAll runs all layers over the sequence.
func (r *recurrent) forwardAll(p *pass, m multiplier) {
	buffer := p.work
	if p.train {
		buffer = p.scratch
	}
	x := r.stepMajor(takeFront(&buffer, r.steps*p.n*r.inputs), p.in[0], p.n, r.inputs)
	if p.train {
		for l := range r.depth {
			at := r.savedBuffers(p, l, x)
			r.layerForward(p, m, l, at)
			x = at.out
		}
	} else {
		h := p.n * r.units
		outs := [2][]float32{takeFront(&buffer, r.steps*h), takeFront(&buffer, r.steps*h)}
		sums, saved := takeFront(&buffer, r.chunk(p.n)*h*r.sums), takeFront(&buffer, 2*h*r.saved)
		for l := range r.depth {
			r.layerForward(p, m, l, layerBuffers{x: x, sums: sums, saved: saved, out: outs[l%2]})
			x = outs[l%2]
		}
	}
	r.writeOutput(p, x)
}

// savedBuffers returns the training buffers of layer l. x is the layer's input.
func (r *recurrent) savedBuffers(p *pass, l int, x []float32) layerBuffers {
	h := r.steps * p.n * r.units
	buffer := p.scratch[r.steps*p.n*r.inputs+l*h*(r.sums+r.saved+1):]
	return layerBuffers{x: x, sums: takeFront(&buffer, h*r.sums), saved: takeFront(&buffer, h*r.saved),
		out: takeFront(&buffer, h), train: true}
}

// stepMajor orders the batch of sequences x by time step instead of by example. If the two orders
// are the same, it returns x itself. Otherwise it writes the result to `buffer`.
func (r *recurrent) stepMajor(buffer, x []float32, rows, width int) []float32 {
	if r.steps == 1 || rows == 1 {
		return x[:r.steps*rows*width]
	}
	for e := range rows {
		for t := range r.steps {
			copy(buffer[(t*rows+e)*width:][:width], x[(e*r.steps+t)*width:])
		}
	}
	return buffer
}

// writeOutput copies the top layer's output to p.out, reordering it by example.
func (r *recurrent) writeOutput(p *pass, out []float32) {
	h := r.units
	switch {
	case !r.sequence:
		copy(p.out[:p.n*h], out[(r.steps-1)*p.n*h:])
	case p.n == 1:
		copy(p.out[:r.steps*h], out)
	default:
		for e := range p.n {
			for t := range r.steps {
				copy(p.out[(e*r.steps+t)*h:][:h], out[(t*p.n+e)*h:])
			}
		}
	}
}

// trainForward runs the forward pass of layer l when training on long sequences. It packs the
// weights into a cache-friendly layout first, and multiplies the inputs of all time steps in one
// matrix product.
func (r *recurrent) trainForward(p *pass, l int, at layerBuffers) {
	w, rows := r.part(l), r.steps*p.n
	bias := p.params[w.bias:w.end]
	ih := kernel.PanelsOf(p.work, matrix(p.params[w.ih:], w.inputCols), w.inputs, w.inputCols)
	ih.Product(matrix(at.sums, w.gateCols), matrix(at.x, w.inputs), rows, 1,
		kernel.Epilogue{Bias: bias})
	r.setRecurrentBias(at.sums, bias, rows)
	hh := kernel.PanelsOf(p.work, matrix(p.params[w.hh:], w.recurrentCols), r.units, w.recurrentCols)
	for t := range r.steps {
		s := r.step(at, t, p.n)
		if t > 0 {
			hh = hh.Reversed()
			hh.Product(matrix(s.gates[w.firstRecurrentCol:], w.gateCols), matrix(s.prevOut, r.units), p.n, 1,
				kernel.Epilogue{Beta: 1})
		}
		r.cell.forward(s)
	}
}

func (r *recurrent) layerForward(p *pass, m multiplier, l int, at layerBuffers) {
	if at.train && r.usesPanels() {
		r.trainForward(p, l, at)
		return
	}
	in, wide, chunk := r.part(l).inputs, r.part(l).gateCols, r.chunk(p.n)
	for t := range r.steps {
		s := r.step(at, t, p.n)
		if t%chunk == 0 {
			rows := min(chunk, r.steps-t) * p.n
			sums := at.sums[:rows*wide]
			if at.train {
				sums = at.sums[t*p.n*wide:][:rows*wide]
			}
			m.inputProduct(p, l, sums, at.x[t*p.n*in:][:rows*in], rows)
		}
		if t > 0 {
			m.recurrentProduct(p, l, s.gates, s.prevOut, p.n)
		}
		r.cell.forward(s)
	}
}

// step returns the buffers for time step t.
func (r *recurrent) step(at layerBuffers, t, rows int) step {
	h := rows * r.units
	sums, saved, last := t, t, t-1
	if !at.train {
		sums, saved, last = t%r.chunk(rows), t%2, (t+1)%2
	}
	s := step{rows: rows, units: r.units, gates: at.sums[sums*h*r.sums:][:h*r.sums],
		saved: at.saved[saved*h*r.saved:][:h*r.saved],
		out:   at.out[t*h:][:h]}
	if t > 0 {
		s.prevOut, s.prevSaved = at.out[(t-1)*h:][:h], at.saved[last*h*r.saved:][:h*r.saved]
	}
	return s
}

func (r *recurrent) inputProduct(p *pass, l int, sums, x []float32, rows int) {
	at := r.part(l)
	bias := p.params[at.bias:at.end]
	kernel.NN(matrix(sums, at.gateCols), matrix(x, at.inputs), matrix(p.params[at.ih:at.hh],
		at.inputCols), rows,
		at.inputCols, at.inputs,
		kernel.Epilogue{Bias: bias[:at.inputCols]})
	r.setRecurrentBias(sums, bias, rows)
}

// setRecurrentBias sets some pre-activation sums to their biases: those that do not depend on the
// layer's input. A GRU has one such sum per unit.
func (r *recurrent) setRecurrentBias(sums, bias []float32, rows int) {
	wide, fed := r.sums*r.units, r.inputGates*r.units
	if fed < wide {
		for i := range rows {
			copy(sums[i*wide+fed:(i+1)*wide], bias[fed:])
		}
	}
}

func (r *recurrent) recurrentProduct(p *pass, l int, sums, last []float32, rows int) {
	at := r.part(l)
	kernel.NN(matrix(sums[at.firstRecurrentCol:], at.gateCols), matrix(last, r.units),
		matrix(p.params[at.hh:at.bias], at.recurrentCols), rows, at.recurrentCols,
		r.units, kernel.Epilogue{Beta: 1})
}

func (r *recurrent) backward(p *pass) {
	buffer := p.work
	douts := takeFront(&buffer, r.steps*p.n*max(r.inputs, r.units))
	r.readGradient(p, douts[:r.steps*p.n*r.units])
	for l := r.depth - 1; l >= 0; l-- {
		x := r.layerInput(p, l)
		at := r.savedBuffers(p, l, x)
		r.layerBackward(p, l, at, douts, buffer)
		r.inputGradient(p, l, at, douts, buffer)
		r.weightGradient(p, l, at, buffer)
	}
}

// layerInput returns the input of layer l.
func (r *recurrent) layerInput(p *pass, l int) []float32 {
	if l > 0 {
		return r.savedBuffers(p, l-1, nil).out
	}
	if r.steps == 1 || p.n == 1 {
		return p.in[0][:r.steps*p.n*r.inputs]
	}
	return p.scratch[:r.steps*p.n*r.inputs]
}

// readGradient copies the output gradient to douts, reordering it by time step.
func (r *recurrent) readGradient(p *pass, douts []float32) {
	h := r.units
	if !r.sequence {
		last := (r.steps - 1) * p.n * h
		clear(douts[:last])
		copy(douts[last:], p.dout)
		return
	}
	if x := r.stepMajor(douts, p.dout, p.n, h); &x[0] != &douts[0] {
		copy(douts, x)
	}
}

// layerBackward runs backpropagation through time for layer l. In each time step, it overwrites the
// stored gate values with the gradients of the pre-activation sums.
func (r *recurrent) layerBackward(p *pass, l int, at layerBuffers, douts, buffer []float32) {
	w, h := r.part(l), p.n*r.units
	carried, spare := takeFront(&buffer, h), takeFront(&buffer, r.units)
	clear(carried)
	var hh kernel.Panels
	if r.steps > 1 { // Transpose the recurrent weights once, because every step uses them.
		hh = kernel.PanelsOfTransposed(buffer, matrix(p.params[w.hh:w.bias], w.recurrentCols),
			w.recurrentCols, r.units)
	}
	for t := r.steps - 1; t >= 0; t-- {
		s := r.step(at, t, p.n)
		s.dout, s.savedGrad, s.scratch = douts[t*h:][:h], carried, spare
		if t > 0 {
			s.prevDout = douts[(t-1)*h:][:h]
		}
		r.cell.backward(s)
		if t > 0 {
			hh = hh.Reversed()
			hh.Product(matrix(s.prevDout, r.units), matrix(s.gates[w.firstRecurrentCol:], w.gateCols), p.n,
				1,
				kernel.Epilogue{Beta: 1})
		}
	}
}

// inputGradient computes the gradient of layer l's input. It must run before weightGradient, which
// may update the weights in place.
func (r *recurrent) inputGradient(p *pass, l int, at layerBuffers, douts, buffer []float32) {
	w, rows, beta := r.part(l), r.steps*p.n, float32(0)
	dst, direct := douts, r.steps == 1 || p.n == 1
	if l == 0 && p.din[0] == nil {
		return
	}
	if l == 0 && direct {
		dst, beta = p.din[0], p.beta(0)
	}
	to, sums, ih := matrix(dst, w.inputs), matrix(at.sums, w.gateCols), matrix(p.params[w.ih:w.hh],
		w.inputCols)
	if r.usesPanels() {
		panels := kernel.PanelsOfTransposed(buffer, ih, w.inputCols, w.inputs)
		panels.Product(to, sums, rows, 1, kernel.Epilogue{Beta: beta})
	} else {
		kernel.NT(to, sums, ih, rows, w.inputs, w.inputCols, beta, buffer)
	}
	if l > 0 || direct {
		return
	}
	for e := range p.n {
		for t := range r.steps {
			from, to := dst[(t*p.n+e)*r.inputs:][:r.inputs], p.din[0][(e*r.steps+t)*r.inputs:][:r.inputs]
			if p.accumulate[0] {
				kernel.Add(to, to, from)
			} else {
				copy(to, from)
			}
		}
	}
}

func (r *recurrent) weightGradient(p *pass, l int, at layerBuffers, buffer []float32) {
	w, rows := r.part(l), r.steps*p.n
	product := func(from, to int, x, sums kernel.Matrix, n, rows int) {
		dst, alpha, beta := p.gradTarget(from, to)
		if r.usesPanels() {
			kernel.DeepTN(matrix(dst, n), x, sums, x.Stride, n, rows, alpha, beta, buffer)
		} else {
			kernel.TN(matrix(dst, n), x, sums, x.Stride, n, rows, alpha, beta)
		}
	}
	product(w.ih, w.hh, matrix(at.x, w.inputs), matrix(at.sums, w.gateCols), w.inputCols, rows)
	if r.steps > 1 {
		later := matrix(at.sums[p.n*w.gateCols+w.firstRecurrentCol:], w.gateCols)
		product(w.hh, w.bias, matrix(at.out, r.units), later, w.recurrentCols, rows-p.n)
	} else if dst, _, beta := p.gradTarget(w.hh, w.bias); beta == 0 {
		// With a single step, the recurrent weights are unused and their gradient is zero.
		clear(dst)
	}
	p.biasGrad(w.bias, w.gateCols, at.sums, rows)
}

// onnx adds one ONNX operator per layer, each of which processes the whole sequence. If the weights
// are int8, the graph also quantises each time step's input, as choir's own int8 prediction does.
// Unlike choir, the graph cannot quantise the previous step's output, because that value stays
// inside the operator.
func (r *recurrent) onnx(g *onnx.Graph, in []onnx.Value) onnx.Value {
	var x string
	if len(in[0].Shape) == 1 {
		x = g.Binary("Unsqueeze", in[0].Name, g.Ints(0))
	} else {
		x = g.Transpose(in[0].Name, 1, 0, 2) // put the time axis before the batch axis
	}
	kind := strings.ToUpper(g.Kind)
	for l := range r.depth {
		own := g.LayerWeights[3*l:][:3]
		weights, bias := own[0], r.onnxBias(own[2])
		attributes := []onnx.Attribute{onnx.IntAttribute("hidden_size", r.units)}
		if kind == "GRU" {
			// Reorder the GRU's input weights from (candidate, update gate, reset gate) to ONNX's
			// order (update gate, reset gate, candidate). The recurrent weights are already in
			// ONNX's order.
			weights = weights.ReorderBlocks(1, 2, 0)
			attributes = append(attributes, onnx.IntAttribute("linear_before_reset", 1))
		}
		all, last := g.TempName("y"), g.TempName("y_h")
		g.Operators = append(g.Operators, onnx.Operator(kind, "",
			[]string{g.FakeQuantise(x, r.part(l).inputs), g.AddWeight(weights.Unsqueezed()),
				g.AddWeight(own[1].Unsqueezed()),
				g.AddWeight(bias)}, []string{all, last}, attributes))
		if l == r.depth-1 && !r.sequence {
			return onnx.Value{Name: g.Binary("Squeeze", last, g.Ints(0)), Shape: r.shape}
		}
		x = g.Binary("Squeeze", all, g.Ints(1))
	}
	return onnx.Value{Name: g.Transpose(x, 1, 0, 2), Shape: r.shape}
}

// onnxBias converts the bias to ONNX's layout: the input bias followed by the recurrent bias. The
// recurrent bias is zero, except for the part that belongs to a GRU's candidate state.
func (r *recurrent) onnxBias(w onnx.Weight) onnx.Weight {
	b := make([]float32, 2*max(r.inputGates, r.sums-r.firstRecurrentGate)*r.units)
	copy(b, w.Floats[:r.inputGates*r.units])
	if r.inputGates < r.sums {
		copy(b, onnx.Reordered(w.Floats[:r.inputGates*r.units], []int{1, 2, 0}))
		copy(b[len(b)-r.units:], w.Floats[r.inputGates*r.units:])
	}
	w.Floats, w.Shape = b, []int{1, len(b)}
	return w
}
