package nn

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"

	"choir.example/internal/config/setting"
	"choir.example/internal/encoding/raw"
	"choir.example/internal/job/family"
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
	// Start may be another copy of the parameters, which does not change during the training. The
	// trainer then needs none of its own to go back to. It ignores one that differs.
	Start []float32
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
	return cfg.Optimiser.isPlainSGD() && cfg.Clip == 0 && cfg.Adjust == nil
}

// countsClasses reports whether training needs the number of examples of each class.
func (cfg *TrainConfig) countsClasses() bool { return cfg.LogitAdjustment || cfg.Negatives > 0 }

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
	loss    losses.Loss     // the network's, or adjusted to the examples of a training
	passes  []pass          // one for each node
	x, y    []float32       // a batch of examples and their targets
	tables  []*tableRowSets // one for each node; nil unless it is a lookup
	touched []flat.Range    // parameters that this training may change
	stepped []flat.Range    // parameters with a gradient in this step
	// the touched parameters before this training, to restore them after an error
	backup         []float32
	backupBuffer   []float32    // memory for before, unless the caller has a copy
	matrix         memorySource // the examples of Train
	pcg            rand.PCG
	rng            *rand.Rand
	optimiserState // for everything but plain SGD

	clipper *clipper // nil before the first private training
}

// NewTrainer returns a trainer for batches of the given size.
func NewTrainer(network *Network, batch int) (*Trainer, error) {
	if err := network.CheckBatch(batch); err != nil {
		return nil, fmt.Errorf("trainer: %w", err)
	}
	return allocateTrainer(network, batch), nil
}

// allocateTrainer returns a trainer with the buffers of the forward and the backward pass.
func allocateTrainer(network *Network, batch int) *Trainer {
	t := &Trainer{
		network: network, batch: batch, loss: network.loss, passes: make([]pass, len(network.nodes)),
		x: make([]float32, batch*network.Inputs()), y: make([]float32, batch*network.Targets()),
		tables: make([]*tableRowSets, len(network.nodes)),
	}
	t.rng = rand.New(&t.pcg)
	work := make([]float32, network.work(batch))
	for i := range network.nodes {
		t.passes[i] = pass{work: work, train: true, rng: t.rng}
		if t.tables[i] = newTableRowSets(&network.nodes[i]); t.tables[i] != nil {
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
	p.out, p.scratch, p.accumulate = make([]float32, t.batch*n.width),
		make([]float32, n.scratch(t.batch)),
		n.accumulate
	if n.needsGrad {
		p.dout = make([]float32, t.batch*n.width)
	}
	p.frozen = n.frozen
	if n.frozen && n.needsGrad {
		p.grad = make([]float32, n.size()) // for layers that compute it on the way to din
	}
	for _, from := range n.inputs {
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
	t.findTouched(x, cfg.Redraw != nil)
	var counts []int
	if l, ok := t.network.loss.(losses.Softmax); ok && cfg.countsClasses() {
		counts = l.Count(nil, y)
	}
	t.begin(params, examples, counts, &cfg)
	defer t.matrix.release()
	return t.run(ctx, params, t.matrix.of(t.network, x, y), x, &cfg)
}

// run trains after begin, and restores params if that fails. x is nil unless the examples are a
// matrix.
func (t *Trainer) run(
	ctx context.Context, params []float32, from family.Source, x []float32, cfg *TrainConfig,
) (Training, error) {
	t.saveBackup(params, cfg.Start)
	defer t.dropBackup()
	done, err := t.epochs(ctx, params, from, x, cfg)
	if err == nil || errors.Is(err, ErrDiverged) {
		err = t.diagnose(err, params, x, done)
	}
	if err != nil {
		t.Reset(params, t.backup)
		return done, fmt.Errorf("train: %w", err)
	}
	return done, nil
}

// saveBackup sets before for one training.
func (t *Trainer) saveBackup(params, start []float32) {
	differs := func(r flat.Range) bool {
		return !bytes.Equal(raw.Bytes(params[r.From:r.To]), raw.Bytes(start[r.From:r.To]))
	}
	t.backup = start
	if len(start) != len(params) || len(start) > 0 && &start[0] == &params[0] ||
		slices.ContainsFunc(t.touched, differs) {
		if t.backupBuffer == nil {
			t.backupBuffer = make([]float32, len(params))
		}
		t.backup = t.backupBuffer
		t.Reset(t.backup, params)
	}
}

// dropBackup lets go of the caller's copy.
func (t *Trainer) dropBackup() { t.backup = nil }

func (t *Trainer) epochs(
	ctx context.Context, params []float32, from family.Source, x []float32, cfg *TrainConfig,
) (done Training, err error) {
	from.Begin(nil)
	examples, batch := from.Len(), t.batch
	if cfg.Optimiser.Kind == "gd" {
		batch = examples
	}
	perEpoch := (examples + batch - 1) / batch
	for epoch := range cfg.Epochs {
		if cfg.Redraw != nil {
			cfg.Redraw(epoch)
			if err := t.checkIDs(0, x); err != nil {
				return done, fmt.Errorf("epoch %d: %w", epoch+1, err)
			}
		}
		from.Begin(t.rng)
		sum := 0.0
		for at := 0; at < examples; at += batch {
			if err := ctx.Err(); err != nil {
				return done, fmt.Errorf("stopped after %d steps: %w", done.Steps, err)
			}
			if cfg.Pause != nil {
				cfg.Pause()
			}
			rate := cfg.Rate * cfg.Schedule.at(done.Steps, cfg.Epochs*perEpoch, perEpoch)
			rows := min(batch, examples-at)
			loss, err := t.step(params, from, rows, rate, done.Steps+1, cfg)
			if err != nil {
				return done, err
			}
			if math.IsNaN(loss) || math.IsInf(loss, 0) {
				return done, &DivergedError{fmt.Sprintf("loss is %v at step %d, in epoch %d",
					loss, done.Steps+1, epoch+1)}
			}
			done.Steps++
			sum += loss * float64(rows)
		}
		done.Loss = sum / float64(examples)
	}
	return done, nil
}

// begin resets the trainer and connects the layers to the parameters. counts has the number of
// examples of each class, if cfg needs it.
func (t *Trainer) begin(params []float32, examples int, counts []int, cfg *TrainConfig) {
	t.pcg.Seed(cfg.Seed, 0x747261696e)
	t.loss = t.network.loss
	if l, ok := t.loss.(losses.Softmax); ok && cfg.LogitAdjustment {
		t.loss = l.Adjust(counts)
	}
	t.sampled = nil
	if cfg.Negatives > 0 {
		t.sampled = newSampledOutput(t.network.last().layer.(*dense), cfg.Negatives, t.batch,
			examples, counts)
	}
	if !cfg.fused() {
		t.optimiserState.begin(len(params), t.touched, cfg.Optimiser)
	}
	for i := range t.passes {
		n := &t.network.nodes[i]
		t.passes[i].params = n.paramsOf(params)
		if n.frozen {
			continue
		}
		t.passes[i].grad = nil
		if !cfg.fused() {
			t.passes[i].grad = n.paramsOf(t.grad)
		}
	}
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

// read reads the next n examples of a source into the buffers.
func (t *Trainer) read(from family.Source, n int) error {
	return from.Read(t.x[:n*t.network.Inputs()], t.y[:n*t.network.Targets()])
}

// step takes one step on the next rows: during the backward pass for plain SGD, or otherwise by the
// optimiser after the gradient is complete.
func (t *Trainer) step(
	params []float32, from family.Source, rows int, rate float64, number int, cfg *TrainConfig,
) (loss float64, err error) {
	if !cfg.fused() {
		if loss, err = t.gradient(from, rows); err == nil {
			t.update(params, rate, number, cfg)
		}
		return loss, err
	}
	if err := t.read(from, rows); err != nil {
		return 0, err
	}
	for i := range t.passes {
		t.passes[i].rate = float32(rate)
	}
	return t.forwardBackward(rows), nil
}

// forwardBackward runs the n loaded examples forward, and the gradient of their mean loss backward.
func (t *Trainer) forwardBackward(n int) (loss float64) {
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
		if node := &t.network.nodes[i]; node.needsGrad {
			node.backward(&t.passes[i])
		}
	}
	return loss
}
