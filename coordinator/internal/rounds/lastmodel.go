package rounds

import (
	"context"

	"choir.example/internal/job/shadow"
	"choir.example/internal/platform/memory"
	"choir.example/internal/state"
	"choir.example/model"
)

// storedModel is a decoded model with the ID of its file.
type storedModel struct {
	id    state.Digest
	model *model.Model
}

// storeAndKeep is like storeModel, but takes ownership of m, so that the next round need not decode
// it. It keeps only small models that grow, whose decoding costs more than the rest of the step.
func (rs *Rounds) storeAndKeep(
	ctx context.Context, p *ParsedJob, m *model.Model,
) (state.Digest, error) {
	if !shadow.IsAppendOnly(p.Algorithm) || 4*len(m.Params) >= memory.LargeBytes {
		// storeModel can free the parameters only if nothing uses them afterwards.
		return rs.storeModel(ctx, m)
	}
	id, err := rs.storeModel(ctx, m)
	if err == nil {
		rs.lastModels.Store(p.spec.Name, storedModel{id, m})
	}
	return id, err
}

// takeModel is like LoadModel, but uses the kept model if it has that ID. The caller may
// modify the result, so a repeated attempt loads the file.
func (rs *Rounds) takeModel(
	ctx context.Context, p *ParsedJob, id state.Digest,
) (*model.Model, error) {
	kept, _ := rs.lastModels.LoadAndDelete(p.spec.Name)
	if last, ok := kept.(storedModel); ok && last.id == id {
		return last.model, nil
	}
	return rs.LoadModel(ctx, id)
}
