package rounds

import (
	"context"
	"fmt"

	"choir.example/coordinator/internal/cluster"
	"choir.example/internal/encoding/blob"
	"choir.example/internal/protocol"
	"choir.example/internal/state"
	"choir.example/internal/tiles"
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
	// A run's first round has no previous plan, because it may train another model, and by much
	// more than the last round did.
	if previous := j.TilesOfRun(); !previous.IsZero() {
		plan, _, err := rs.tilePlan(p, previous)
		if err == nil && p.CheckPlan(plan, open.Key.Round) == nil {
			open.Tiles = previous[:]
			return nil
		}
	}
	m, err := rs.LoadModel(ctx, state.Digest(open.Model))
	if err != nil {
		return err
	}
	if len(m.Params) != p.Network.Size() {
		return abandonf("model %x does not have the job's architecture", open.Model)
	}
	id, err := rs.storeTilePlan(ctx, p, p.NewPlan(m.External, m.Params).Widened(int(j.Wraps)))
	open.Tiles = id[:]
	return err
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

// storeNextSteps stores the plan for the round after a masked round with tiles. It returns nil for
// other rounds, and if that plan is the round's own.
func (rs *Rounds) storeNextSteps(
	ctx context.Context, p *ParsedJob, r *state.Round, sizes tiles.Sizes,
) ([]byte, error) {
	if sizes == nil {
		return nil, nil
	}
	plan, _, err := rs.tilePlan(p, r.Tiles)
	if err != nil {
		return nil, err
	}
	next := p.NextPlan(plan, sizes)
	if blob.ID(next.Encode()) == r.Tiles {
		return r.Tiles[:], nil
	}
	id, err := rs.storeTilePlan(ctx, p, next)
	return id[:], err
}
