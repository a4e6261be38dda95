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

// TrainConfig holds the settings for one training run.
type TrainConfig struct {
	Epochs    int       // number of passes over the examples; 0 leaves the model unchanged
	Rate      float64   // learning rate; must be finite and at least 0
	Seed      uint64    // random seed for shuffling and dropout
	Optimiser Optimiser // update rule; its state is reset for each training run
	Schedule  Schedule  // learning rate schedule
	Clip      float64   // maximum L2 norm of a batch's gradient; 0 disables clipping
	// Steps, if not 0, replaces Epochs: gradient descent takes exactly this many steps, and
	// reshuffles the examples for each pass. Schedule then treats each step as an epoch. Private
	// training uses Private.Steps instead.
	Steps int
	// LogitAdjustment adds the log of each class's frequency to its logit when computing the loss,
	// but not when predicting. The model then predicts as if all classes were equally frequent. It
	// requires the softmax loss.
	LogitAdjustment bool
	// Negatives is the number of classes that sampled softmax draws at random in each training
	// step. The step computes outputs only for those classes and for the batch's target classes. If
	// Negatives is 0, all outputs are computed. See Network.CheckNegatives.
	Negatives int
	// Adjust, if not nil, may modify a batch's mean gradient before clipping, for example to add
	// FedProx's proximal term or SCAFFOLD's correction. It is called once per range of parameters.
	// Its first argument is the range's offset in the flat parameters.
	Adjust func(at int, params, grad []float32)
	// Pause, if not nil, is called on the training goroutine before each step. It may block to
	// yield the CPU to other work.
	Pause func()
	// Redraw, if not nil, is called on the training goroutine before each epoch, with epochs
	// counted from 0. It may write new ids to the examples, for example to sample new negative
	// items (see DrawNegatives). Because these ids are not known in advance, the trainer then
	// assumes that any embedding row may change.
	Redraw func(epoch int)
	// Private, if not nil, enables differentially private training.
	Private *Private
	// Start is an optional copy of the initial parameters. The caller must not change this copy
	// during training. The trainer uses it to restore the parameters after an error, instead of
	// making its own backup. Start is ignored if it differs from the parameters.
	Start []float32
}

// Validate returns an error that names the first invalid setting.
func (cfg *TrainConfig) Validate() error {
	switch {
	case !(cfg.Rate >= 0) || math.IsInf(cfg.Rate, 0):
		return fmt.Errorf("the learning rate is %v; expected a finite number of at least 0", cfg.Rate)
	case cfg.Epochs < 0:
		return fmt.Errorf("the number of epochs is %d; expected at least 0", cfg.Epochs)
	case cfg.Steps < 0:
		return setting.Errorf("steps", " is %d; expected at least 1", cfg.Steps)
	case cfg.Negatives < 0 || cfg.Negatives > MaxWidth:
		return setting.Errorf("negatives", " is %d; expected 0 to %d", cfg.Negatives, MaxWidth)
	case cfg.Negatives > 0 && cfg.LogitAdjustment:
		return setting.Errorf("negatives", " cannot be combined with logit_adjustment")
	case !(cfg.Clip >= 0) || math.IsInf(cfg.Clip, 0):
		return fmt.Errorf("clip is %v; expected a finite norm of at least 0", cfg.Clip)
	}
	return cmp.Or(cfg.Optimiser.Validate(), cfg.Schedule.Validate(), cfg.Private.validate(cfg))
}

// fused reports whether the parameters can be updated during the backward pass, without storing the
// gradient.
func (cfg *TrainConfig) fused() bool {
	return cfg.Optimiser.isPlainSGD() && cfg.Clip == 0 && cfg.Adjust == nil
}

// countsClasses reports whether training needs the number of examples of each class.
func (cfg *TrainConfig) countsClasses() bool { return cfg.LogitAdjustment || cfg.Negatives > 0 }

// Training is the result of a training run.
type Training struct {
	Steps int
	// Loss is the mean loss in the last epoch, or in all steps if TrainConfig.Steps is set. Each
	// example's loss is measured before the step that trains on it.
	Loss float64
}

// Trainer trains a network on mini-batches. It owns its buffers and does not allocate during steps.
// It is not safe for concurrent use; to train in parallel, use one Trainer per goroutine and one
// goroutine per core.
type Trainer struct {
	network *Network
	sampled *sampledOutput // state of sampled softmax; nil unless TrainConfig.Negatives is set
	batch   int
	loss    losses.Loss     // the network's loss, or its logit-adjusted version
	passes  []pass          // buffers for the forward and backward passes of each layer
	x, y    []float32       // a batch of examples and their targets
	tables  []*tableRowSets // the embedding rows in use, by layer; nil for layers without embeddings
	touched []flat.Range    // parameters that the current training run may change
	stepped []flat.Range    // parameters with a gradient in this step
	// backup holds the initial values of the parameters that training may change, so that they can
	// be restored after an error.
	backup         []float32
	backupBuffer   []float32    // memory for t.backup, unless TrainConfig.Start is used
	matrix         memorySource // the examples passed to Train
	pcg            rand.PCG
	rng            *rand.Rand
	optimiserState // gradient and optimiser buffers, which plain SGD does not need

	clipper *clipper // clips gradients in private training; allocated on first use
}

// NewTrainer returns a trainer for batches of the given size.
func NewTrainer(network *Network, batch int) (*Trainer, error) {
	if err := network.CheckBatch(batch); err != nil {
		return nil, fmt.Errorf("trainer: %w", err)
	}
	return allocateTrainer(network, batch), nil
}

// allocateTrainer returns a trainer with buffers for the forward and backward passes.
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

// connect allocates the buffers of layer i. It also points the layer's inputs at the output buffers
// of the layers that feed it.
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
		// A frozen layer's parameter gradient is never used. Some kinds of layer compute it anyway,
		// so they need a buffer for it.
		p.grad = make([]float32, n.size())
	}
	for _, from := range n.inputs {
		in, din := t.x, []float32(nil)
		if from >= 0 {
			in, din = t.passes[from].out, t.passes[from].dout
		}
		p.in, p.din = append(p.in, in), append(p.din, din)
	}
}

// Train trains params in place. params must hold the network's Size values. x holds the examples
// consecutively, and y holds their targets. The last batch of an epoch is used even if it is
// smaller than the others.
//
// On any error, params is left unchanged. If an example or target is invalid, the error identifies
// the first such example. If the loss or a parameter becomes NaN or infinite, the error wraps
// ErrDiverged. If ctx is cancelled, Train stops before the next step and returns ctx's error. See
// Private for how differentially private training differs.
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

// run trains for all epochs, and restores params if training fails. Trainer.begin must have been
// called first. x holds the examples if they are all in memory, and is nil otherwise.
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

// saveBackup sets t.backup, from which the parameters are restored if training fails. If `start` is
// a separate, identical copy of params, it serves as the backup. Otherwise saveBackup copies the
// parameters that training may change.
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

// dropBackup releases the reference to the backup, which may belong to the caller.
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
	steps := min(cfg.Epochs, math.MaxInt/perEpoch) * perEpoch
	if cfg.Steps > 0 {
		steps, perEpoch = cfg.Steps, 1
	}
	sum, seen := 0.0, 0
	for epoch := 0; done.Steps < steps; epoch++ {
		if cfg.Redraw != nil {
			cfg.Redraw(epoch)
			if err := t.checkIDs(0, x); err != nil {
				return done, fmt.Errorf("epoch %d: %w", epoch+1, err)
			}
		}
		from.Begin(t.rng)
		if cfg.Steps == 0 {
			sum, seen = 0, 0
		}
		for at := 0; at < examples && done.Steps < steps; at += batch {
			if err := ctx.Err(); err != nil {
				return done, fmt.Errorf("stopped after %d steps: %w", done.Steps, err)
			}
			if cfg.Pause != nil {
				cfg.Pause()
			}
			rate := cfg.Rate * cfg.Schedule.at(done.Steps, steps, perEpoch)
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
			seen += rows
		}
		done.Loss = sum / float64(seen)
	}
	return done, nil
}

// begin resets the trainer and binds the layers to params. counts holds the number of examples of
// each class, if cfg needs it.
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

// load copies the examples with the given indices into the batch buffers and returns their number.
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

// step trains on the given number of examples from the source, and returns their mean loss. With
// plain SGD, the parameters are updated during the backward pass. In all other cases, they are
// updated after the whole gradient has been computed.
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

// forwardBackward runs the forward and backward passes on the n loaded examples and returns their
// mean loss.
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
