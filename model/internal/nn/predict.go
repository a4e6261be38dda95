package nn

import (
	"sync"
	"sync/atomic"

	"choir.example/internal/kernel"
	"choir.example/model/internal/packed"
)

// Predictor computes a network's outputs. It is safe for concurrent use. After the first
// prediction, sequential calls do not allocate. Concurrent calls use additional workspaces, which
// the garbage collector may free when they are idle.
type Predictor struct {
	network *Network
	params  [][]float32 // each layer's parameters; nil for layers that compute in int8
	// steps holds the implementation that runs each layer, which is the int8 version if the layer
	// is quantised.
	steps []forwarder
	// cached holds the buffers that sequential predictions reuse. It is nil while a prediction is
	// using them.
	cached atomic.Pointer[workspace]
	pool   sync.Pool // additional *workspace values for concurrent calls
}

// These constants limit the number of examples that a Predictor handles at once. A batch should fit
// in one core's cache, and batches larger than predictBatch do not make matrix products any faster.
const (
	predictBatch  = 64
	predictValues = 1 << 18 // maximum number of values per batch in the widest layer
)

func NewPredictor(network *Network, params []float32) *Predictor {
	own := make([][]float32, len(network.nodes))
	for i := range own {
		own[i] = network.nodes[i].paramsOf(params[:network.Size()])
	}
	return newPredictor(network, own, make([]int8Layer, len(own)))
}

// forwarder is the part of a layer that predictions need.
type forwarder interface {
	forward(p *pass)
	work(batch int) int
}

func newPredictor(network *Network, params [][]float32, replaced []int8Layer) *Predictor {
	p := &Predictor{network: network, params: params, steps: make([]forwarder, len(network.nodes))}
	for i := range network.nodes {
		p.steps[i] = network.nodes[i].layer
		if replaced[i] != nil {
			p.steps[i] = replaced[i]
		}
	}
	p.pool.New = func() any { return p.workspace() }
	return p
}

// Pack speeds up predictions by making cache-friendly copies of large weight matrices. The copies
// do not reflect later changes to the parameters. Call Pack before the first prediction.
func (p *Predictor) Pack() {
	for i, step := range p.steps {
		params := p.params[i]
		switch l := step.(type) {
		case *dense:
			if l.weights() > predictValues {
				p.steps[i] = &packedDense{l, packed.NewMatrix(params, l.inputs, l.outputs)}
			}
		case *conv:
			if shape, gains := l.winograd(); gains {
				p.steps[i] = winogradConv{l, packed.NewWinograd(shape, params)}
			} else if l.groups == 1 && l.perRow == 1 {
				p.steps[i] = &packedConv{l, packed.NewMatrix(params, l.patchSize(), l.filters)}
			}
		}
	}
}

// winograd returns the convolution's shape and reports whether Winograd's algorithm would be faster
// for it.
func (c *conv) winograd() (shape packed.Conv, gains bool) {
	shape = packed.Conv{Height: c.height, Width: c.width, Channels: c.channels, Filters: c.filters,
		Kernel: c.kernel, Padding: c.padding}
	return shape, c.groups == 1 && c.stride == 1 && shape.WinogradIsFaster()
}

type packedDense struct {
	*dense
	matrix packed.Matrix
}

func (d *packedDense) forward(p *pass) {
	e := kernel.Epilogue{Bias: p.params[d.weights():], Activation: d.act}
	d.matrix.MultiplyRows(p.out, p.in[0], p.n*d.positions, e)
}

type packedConv struct {
	*conv
	matrix packed.Matrix
}

func (c *packedConv) work(int) int { return c.input(0).size() }

func (c *packedConv) forward(p *pass) {
	v, e := c.input(0), kernel.Epilogue{Bias: p.params[c.weights():], Activation: c.act}
	if v.isPointwise() && c.stride == 1 {
		c.matrix.MultiplyRows(p.out, p.in[0], p.n*c.rows*c.columns, e)
		return
	}
	for i := range p.n {
		t := v.toColumnMajor(p.work, c.image(p.in[0], i))
		c.matrix.MultiplyWindows(p.out[i*c.rows*c.columns*c.filters:], v.rows(t), c.columns, c.rows,
			c.stride*t.row, e)
	}
}

type winogradConv struct {
	*conv
	tiles *packed.Winograd
}

func (c winogradConv) work(int) int { return c.tiles.WorkLen() }

func (c winogradConv) forward(p *pass) {
	e := kernel.Epilogue{Bias: p.params[c.weights():], Activation: c.act}
	for i := range p.n {
		c.tiles.Convolve(p.out[i*c.rows*c.columns*c.filters:], c.image(p.in[0], i), p.work, e)
	}
}

// workspace holds the buffers for one call to Predict.
type workspace struct {
	batch  int
	passes []pass
	// input holds a pointer to the input slice of each layer that reads the network's input.
	// Predict uses the pointers to pass the caller's data to those layers.
	input []*[]float32
}

func (n *Network) predictBatch() int {
	return max(1, min(predictBatch, predictValues/n.widestOutput()))
}

// workspace allocates buffers for a batch.
func (p *Predictor) workspace() *workspace {
	n := p.network
	batch := n.predictBatch()
	w := &workspace{batch: batch, passes: make([]pass, len(n.nodes))}
	work, bytes, words := p.buffers(batch)
	outs := n.outputBuffers(batch)
	for i := range n.nodes {
		at, q := &n.nodes[i], &w.passes[i]
		q.work, q.int8Work, q.int32Work, q.params = work, bytes, words, p.params[i]
		if at.root == i {
			q.out = outs[i]
		} else if at.root >= 0 {
			q.out = w.passes[at.root].out
		}
		q.in = make([][]float32, len(at.inputs))
		for k, from := range at.inputs {
			if n.root(from) < 0 {
				w.input = append(w.input, &q.in[k])
			} else {
				q.in[k] = w.passes[from].out
			}
		}
	}
	return w
}

// outputBuffers allocates an output buffer for each layer that does not share its input's memory.
// Buffers are reused once their contents are no longer needed. The most recently freed buffer is
// reused first, because it is the most likely to be in the CPU cache.
func (n *Network) outputBuffers(batch int) [][]float32 {
	lastReader, slots := make([]int, len(n.nodes)), make([]int, len(n.nodes))
	for i := range n.nodes {
		for _, from := range n.nodes[i].inputs {
			if root := n.root(from); root >= 0 {
				lastReader[root] = i
			}
		}
	}
	var sizes, free []int
	for i := range n.nodes {
		if n.root(i) == i {
			if len(free) == 0 {
				free, sizes = append(free, len(sizes)), append(sizes, 0)
			}
			slots[i], free = free[len(free)-1], free[:len(free)-1]
			sizes[slots[i]] = max(sizes[slots[i]], batch*n.nodes[i].width)
		}
		for _, from := range n.nodes[i].inputs {
			if root := n.root(from); root >= 0 && lastReader[root] == i {
				free, lastReader[root] = append(free, slots[root]), -1
			}
		}
	}
	memory, outs := make([][]float32, len(sizes)), make([][]float32, len(n.nodes))
	for slot, size := range sizes {
		memory[slot] = make([]float32, size)
	}
	for i := range n.nodes {
		size := batch * n.nodes[i].width
		if n.root(i) == i {
			outs[i] = memory[slots[i]][:size:size]
		}
	}
	return outs
}

// buffers allocates the temporary memory that all layers share.
func (p *Predictor) buffers(batch int) (work []float32, bytes []int8, words []int32) {
	var floats, int8s, int32s int
	for _, step := range p.steps {
		floats = max(floats, step.work(batch))
		if q, ok := step.(int8Layer); ok {
			b, w := q.intWork(batch)
			int8s, int32s = max(int8s, b), max(int32s, w)
		}
	}
	return make([]float32, floats), make([]int8, int8s), make([]int32, int32s)
}

// Predict writes the outputs (logits, scores or regression values) for the examples in x to out.
// The length of out determines the number of examples. Predict does not modify x and retains
// neither slice.
func (p *Predictor) Predict(x, out []float32) {
	w := p.getWorkspace()
	n := p.network
	inputs, outputs := n.Inputs(), n.Outputs()
	last := &w.passes[len(w.passes)-1]
	for left := len(out) / outputs; left > 0; {
		rows := min(left, w.batch)
		for _, in := range w.input {
			*in = x[:rows*inputs]
		}
		for i := range n.nodes {
			w.passes[i].n = rows
			p.steps[i].forward(&w.passes[i])
		}
		copy(out, last.out[:rows*outputs])
		x, out, left = x[rows*inputs:], out[rows*outputs:], left-rows
	}
	for _, in := range w.input {
		*in = nil // do not retain the caller's slice
	}
	p.putWorkspace(w)
}

// getWorkspace returns a workspace for the caller's exclusive use.
func (p *Predictor) getWorkspace() *workspace {
	if w := p.cached.Swap(nil); w != nil {
		return w
	}
	return p.pool.Get().(*workspace)
}

func (p *Predictor) putWorkspace(w *workspace) {
	if !p.cached.CompareAndSwap(nil, w) {
		p.pool.Put(w)
	}
}
