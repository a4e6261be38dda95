package rounds

import (
	"bytes"
	"context"
	"fmt"
	"time"

	"choir.example/coordinator/internal/cluster"
	"choir.example/internal/encoding/blob"
	"choir.example/internal/protocol"
	"choir.example/internal/state"
	"choir.example/internal/tiles"
	"choir.example/model"
	choirv1 "choir.example/proto/choir/v1"
)

// A round's tile plan is a blob, and the log holds only its digest. The steps in it show which
// embeddings changed.

// planTiles adds a tile plan to the command that opens a training round, if the job's settings and
// the round's nodes allow tiles.
func (rs *Rounds) planTiles(ctx context.Context, open *choirv1.OpenRound) error {
	j := rs.Replica.State().Jobs[open.Key.Job]
	if j == nil || open.Kind != choirv1.RoundKind_ROUND_KIND_TRAIN ||
		!protocol.Tiles.In(open.NodeProtocol) {
		return nil
	}
	p, err := rs.ParsedJob(j)
	if err != nil || !p.Tiles(open.Key.Round) {
		return nil // the round reports a job that cannot be parsed
	}
	// Each round leaves the next one's plan. A lost one is made again, and then has wide lanes.
	plan, body, err := rs.tilePlan(p, j.Tiles)
	if err != nil || plan == nil || p.CheckPlan(plan, open.Key.Round) != nil {
		first := rs.initialPlan(ctx, p, open.Model)
		m, err := rs.modelToPlan(ctx, p, state.Digest(open.Model))
		if err != nil {
			return err
		}
		body = nil
		if first == nil {
			plan = p.NewPlan(m.External, m.Params)
		} else {
			plan = p.PlanAfter(first, nil, m.External, m.Params)
		}
	}
	if body == nil || j.NeedsWideTiles() {
		plan = p.Widened(plan, int(j.Wraps))
	}
	id := j.Tiles
	if !bytes.Equal(plan.Encode(), body) || !rs.blobs.Has(id) {
		if id, err = rs.storeTilePlan(ctx, p, plan); err != nil {
			return err
		}
	}
	open.Tiles = id[:]
	return nil
}

// initialPlan returns the plan for the model file that the job was submitted with. It shows which
// tensors started constant, as the trained model no longer does. The result is nil if the job has no
// such file besides the current model.
func (rs *Rounds) initialPlan(ctx context.Context, p *ParsedJob, current []byte) *tiles.Plan {
	start := p.spec.StartModel
	if !p.IsOwnModel() || p.IsExact() || len(start) == 0 || bytes.Equal(start, current) {
		return nil
	}
	m, err := rs.LoadModel(ctx, state.Digest(start))
	if err != nil || len(m.Params) != p.Network.Size() {
		return nil
	}
	return p.NewPlan(m.External, m.Params)
}

// modelPatience is how long the leader tries to load a model for a tile plan. A new leader
// may have to fetch the model from a coordinator that is restarting.
const modelPatience = time.Minute

func (rs *Rounds) modelToPlan(
	ctx context.Context, p *ParsedJob, id state.Digest,
) (*model.Model, error) {
	deadline := rs.Config.Now().Add(modelPatience)
	m, err := rs.LoadModel(ctx, id)
	for err != nil && rs.Config.Now().Before(deadline) {
		if err := rs.Replica.WaitForChange(ctx, time.Second); err != nil {
			return nil, err
		}
		m, err = rs.LoadModel(ctx, id)
	}
	if err != nil {
		return nil, err
	}
	if len(m.Params) != p.Network.Size() {
		return nil, abandonf("model %v does not have the job's architecture", id)
	}
	return m, nil
}

// knownPlan is a decoded tile plan with its encoding.
type knownPlan struct {
	id   state.Digest
	body []byte
	plan *tiles.Plan
}

func (rs *Rounds) storeTilePlan(
	ctx context.Context, p *ParsedJob, plan *tiles.Plan,
) (state.Digest, error) {
	body := plan.Encode()
	id, err := rs.StoreBlob(ctx, body)
	if err == nil {
		p.lastPlan.Store(&knownPlan{id, body, plan})
	}
	return id, err
}

// tilePlan returns a stored plan and its encoding. Both are nil if the id is zero.
func (rs *Rounds) tilePlan(p *ParsedJob, id state.Digest) (*tiles.Plan, []byte, error) {
	if id.IsZero() {
		return nil, nil, nil
	}
	if last := p.lastPlan.Load(); last != nil && last.id == id {
		return last.plan, last.body, nil
	}
	ctx, cancel := context.WithTimeout(context.Background(), cluster.PeerTimeout)
	defer cancel()
	body, err := rs.blobs.Get(ctx, id)
	if err != nil {
		return nil, nil, fmt.Errorf("load the round's tiles: %w", err)
	}
	plan, err := tiles.DecodePlan(body)
	if err == nil {
		p.lastPlan.Store(&knownPlan{id, body, plan})
	}
	return plan, body, err
}

// EncodedTiles returns the value of Task.tiles for a round.
func (rs *Rounds) EncodedTiles(j *state.Job, r *state.Round) ([]byte, error) {
	if r.Tiles.IsZero() {
		return nil, nil
	}
	p, err := rs.ParsedJob(j)
	if err != nil {
		return nil, err
	}
	_, body, err := rs.tilePlan(p, r.Tiles)
	return body, err
}

// storeNextPlan stores the plan for the round after one with tiles, which has produced the model
// `next`. sizes is nil unless that round was masked. The result is zero if the round has no tiles, or
// if it is not masked and its plan stays.
func (rs *Rounds) storeNextPlan(
	ctx context.Context, p *ParsedJob, r *state.Round, sizes tiles.Sizes, next *model.Model,
) (state.Digest, error) {
	used, _, err := rs.tilePlan(p, r.Tiles)
	if used == nil {
		return state.Digest{}, err
	}
	plan := p.PlanAfter(used, sizes, next.External, next.Params)
	switch {
	case plan == used:
		return state.Digest{}, nil
	case blob.ID(plan.Encode()) == r.Tiles:
		return r.Tiles, nil
	}
	return rs.storeTilePlan(ctx, p, plan)
}
