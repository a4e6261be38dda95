package fedavg

import (
	"errors"
	"fmt"
	"slices"

	"choir.example/internal/encoding/canon"
	"choir.example/internal/job/mechanism"
	"choir.example/internal/platform/memory"
	"choir.example/internal/platform/parallel"
	"choir.example/internal/tiles"
	"choir.example/model"
)

// Most rounds of gradient training round and sum their updates tile by tile; see package tiles.
// The others put the whole update on one grid.

// Tiles reports whether a training round can use tiles. Clipping needs one grid, on which it bounds
// whole updates. Noise that is added to the sum, or shared between nodes, is calibrated to that grid.
func (a *Algorithm) Tiles(round uint64) bool {
	_, asynchronous := a.Strategy.(Asynchronous)
	return !a.OneGrid && !a.devices && !asynchronous && !a.Counts(round) && a.Clip == 0 &&
		!mechanism.Central(a.Privacy) && !mechanism.SharesNoise(a.Privacy)
}

// IsOwnModel reports whether the model is a trainer's, or an imported network.
func (a *Algorithm) IsOwnModel() bool { return a.ownModel }

// IsExact reports whether every tensor travels unrounded in rounds with tiles, because the model is
// a user's own and small.
func (a *Algorithm) IsExact() bool { return a.ownModel && a.Tiles(2) && a.Size() < tiles.SmallModel }

// NewPlan returns the tiles of the algorithm's updates for a run that starts from the given
// parameters. external describes the model if it is a trainer's, and is otherwise nil.
func (a *Algorithm) NewPlan(external *model.External, params []float32) *tiles.Plan {
	return tiles.NewPlan(a.tensors(external, params), 1+a.Strategy.Needs().Vectors, a.ownModel)
}

// PlanAfter returns the plan for the round after one with the plan p, which has produced the given
// parameters. sizes is nil unless that round was masked. The result is p itself if nothing changes.
func (a *Algorithm) PlanAfter(
	p *tiles.Plan, sizes tiles.Sizes, external *model.External, params []float32,
) *tiles.Plan {
	if p.NeedsRevision() {
		p = p.Revised(a.tensors(external, params))
	}
	if sizes != nil {
		p = a.NextPlan(p, sizes)
	}
	return p
}

func (a *Algorithm) tensors(external *model.External, params []float32) (tensors []tiles.Tensor) {
	if external != nil {
		types := map[string]tiles.NumberType{"F16": tiles.Float16, "BF16": tiles.BFloat16}
		for t, dtype := range external.TrainedTensors() {
			tensors = append(tensors,
				tiles.Tensor{Shape: t.Shape, Type: types[dtype], Values: params[t.Offset:][:t.Len()]})
		}
	} else {
		for _, t := range a.trainedNetwork().Tensors() {
			if !t.Frozen {
				tensors = append(tensors, tiles.Tensor{Shape: t.Shape, Values: params[t.Offset:][:t.Len()]})
			}
		}
	}
	return tensors
}

// CheckPlan returns an error if a training round cannot use an untrusted plan.
func (a *Algorithm) CheckPlan(p *tiles.Plan, round uint64) error {
	switch {
	case !a.Tiles(round):
		return errors.New("the round has tiles, but the job's settings need one grid")
	case p.Len() != a.Size() || p.Vectors() != 1+a.Strategy.Needs().Vectors:
		return errors.New("the round's tiles do not match the model")
	case p.Rotates() && (!a.Adaptive || a.needsWideLanes()):
		return errors.New("the round's tiles are compressed, which the job's settings do not allow")
	}
	return nil
}

// CheckTensors returns an error if the round's plan misstates the tensors of the model that a node
// has received. A wrong number type would weaken the noise in masked updates.
func (a *Algorithm) CheckTensors(m *model.Model) error {
	if a.plan != nil && m.External != nil && !a.plan.Describes(a.tensors(m.External, m.Params)) {
		return errors.New("the round's tiles do not match the model's tensors")
	}
	return nil
}

// CompressesMasked reports whether masked updates on one grid may be compressed.
func (a *Algorithm) CompressesMasked() bool { return a.Adaptive && !a.isDeterministic() }

// needsWideLanes reports whether an overflow would cost more than a round. In a private job, it
// wastes privacy budget.
func (a *Algorithm) needsWideLanes() bool { return a.isDeterministic() || a.Privacy.Protects() }

// isDeterministic reports whether an update may be fully determined by the model and the node's
// rows. The sum of such updates should not overflow, because the next round would sum them again.
// The difference between the two sums could reveal one of them.
func (a *Algorithm) isDeterministic() bool {
	_, once := a.Strategy.(FedSGD)
	return once || a.Local.Optimiser.Kind == "gd"
}

// Widened returns the plan p without steps, for a round after the given number of overflows. An
// overflow ends a job with deterministic updates, so a model of unknown scale starts wider.
func (a *Algorithm) Widened(p *tiles.Plan, wraps int) *tiles.Plan {
	if a.isDeterministic() && a.ownModel {
		wraps++
	}
	return p.Widened(wraps)
}

// NextPlan returns the plan for the round after a masked round with the plan p, whose sums had the
// given sizes.
func (a *Algorithm) NextPlan(p *tiles.Plan, sizes tiles.Sizes) *tiles.Plan {
	if a.needsWideLanes() {
		return a.Widened(p, 0)
	}
	return p.Next(sizes, a.Adaptive)
}

// InTypicalTiles returns the algorithm for estimating the size of masked updates after the first
// round. It needs no model file, and so assumes that the model consists of a few like matrices.
func (a *Algorithm) InTypicalTiles() *Algorithm {
	if !a.Tiles(2) {
		return a
	}
	matrices := slices.Repeat([]tiles.Tensor{{Shape: []int{2, (a.Size() + 7) / 8}}}, 4)
	return a.InLaterRound(tiles.NewPlan(matrices, 1+a.Strategy.Needs().Vectors, a.ownModel))
}

// InLaterRound is like InTypicalTiles for a known first plan.
func (a *Algorithm) InLaterRound(p *tiles.Plan) *Algorithm {
	return a.InTiles(a.NextPlan(p, slices.Repeat(tiles.Sizes{1}, p.Count())))
}

// InTiles returns a copy of the algorithm for a round with the given plan, which must have passed
// CheckPlan. If the plan is nil, it returns a itself.
func (a *Algorithm) InTiles(p *tiles.Plan) *Algorithm {
	if p == nil {
		return a
	}
	tiled := *a
	tiled.plan = p
	return &tiled
}

// Plan returns the tiles that InTiles has set, or nil.
func (a *Algorithm) Plan() *tiles.Plan { return a.plan }

// firstToRMS is the step of a job's first updates, as a multiple of a tile's root mean square. Many
// models make most of their progress in that round.
const firstToRMS = 1.0 / 256

// encodeTiles is Client.encode for a round with tiles. It leaves the global model unchanged.
func (c *Client) encodeTiles(w *Work) ([][]byte, error) {
	if w.Direct {
		return [][]byte{}, nil
	}
	if e, ok := c.engine.(*externalEngine); ok && e.stream != nil {
		return e.stream.Close()
	}
	a := c.round
	l := &c.local
	vectors := []tiles.Vector{{Values: l.Params, Base: l.Global, Scale: func(from int) float64 {
		if a.isRunningStat(from) {
			return 1
		}
		return l.Scale
	}}}
	for _, v := range l.Vectors {
		vectors = append(vectors, tiles.Vector{Values: v})
	}
	if mechanism.MasksOf(a.Privacy).On {
		// The update waits for its masks while the client goes on, so it needs buffers of its own.
		// The external engine allocates new parameters for each update.
		_, fresh := c.engine.(*externalEngine)
		for i := range vectors {
			if i > 0 || !fresh {
				vectors[i].Values = slices.Clone(vectors[i].Values)
			}
		}
		return a.plan.Hold(vectors, w.Seed)
	}
	var all [][]byte
	for i, v := range vectors {
		chunks, err := a.plan.Round(i, v, c.rounding(i, w))
		if err != nil {
			return nil, fmt.Errorf("vector %d: %w", i, err)
		}
		all = append(all, chunks...)
	}
	return all, nil
}

// rounding returns how vector i of an unmasked update is rounded.
func (c *Client) rounding(i int, w *Work) tiles.Rounding {
	a := c.round
	r := tiles.Rounding{Seed: w.Seed, Sparse: a.Sparse}
	if a.Adaptive && a.plan.IsCompressible() {
		r.Residual = c.mirrorResidual(i)
		r.Step = max(a.stepRatio(i), 0x1p-12)
	}
	if w.Round <= 1 {
		r.Step = min(r.Step, firstToRMS)
	}
	return r
}

// padsTiles reports whether the size of an update's tiles depends on their values, and so needs
// padding.
func (a *Algorithm) padsTiles() bool {
	return a.Adaptive || a.Sparse || a.plan.Rounded() < a.plan.Len()
}

// mirrorResidual returns the function that corrects the node's strategy state for the rounding of
// vector i, or nil if the state does not mirror that vector; see stateMirror.
func (c *Client) mirrorResidual(i int) func(int, []float32) {
	m, ok := c.a.Strategy.(stateMirror)
	if !ok {
		return nil
	}
	vector, factor := m.mirroredVector()
	if vector != i {
		return nil
	}
	return func(from int, residual []float32) {
		state := c.local.Memory[0][from:]
		for k, x := range residual {
			state[k] += float32(factor * float64(x))
		}
	}
}

// isRunningStat reports whether a parameter is a running statistic; see Settings.Running.
func (a *Algorithm) isRunningStat(at int) bool {
	return slices.ContainsFunc(a.runningStats,
		func(r model.Range) bool { return r.From <= at && at < r.To })
}

// stepScratch holds the buffers for the server's step on one tile.
type stepScratch struct {
	global [tiles.Size]float32
	means  [][]float64
}

var stepScratches parallel.Pool[stepScratch]

// serverStepByTile is Algorithm.serverStep for a round with tiles. It sets whole.Next, which takes
// the place of whole.Global if `spend` is true.
//
// Running statistics become the nodes' mean, or their median under a robust rule, whatever the
// strategy.
func (a *Algorithm) serverStepByTile(
	whole *Round, c *Counted, each []Named, ruleMemory [][]float32,
) error {
	all := a.plan.Tiles()
	s := c.Sum
	if !a.stepsInBlocks() {
		return a.serverStepOnWhole(whole, c, each, ruleMemory)
	}
	whole.Next = whole.Global
	if !c.Spend {
		whole.Next = append(memory.Make[float32](len(whole.Global))[:0], whole.Global...)
	}
	return parallel.For(len(all), &stepScratches, func(i int, buffers *stepScratch) error {
		t := all[i]
		r := *whole
		r.Next = whole.Next[t.From:t.To]
		r.Global = append(buffers.global[:0], r.Next...)
		r.State = nil
		for _, v := range whole.State {
			r.State = append(r.State, v[t.From:t.To])
		}
		for vector := range a.plan.Vectors() {
			if vector == len(buffers.means) {
				buffers.means = append(buffers.means, make([]float64, tiles.Size))
			}
			r.means = append(r.means, buffers.means[vector][:t.Len()])
			s.Tiles.Mean(vector*len(all)+i, s.Weight, r.means[vector])
		}
		if a.isRunningStat(t.From) {
			r.Move(1, r.Delta())
			return nil
		}
		return serverError(a.Strategy.Server(&r))
	})
}

// serverStepOnWhole assembles the whole means for a rule or strategy that needs them at once.
func (a *Algorithm) serverStepOnWhole(
	r *Round, c *Counted, each []Named, ruleMemory [][]float32,
) error {
	all := a.plan.Tiles()
	r.Next = slices.Clone(r.Global)
	for vector := range a.plan.Vectors() {
		mean := make([]float64, len(r.Global))
		r.means = append(r.means, mean)
		if a.Rule != nil {
			if err := a.combineTiles(vector, c, each, ruleMemory, mean); err != nil {
				return err
			}
			continue
		}
		for i, t := range all {
			c.Sum.Tiles.Mean(vector*len(all)+i, c.Sum.Weight, mean[t.From:t.To])
		}
	}
	var averaged [][]float32
	for _, part := range a.runningStats {
		stats := Round{Global: r.Global[part.From:part.To], Next: make([]float32, part.To-part.From)}
		stats.Move(1, r.Delta()[part.From:part.To])
		clear(r.Delta()[part.From:part.To])
		averaged = append(averaged, stats.Next)
	}
	err := a.Strategy.Server(r)
	for i, part := range a.runningStats {
		copy(r.Next[part.From:part.To], averaged[i])
	}
	return serverError(err)
}

// writeTiles writes a count, and each chunk with its size.
func writeTiles(w *canon.Writer, chunks [][]byte) {
	w.Buf = append(memory.Buffer(len(w.Buf)+tilesLen(chunks)*9/8+suffixBytes), w.Buf...)
	w.Uint(uint64(len(chunks)))
	for _, chunk := range chunks {
		w.Bytes(chunk)
	}
}

// tilesLen returns the number of bytes that writeTiles writes.
func tilesLen(chunks [][]byte) int {
	n := uintLen(len(chunks))
	for _, chunk := range chunks {
		n += uintLen(len(chunk)) + len(chunk)
	}
	return n
}

func readTiles(r *canon.Reader) (chunks [][]byte) {
	for n := r.Len(2); len(chunks) < n && r.Err() == nil; {
		chunks = append(chunks, slices.Clone(r.Bytes()))
	}
	if len(chunks) == 0 {
		r.Fail("the update has no tiles")
	}
	return chunks
}

// tiles reads and validates the tiles of a payload, and adds them to the scanner's sum.
func (c *payloadScanner) tiles(r *canon.Reader, p *Payload) {
	plan := c.shape.Tiles
	count := r.Len(2)
	if plan == nil || count != plan.Count() {
		r.Fail("the update has %d tiles, which do not match the round", count)
		return
	}
	p.Tiles = [][]byte{}
	c.shapeErr = p.checkHead(c.shape)
	limit := tiles.MaxChunk(tiles.Tile{To: tiles.Size, Exact: true})
	err := tiles.ReadBatches(r, count, limit, func(first int, batch [][]byte) error {
		switch {
		case c.adds():
			c.shapeErr = c.into.Tiles.AddChecked(plan, first, batch, p.Weight)
		case c.shapeErr == nil:
			c.shapeErr = plan.Check(first, batch)
		}
		return nil
	})
	if err != nil {
		r.Fail("%v", err)
	}
}
