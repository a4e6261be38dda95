package nn

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"

	"choir.example/internal/leaf/setting"
	"choir.example/model/internal/flat"
	"choir.example/model/internal/losses"
)

// TrainConfig says how to train.
type TrainConfig struct {
	Epochs    int       // passes over the examples; 0 changes nothing
	Rate      float64   // learning rate, at least 0 and finite
	Seed      uint64    // for the order of examples and for dropout
	Optimiser Optimiser // turns gradients into steps; its state starts anew with each training
	Schedule  Schedule  // how the rate changes
	Clip      float64   // largest L2 norm of a batch's gradient; 0 for no clipping
	// LogitAdjustment adds the logarithm of each class's share of the examples to its logit, only in
	// the loss. The model then answers as if all classes were equally frequent. It needs the loss
	// softmax.
	LogitAdjustment bool
	// Negatives is the number of classes that each step draws beside the targets of its batch. The
	// step computes only their outputs. 0 computes all. See Network.CheckNegatives.
	Negatives int
	// Adjust may change the mean gradient of a batch before it is clipped, for example by FedProx's
	// term or SCAFFOLD's correction. It is called for ranges of the flat parameters that begin at at.
	Adjust func(at int, params, grad []float32)
	// Pause is called before each step, in the training goroutine. It may block to leave the processor
	// to others.
	Pause func()
	// Redraw is called before each epoch, counted from 0, in the training goroutine. It may write
	// other ids to x, see DrawNegatives. As these ids are not known in advance, every embedding row
	// then counts as touched.
	Redraw func(epoch int)
	// Private trains with differential privacy, unless it is nil.
	Private *Private
}

// Validate returns an error that names the first setting out of range.
func (cfg *TrainConfig) Validate() error {
	switch {
	case !(cfg.Rate >= 0) || math.IsInf(cfg.Rate, 0):
		return fmt.Errorf("learning rate %v, want a finite number of at least 0", cfg.Rate)
	case cfg.Epochs < 0:
		return fmt.Errorf("%d epochs, want at least 0", cfg.Epochs)
	case cfg.Negatives < 0 || cfg.Negatives > MaxWidth:
		return setting.Errorf("negatives", " is %d, want 0 to %d", cfg.Negatives, MaxWidth)
	case cfg.Negatives > 0 && cfg.LogitAdjustment:
		return setting.Errorf("negatives", " and logit_adjustment exclude each other")
	case !(cfg.Clip >= 0) || math.IsInf(cfg.Clip, 0):
		return fmt.Errorf("clip %v, want a finite norm of at least 0", cfg.Clip)
	}
	return cmp.Or(cfg.Optimiser.Validate(), cfg.Schedule.Validate(), cfg.Private.validate(cfg))
}

// fused reports whether steps can be taken during the backward pass.
func (cfg *TrainConfig) fused() bool {
	return cfg.Optimiser.plain() && cfg.Clip == 0 && cfg.Adjust == nil
}

// Training is the result of a training.
type Training struct {
	Steps int
	// mean loss in the last epoch, each example measured before the step that used it
	Loss float64
}

// Trainer trains a network on batches. It owns its buffers and allocates nothing during steps. It
// is not for concurrent use: run one Trainer in each goroutine, and one goroutine on each core.
type Trainer struct {
	network *Network
	sampled *sampledOutput // nil unless this training draws negatives
	batch   int
	loss    losses.Loss  // the network's, or adjusted to the examples of a training
	passes  []pass       // one for each node
	x, y    []float32    // a batch of examples and their targets
	tables  []*tables    // one for each node; nil unless it is a lookup
	touched []flat.Range // parameters that this training may change
	stepped []flat.Range // parameters with a gradient in this step
	// copy of the touched parameters before training, to restore them after an error
	before []float32
	order  []int32
	pcg    rand.PCG
	rng    *rand.Rand
	state  // for everything but plain SGD

	clipper *clipper // nil before the first private training
}

// NewTrainer returns a trainer for batches of the given size.
func NewTrainer(network *Network, batch int) (*Trainer, error) {
	if err := network.CheckBatch(batch); err != nil {
		return nil, fmt.Errorf("trainer: %w", err)
	}
	t := allocateTrainer(network, batch)
	t.before = make([]float32, network.Size())
	return t, nil
}

// allocateTrainer returns a trainer with the buffers of the forward and the backward pass.
func allocateTrainer(network *Network, batch int) *Trainer {
	t := &Trainer{
		network: network, batch: batch, loss: network.loss, passes: make([]pass, len(network.nodes)),
		x: make([]float32, batch*network.Inputs()), y: make([]float32, batch*network.Targets()),
		tables: make([]*tables, len(network.nodes)),
	}
	t.rng = rand.New(&t.pcg)
	work := make([]float32, network.work(batch))
	for i := range network.nodes {
		t.passes[i] = pass{work: work, train: true, rng: t.rng}
		if t.tables[i] = newTables(&network.nodes[i]); t.tables[i] != nil {
			t.passes[i].rows = &t.tables[i].batch
		}
		t.connect(i)
	}
	return t
}

// connect allocates a node's buffers and connects them to those of the nodes before it.
func (t *Trainer) connect(i int) {
	n, p := &t.network.nodes[i], &t.passes[i]
	if n.root != i {
		if n.root >= 0 {
			p.out, p.dout = t.passes[n.root].out, t.passes[n.root].dout
		} else {
			p.out = t.x
		}
		return
	}
	p.out, p.scratch, p.add = make([]float32, t.batch*n.width), make([]float32, n.scratch(t.batch)),
		n.add
	if n.learns {
		p.dout = make([]float32, t.batch*n.width)
	}
	for _, from := range n.from {
		in, din := t.x, []float32(nil)
		if from >= 0 {
			in, din = t.passes[from].out, t.passes[from].dout
		}
		p.in, p.din = append(p.in, in), append(p.din, din)
	}
}

// Train trains params, as many as the network's Size, in place. x holds the examples one after the
// other, and y their targets. The last, smaller batch of an epoch is used as well. On any error
// params are unchanged. An error names the first example or target that the network cannot use. It
// wraps ErrDiverged if the loss or a parameter becomes NaN or infinite. If ctx ends, Train stops
// before the next step and returns ctx's error. Private says what differs in private training.
func (t *Trainer) Train(
	ctx context.Context, params, x, y []float32, cfg TrainConfig,
) (done Training, err error) {
	if cfg.Private != nil {
		if done, err = t.trainPrivately(ctx, params, x, y, &cfg); err != nil {
			err = fmt.Errorf("train: %w", err)
		}
		return done, err
	}
	examples, err := t.check(params, x, y, &cfg)
	if err != nil {
		return Training{}, fmt.Errorf("train: %w", err)
	}
	t.touch(x, cfg.Redraw != nil)
	t.Reset(t.before, params)
	done, err = t.epochs(ctx, params, x, y, examples, &cfg)
	if err == nil || errors.Is(err, ErrDiverged) {
		err = t.explain(err, params, x, done)
	}
	if err != nil {
		t.Reset(params, t.before)
		return done, fmt.Errorf("train: %w", err)
	}
	return done, nil
}

func (t *Trainer) epochs(
	ctx context.Context, params, x, y []float32, examples int, cfg *TrainConfig,
) (done Training, err error) {
	t.begin(params, y, cfg)
	order, batch := t.inOrder(examples), t.batch
	if cfg.Optimiser.Kind == "gd" {
		batch = examples
	}
	perEpoch := (examples + batch - 1) / batch
	for epoch := range cfg.Epochs {
		if cfg.Redraw != nil {
			cfg.Redraw(epoch)
			if err := t.checkIDs(x); err != nil {
				return done, fmt.Errorf("epoch %d: %w", epoch+1, err)
			}
		}
		t.rng.Shuffle(len(order), func(i, j int) { order[i], order[j] = order[j], order[i] })
		sum := 0.0
		for at := 0; at < len(order); at += batch {
			if err := ctx.Err(); err != nil {
				return done, fmt.Errorf("stopped after %d steps: %w", done.Steps, err)
			}
			if cfg.Pause != nil {
				cfg.Pause()
			}
			rate := cfg.Rate * cfg.Schedule.at(done.Steps, cfg.Epochs*perEpoch, perEpoch)
			rows := order[at:min(at+batch, len(order))]
			loss := t.step(params, x, y, rows, rate, done.Steps+1, cfg)
			if math.IsNaN(loss) || math.IsInf(loss, 0) {
				return done, &DivergedError{fmt.Sprintf("loss is %v at step %d, in epoch %d",
					loss, done.Steps+1, epoch+1)}
			}
			done.Steps++
			sum += loss * float64(len(rows))
		}
		done.Loss = sum / float64(examples)
	}
	return done, nil
}

// begin resets the trainer and connects the layers to the parameters.
func (t *Trainer) begin(params, y []float32, cfg *TrainConfig) {
	t.pcg.Seed(cfg.Seed, 0x747261696e)
	t.loss = t.network.loss
	if l, ok := t.loss.(losses.Softmax); ok && cfg.LogitAdjustment {
		t.loss = l.Adjust(y)
	}
	if t.sampled = nil; cfg.Negatives > 0 {
		t.sampled = newSampledOutput(t.network.last().layer.(*dense), cfg.Negatives, t.batch, y)
	}
	if !cfg.fused() {
		t.state.begin(len(params), t.touched, cfg.Optimiser)
	}
	for i := range t.passes {
		n := &t.network.nodes[i]
		t.passes[i].params, t.passes[i].grad = n.of(params), nil
		if !cfg.fused() {
			t.passes[i].grad = n.of(t.grad)
		}
	}
}

// inOrder returns the order of the examples before shuffling.
func (t *Trainer) inOrder(examples int) []int32 {
	if cap(t.order) < examples {
		t.order = make([]int32, examples)
	}
	order := t.order[:examples]
	for i := range order {
		order[i] = int32(i)
	}
	return order
}

// load copies one batch into the buffers.
func (t *Trainer) load(x, y []float32, rows []int32) int {
	w, k := t.network.Inputs(), t.network.Targets()
	for i, r := range rows {
		copy(t.x[i*w:(i+1)*w], x[int(r)*w:(int(r)+1)*w])
		copy(t.y[i*k:(i+1)*k], y[int(r)*k:(int(r)+1)*k])
	}
	return len(rows)
}

// step takes one step on the rows: during the backward pass for plain SGD, or otherwise by the
// optimiser after the gradient is complete.
func (t *Trainer) step(
	params, x, y []float32, rows []int32, rate float64, number int, cfg *TrainConfig,
) (loss float64) {
	if !cfg.fused() {
		loss = t.gradient(x, y, rows)
		t.update(params, rate, number, cfg)
		return loss
	}
	for i := range t.passes {
		t.passes[i].rate = float32(rate)
	}
	return t.propagate(t.load(x, y, rows))
}

// propagate runs the n loaded examples forward, and the gradient of their mean loss backward.
func (t *Trainer) propagate(n int) (loss float64) {
	below := len(t.passes)
	if t.sampled == nil {
		loss = t.forward(n)
	} else {
		below--
		t.forwardTo(below, n)
		t.passes[below].n = n
		loss = t.sampled.propagate(&t.passes[below], t.y[:n])
	}
	for i := below - 1; i >= 0; i-- {
		if node := &t.network.nodes[i]; node.learns {
			node.backward(&t.passes[i])
		}
	}
	return loss
}
