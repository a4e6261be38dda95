package rounds

import (
	"cmp"
	"context"
	"sync"

	"choir.example/coordinator/internal/blobs"
	"choir.example/fedavg"
	"choir.example/internal/encoding/seeds"
	"choir.example/internal/job/protect"
	"choir.example/internal/platform/memory"
	"choir.example/internal/state"
	"choir.example/model"
	choirv1 "choir.example/proto/choir/v1"
)

// roundResult holds the IDs of the blobs that a round produced. A field is zero if the round
// produces no such blob.
type roundResult struct {
	model, statistics, strategy state.Digest
	shadow                      *choirv1.Shadow
}

// storeResult computes and stores a round's result: the next model for a training round, the
// statistics and the initial model for a statistics round, or the result of a query.
func (rs *Rounds) storeResult(
	ctx context.Context, job string, r *state.Round, all *roundUpdates,
) (m roundResult, err error) {
	// Hash the sum in the background while the result is computed. The nodes are only waiting at
	// this point, so a processor is free.
	var background sync.WaitGroup
	if all.digest.IsZero() {
		background.Go(func() { all.digest = all.sum.Digest() })
	}
	defer background.Wait()
	if !all.subtotal.IsZero() {
		return m, nil
	}
	j := rs.Replica.State().Jobs[job]
	p, err := rs.ParsedJob(j)
	if err != nil {
		return m, err
	}
	if p.Query != nil {
		m.statistics, err = rs.storeQueryResult(ctx, p, rs.Latest(job, r), all.sum)
		return m, err
	}
	if p.Declared.Central() {
		background.Wait() // the noise overwrites the exact sum
		all.sum = noiseSum(p, r, all.sum)
	}
	switch r.Kind {
	case choirv1.RoundKind_ROUND_KIND_STATISTICS:
		return rs.storeStatistics(ctx, p, j.Model, all.total())
	case choirv1.RoundKind_ROUND_KIND_TRAIN:
		if m, err = rs.storeNextModel(ctx, j, p, r, all); err == nil {
			m.shadow, err = rs.storeShadow(ctx, p, r, m.model, cmp.Or(all.nextTiles, r.Tiles))
		}
		// A large model would add to the next round's peak, and reading it again takes little time.
		if !blobs.MayShare(len(rs.modelFiles.get(job, m.model))) {
			rs.modelFiles.byJob.Delete(job)
		}
	default:
		rs.dropKept(job)
	}
	return m, err
}

// noiseSum adds central noise to a round's sum. A new leader may draw it again, but only one result
// becomes public: blobs are served only once a committed CloseRound names them, and an attempt
// closes only once. A restore abandons the attempt, and devices pay again for the next one.
func noiseSum(p *ParsedJob, r *state.Round, exact *fedavg.Sum) *fedavg.Sum {
	round := r.Number
	if r.Kind == choirv1.RoundKind_ROUND_KIND_STATISTICS {
		round = 0
	}
	return protect.NoiseSum(p.Algorithm, exact, round, int(p.spec.Goal), protect.RandSource{})
}

// storeStatistics computes and stores the federated statistics and the initial model. If `start` is
// not zero, it is the digest of the model that provides the initial weights.
func (rs *Rounds) storeStatistics(
	ctx context.Context, p *ParsedJob, start state.Digest, sum *fedavg.Sum,
) (m roundResult, err error) {
	t, err := p.Protection.Statistics(p.Schema, sum)
	if err != nil {
		return m, abandon(err)
	}
	if m.statistics, err = rs.StoreBlob(ctx, t.Encode()); err != nil {
		return m, err
	}
	var given *model.Model
	if !start.IsZero() {
		if given, err = rs.LoadModel(ctx, start); err != nil {
			return m, err
		}
	}
	m.model, err = rs.storeModel(ctx, p.firstModel(t, given))
	return m, err
}

// storeNextModel computes and stores the next model and the strategy's state.
func (rs *Rounds) storeNextModel(
	ctx context.Context, j *state.Job, p *ParsedJob, r *state.Round, all *roundUpdates,
) (m roundResult, err error) {
	// Summing the updates left large unused buffers. Return that memory to the operating system
	// before loading the model.
	memory.Release(4 * p.Network.Size())
	global, err := rs.takeModel(ctx, p, r.Model)
	if err != nil {
		return m, err
	}
	all.statistics = global.Statistics
	global.External = global.External.TrainedBy(p.Code) // a job update may have adopted new code
	kept, err := rs.strategyState(ctx, p, r.Strategy)
	if err != nil {
		return m, err
	}
	if global.Params, err = rs.nextModel(ctx, j, p, r, global.Params, kept, all); err != nil {
		return m, err
	}
	all.underflowPPM = roundUnderflow(p, r, all.sum)
	// Choose the step sizes of the next round's quantisation grid. In a masked round, they were
	// already chosen when the group sums were unmasked.
	if r.Masks == nil && r.Tiles.IsZero() {
		all.steps = p.WithSteps(r.Steps).NextSteps(r.Number, all.sum)
	}
	if all.nextTiles, err = rs.storeNextPlan(ctx, p, r, all.sizes, global); err != nil {
		return m, err
	}
	if m.model, err = rs.storeAndKeep(ctx, p, global); err != nil || len(kept) == 0 {
		return m, err
	}
	m.strategy, err = rs.StoreBlob(ctx, fedavg.EncodeState(kept))
	return m, err
}

// nextModel combines a round's updates into the next global model. `kept` is the state that the
// strategy carries from round to round. nextModel modifies that state in place, and may overwrite
// `global`.
func (rs *Rounds) nextModel(
	ctx context.Context, j *state.Job, p *ParsedJob, r *state.Round, global []float32,
	kept [][]float32,
	all *roundUpdates,
) ([]float32, error) {
	job, err := rs.jobIn(p, r)
	if err != nil {
		return nil, abandon(err)
	}
	a := *job.Algorithm
	var x, y []float32
	if a.Strategy.Needs().Public || a.Trusts() {
		if x, y, err = rs.publicExamples(ctx, j, p); err != nil {
			return nil, err
		}
	}
	if a.Strategy.Needs().Public && len(a.Public) == 0 {
		a.Public = x
	}
	counted := fedavg.Counted{Sum: all.sum, Each: all.byNode, Fleet: int(r.Fleet), Seed: r.Seed,
		Round: r.Number, Spend: true}
	if a.Trusts() {
		x, y = p.rootDataset(x, y)
		counted.Trusted, err = rs.trustedUpdate(ctx, &a, fedavg.Work{
			Global: global, Shared: a.Shared(kept), X: x, Y: y, Steps: r.Steps, Round: r.Number,
			Seed: seeds.Derive("choir/trusted/v1", r.Seed, "", r.Number), Tiles: a.Plan(),
		})
		if err != nil {
			return nil, rs.stepFailed(ctx, j.Name, r, err)
		}
	}
	next, err := a.Combine(global, kept, counted)
	if err != nil {
		return nil, rs.stepFailed(ctx, j.Name, r, err)
	}
	return next, nil
}

// stepFailed handles an attempt whose updates could not be combined into a new model. It calls the
// Config.StepFailed callback, and returns an error that makes the leader abandon the attempt.
func (rs *Rounds) stepFailed(ctx context.Context, job string, r *state.Round, err error) error {
	if f := rs.Config.StepFailed; f != nil && ctx.Err() == nil {
		f(job, r, err)
	}
	return abandon(err)
}

// trustedUpdate returns the reference update for the FLTrust strategy, which weights each node's
// update by its similarity to this reference. The coordinator computes the reference itself, from
// public rows.
func (rs *Rounds) trustedUpdate(
	ctx context.Context, a *fedavg.Algorithm, w fedavg.Work,
) (*fedavg.Update, error) {
	if rs.Config.Trusted != nil {
		return rs.Config.Trusted(ctx, w)
	}
	client, err := fedavg.NewClient(a)
	if err != nil {
		return nil, err
	}
	return client.Update(ctx, w)
}

// strategyState returns the strategy's state after the previous round.
func (rs *Rounds) strategyState(
	ctx context.Context, p *ParsedJob, id state.Digest,
) ([][]float32, error) {
	if id.IsZero() {
		return p.FirstState(), nil
	}
	body, err := rs.blobs.Get(ctx, id)
	if err != nil {
		return nil, abandonf("cannot load strategy state %v: %v", id, err)
	}
	defer memory.Release(len(body))
	kept, err := fedavg.DecodeState(body, len(p.FirstState()), p.Size())
	if err != nil {
		return nil, abandonf("decode strategy state %v: %v", id, err)
	}
	return kept, nil
}
