package rounds

import (
	"context"

	"choir.example/coordinator/internal/blobs"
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

// spareFileID is the ID under which a file is kept whose content no longer matters.
var spareFileID state.Digest

// storeAndKeep is like storeModel, but takes ownership of m, and keeps its file for the next round
// if memory allows. It keeps m itself only if it is a small model that grows, whose decoding costs
// more than the rest of the step.
func (rs *Rounds) storeAndKeep(
	ctx context.Context, p *ParsedJob, m *model.Model,
) (state.Digest, error) {
	var decoded *model.Model // encodeModel can free the parameters only if nothing refers to them
	if shadow.IsAppendOnly(p.Algorithm) && 4*len(m.Params) < memory.LargeBytes {
		decoded = m
	}
	file, err := encodeModel(m, rs.modelFiles.take(p.spec.Name, spareFileID))
	if err != nil {
		return state.Digest{}, err
	}
	id, err := rs.storeModelFile(ctx, file)
	switch {
	case err != nil:
	case decoded != nil:
		rs.lastModels.Store(p.spec.Name, storedModel{id, decoded})
	case rs.Memory.canKeep(p, len(file)):
		rs.modelFiles.keep(p.spec.Name, id, file)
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
	file, err := rs.modelFile(ctx, p.spec.Name, id)
	rs.modelFiles.byJob.Delete(p.spec.Name)
	if err != nil {
		return nil, abandonf("cannot load model %v: %v", id, err)
	}
	isShared := blobs.MayShare(len(file))
	m, err := decodeModel(id, file)
	if err != nil || m.External == nil {
		return m, err
	}
	// An external model's parameters are a view of its file. If downloads may be reading that file,
	// the model needs a copy. Otherwise the file can become the next model's.
	if isShared {
		m.Params = append(memory.Make[float32](len(m.Params))[:0], m.Params...)
	} else {
		rs.modelFiles.keep(p.spec.Name, spareFileID, file)
	}
	return m, nil
}
