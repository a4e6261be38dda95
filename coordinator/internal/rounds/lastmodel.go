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
func (p *ParsedJob) keepModel(id state.Digest, m *model.Model) {
	if shadow.IsAppendOnly(p.Algorithm) && 4*len(m.Params) < memory.LargeBytes {
		p.lastModel.Store(&storedModel{id, m})
	}
}

// takeModel is like LoadModel, but uses the model from keepModel if it has that ID. The caller may
// modify the result, so a repeated attempt loads the file.
func (rs *Rounds) takeModel(
	ctx context.Context, p *ParsedJob, id state.Digest,
) (*model.Model, error) {
	if last := p.lastModel.Swap(nil); last != nil && last.id == id {
		return last.model, nil
	}
	return rs.LoadModel(ctx, id)
}
