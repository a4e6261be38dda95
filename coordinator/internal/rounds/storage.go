package rounds

import (
	"bytes"
	"context"
	"errors"
	"sync"

	"choir.example/coordinator/internal/blobs"
	"choir.example/internal/platform/memory"
	"choir.example/internal/state"
	"choir.example/model"
)

// StoreBlob stores body on a majority of the coordinators, caches it in memory for nodes to
// download, and returns its ID. If the leader cannot write to its own disk, it gives up leadership.
// The new leader then resumes the round from the Raft log.
func (rs *Rounds) StoreBlob(ctx context.Context, body []byte) (state.Digest, error) {
	id, err := rs.storeUncached(ctx, body)
	if err == nil {
		rs.blobs.Cache(id, body)
	}
	return id, err
}

// storeUncached is like StoreBlob but skips the cache. It is for blobs that nodes do not usually
// download.
func (rs *Rounds) storeUncached(ctx context.Context, body []byte) (id state.Digest, err error) {
	err = rs.Retry(ctx, func() error {
		raw, _, err := rs.blobs.PutQuorum(ctx, body)
		id = raw
		if own := (*blobs.LocalDiskError)(nil); errors.As(err, &own) {
			rs.diskFailed(err)
			// Let a coordinator with a working disk take over. Stepping down fails if there is no
			// other coordinator; this one then stays leader and retries the write.
			_ = rs.Replica.StepDown()
		}
		return err
	})
	return id, err
}

// storeModel encodes a model and stores it on a majority of the coordinators.
func (rs *Rounds) storeModel(ctx context.Context, m *model.Model) (state.Digest, error) {
	file, err := encodeModel(m, nil)
	if err != nil {
		return state.Digest{}, err
	}
	defer memory.Release(len(file))
	return rs.storeModelFile(ctx, file)
}

// storeModelFile stores an encoded model, and starts to compute the digest of its weights. The
// round needs that digest only when it closes, so the hashing overlaps with the remaining steps.
func (rs *Rounds) storeModelFile(ctx context.Context, file []byte) (state.Digest, error) {
	last := &knownWeights{digest: sync.OnceValues(func() (state.Digest, error) {
		return weightsDigest(bytes.NewReader(file), int64(len(file)))
	})}
	rs.tasks.Spawn(func(context.Context) { _, _ = last.digest() })
	id, err := rs.StoreBlob(ctx, file)
	if err == nil {
		last.blob = id
		rs.lastStored.Store(last)
	}
	return id, err
}

func encodeModel(m *model.Model, spare []byte) ([]byte, error) {
	// Computing the model left large unused buffers. Return that memory to the operating system
	// before encoding the model.
	memory.Release(4 * len(m.Params))
	file, err := encode(m, spare)
	if err != nil {
		return nil, abandon(err)
	}
	return file, nil
}

// encode is equivalent to m.Encode but is faster for a large external model. Such a model is
// written to `spare` if that has the right size. `spare` may be the file from which m was decoded,
// and tensors that are still views of it then stay in place.
func encode(m *model.Model, spare []byte) ([]byte, error) {
	if m.External == nil {
		return m.Encode()
	}
	parts, err := m.ExternalFile()
	size := 0
	for _, part := range parts {
		size += len(part)
	}
	if len(spare) != size {
		spare = memory.Make[byte](size)
	}
	body := spare[:0]
	for _, part := range parts {
		body = append(body, part...)
	}
	return body, err
}

// LoadModel fetches and decodes a model, with or without a schema.
func (rs *Rounds) LoadModel(ctx context.Context, id state.Digest) (*model.Model, error) {
	body, err := rs.blobs.Get(ctx, id)
	if err != nil {
		return nil, abandonf("cannot load model %v: %v", id, err)
	}
	return decodeModel(id, body)
}

func decodeModel(id state.Digest, body []byte) (*model.Model, error) {
	defer memory.Release(len(body))
	m, err := model.DecodeAny(body)
	if err != nil {
		return nil, abandonf("decode model %v: %v", id, err)
	}
	return m, nil
}
