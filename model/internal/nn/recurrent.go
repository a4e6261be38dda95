package nn

import (
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strings"

	"choir.example/internal/config/setting"
	"choir.example/model/internal/flat"
	"choir.example/model/internal/onnx"
	"choir.example/model/kernel"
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

// cell defines what one kind of recurrent layer computes in a time step. Each hidden unit has
// several pre-activation sums: one per gate, and those for its candidate state. The inputGates
// field counts the leading sums that depend on the input. The sums from index firstRecurrentGate
// onwards depend on the previous step's output.
type cell struct {
	sums               int
	inputGates         int // number of sums that depend on the input
	firstRecurrentGate int // index of the first sum that depends on the previous step
	// saved is the number of values per unit, besides the output, that a step saves for the next
	// step and for the backward pass.
	saved int
	// forgetGate is the index of the forget gate, or -1 if there is none. Its bias is initialised
	// to 1 (Jozefowicz et al. 2015, §2.2).
	forgetGate int
	forward    func(s step)
	backward   func(s step)
}

// step holds the buffers for one time step of one cell over a batch. gates has one row per example,
// with all of that example's pre-activation sums. The other slices are rows × units unless noted.
type step struct {
	rows, units int
	// gates initially holds the pre-activation sums. forward replaces them with the gate values,
	// and backward replaces those with the gradients of the sums.
	gates     []float32
	out       []float32
	saved     []float32 // cell.saved × rows × units
	prevOut   []float32 // output of the previous step; nil in the first step
	prevSaved []float32 // saved values of the previous step; nil in the first step
	dout      []float32 // gradient of out; backward may overwrite it
	scratch   []float32 // one row of temporary memory for backward
	// prevDout is the gradient of prevOut, or nil in the first step. backward adds the gradient
	// that flows directly to prevOut, bypassing the gates.
	prevDout []float32
	// savedGrad is the gradient of this step's saved values, as computed by the following step.
	// backward replaces it with the gradient of the previous step's saved values.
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
	inputs            int // number of input values per time step
	ih, hh, bias, end int // offsets of the input weights, recurrent weights, bias and end
	// gateCols is the number of columns for all pre-activation sums. The first inputCols columns
	// depend on the input. The recurrentCols columns that start at firstRecurrentCol depend on the
	// previous step.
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

// tensors returns the tensors under PyTorch's names, except that one bias replaces the sum of
// PyTorch's two. Each gate takes r.units columns; each cell documents the order of its gates.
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

// layerBuffers holds one layer's buffers for a sequence. Training keeps every time step for the
// backward pass. Prediction keeps only the sums of one chunk and the saved values of two steps.
type layerBuffers struct {
	x     []float32 // steps × rows × inputs
	sums  []float32 // steps × rows × gateCols
	saved []float32 // steps × rows × units × saved
	out   []float32 // steps × rows × units
	train bool
}

// chunk returns the number of time steps whose inputs are multiplied by the input weights in one
// matrix product. Normally these are as many steps as fit in the CPU's fastest caches. With a small
// batch there may be more, so that the product has enough rows to be efficient.
func (r *recurrent) chunk(rows int) int {
	const near, lowerLimit = 1 << 15, 32
	return min(r.steps, max(near/(rows*r.sums*r.units), (lowerLimit+rows-1)/rows))
}

// scratch returns the space needed to save the input in step-major order and each layer's sums,
// saved values and outputs.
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
	// inputProduct initialises the pre-activation sums of each row to their bias. It adds the
	// input's contribution to the sums that depend on the input.
	inputProduct(p *pass, l int, sums, x []float32, rows int)
	// recurrentProduct adds the contribution of the previous step's output to sums.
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

// stepMajor returns a batch of sequences ordered by time step. It returns x itself if x is already
// in that order, and otherwise a reordered copy in buffer.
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

// trainForward is the version of layerForward used for training on long sequences.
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

// setRecurrentBias sets the sums that do not depend on the input to their bias.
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

// layerBackward backpropagates through time, replacing each step's gate values with the gradients
// of their sums.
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

// onnx adds one ONNX operator per layer, each of which processes the whole sequence. With int8
// weights, each step's input is quantised as in recurrentInt8. The previous step's output is not
// quantised, because it stays inside the operator.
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
			// The input weights are ordered n, z, r here, but z, r, n in ONNX. The recurrent
			// weights are ordered z, r, q in both.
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
// recurrent bias is zero except for q, the recurrent part of a GRU's candidate.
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
