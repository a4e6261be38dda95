package rounds

import (
	"context"

	"choir.example/coordinator/state"
	"choir.example/internal/job/shadow"
	"choir.example/internal/platform/memory"
	"choir.example/model"
)

// storedModel is a decoded model with the ID of its file.
type storedModel struct {
	id    state.Digest
	model *model.Model
}

// keepModel takes ownership of a round's stored result, so that the next round need not decode it.
// It keeps only small models that grow, because decoding them costs more than the rest of the step.
func (rs *Rounds) keepModel(p *ParsedJob, id state.Digest, m *model.Model) {
	if shadow.IsAppendOnly(p.Algorithm) && 4*len(m.Params) < memory.LargeBytes {
		rs.lastModels.Store(p.spec.Name, storedModel{id, m})
	}
}

// takeModel is like LoadModel, but uses the model from keepModel if it has that ID. The caller may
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
