package rounds

import (
	"context"
	"sync"

	"choir.example/coordinator/state"
	"choir.example/fedavg"
	"choir.example/internal/encoding/seeds"
	"choir.example/internal/platform/memory"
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
	var background sync.WaitGroup // hash concurrently; a processor is free while the nodes wait
	background.Go(func() { all.digest = all.sum.Digest() })
	defer background.Wait()
	j := rs.Replica.State().Jobs[job]
	p, err := rs.ParsedJob(j)
	if err != nil {
		return m, err
	}
	if p.Query != nil {
		m.statistics, err = rs.storeQueryResult(ctx, p, rs.Latest(job, r), all.sum)
		return m, err
	}
	switch r.Kind {
	case choirv1.RoundKind_ROUND_KIND_STATISTICS:
		return rs.storeStatistics(ctx, p, j.Model, all.sum)
	case choirv1.RoundKind_ROUND_KIND_TRAIN:
		if m, err = rs.storeNextModel(ctx, j, p, r, all); err == nil {
			m.shadow, err = rs.storeShadow(ctx, p, r, m.model)
		}
	}
	return m, err
}

// storeStatistics computes and stores the federated statistics and the initial model. If the start
// argument is not zero, the initial model takes its weights from the model with that digest.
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
	memory.Release(4 * p.Network.Size()) // free the buffers used to build the sum
	global, err := rs.LoadModel(ctx, r.Model)
	if err != nil {
		return m, err
	}
	kept, err := rs.strategyState(ctx, p, r.Strategy)
	if err != nil {
		return m, err
	}
	if global.Params, err = rs.nextModel(ctx, j, p, r, global.Params, kept, all); err != nil {
		return m, err
	}
	all.underflowPPM = roundUnderflow(p, r, all.sum)
	if r.Masks == nil { // in a masked round, unmask has already set the next quantisation steps
		all.steps = p.WithSteps(r.Steps).NextSteps(r.Number, all.sum)
	}
	if m.model, err = rs.storeModel(ctx, global); err != nil || len(kept) == 0 {
		return m, err
	}
	m.strategy, err = rs.StoreBlob(ctx, fedavg.EncodeState(kept))
	return m, err
}

// nextModel combines a round's updates into the next global model. It modifies the strategy's state
// (kept) in place.
func (rs *Rounds) nextModel(
	ctx context.Context, j *state.Job, p *ParsedJob, r *state.Round, global []float32,
	kept [][]float32,
	all *roundUpdates,
) ([]float32, error) {
	a := *p.Algorithm.At(r.Steps)
	var x, y []float32
	var err error
	if a.Strategy.Needs().Public || a.Trusts() {
		if x, y, err = rs.publicExamples(ctx, j, p); err != nil {
			return nil, err
		}
	}
	if a.Strategy.Needs().Public && len(a.Public) == 0 {
		a.Public = x
	}
	counted := fedavg.Counted{Sum: all.sum, Each: all.byNode, Fleet: int(r.Fleet), Seed: r.Seed,
		Round: r.Number}
	if a.Trusts() {
		x, y = p.rootDataset(x, y)
		counted.Trusted, err = rs.trustedUpdate(ctx, &a, fedavg.Work{
			Global: global, Shared: a.Shared(kept), X: x, Y: y, Steps: r.Steps,
			Seed: seeds.Derive("choir/trusted/v1", r.Seed, "", r.Number),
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

// stepFailed calls Config.StepFailed when an attempt's updates did not yield a model. It returns
// the error that abandons the attempt.
func (rs *Rounds) stepFailed(ctx context.Context, job string, r *state.Round, err error) error {
	if f := rs.Config.StepFailed; f != nil && ctx.Err() == nil {
		f(job, r, err)
	}
	return abandon(err)
}

// trustedUpdate returns FLTrust's trusted update, which the coordinator computes itself.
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
