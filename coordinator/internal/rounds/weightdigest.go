package rounds

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"

	"choir.example/internal/state"
	choirv1 "choir.example/proto/choir/v1"
)

// Weights computes a digest of the weights in each given model file (see weightsDigest). The caller
// attaches the result to a Raft command that refers to these files. Weights skips a file if its
// digest is already in the state or if it cannot be read. It returns nil if all files are skipped.
func (rs *Rounds) Weights(ctx context.Context, blobs ...[]byte) *choirv1.Weights {
	s := rs.Replica.State()
	var files []*choirv1.FileWeights
	for _, id := range blobs {
		if len(id) != len(state.Digest{}) || !s.WeightsOf([32]byte(id)).IsZero() {
			continue
		}
		weights, err := rs.storedWeights(ctx, state.Digest(id))
		if err == nil {
			files = append(files, &choirv1.FileWeights{Blob: id, Weights: weights[:]})
		} else if ctx.Err() == nil {
			rs.Config.Log.Warn("cannot record the weights digest of a model", "blob", state.Digest(id),
				"error", err)
		}
	}
	if len(files) == 0 {
		return nil
	}
	return &choirv1.Weights{Files: files}
}

// knownWeights caches the weights digest of a model file, computed while the file was in memory.
type knownWeights struct {
	blob   state.Digest
	digest func() (state.Digest, error) // waits for the result
}

func (rs *Rounds) storedWeights(ctx context.Context, id state.Digest) (state.Digest, error) {
	if last := rs.lastStored.Load(); last != nil && last.blob == id {
		return last.digest()
	}
	file, err := rs.blobs.Open(ctx, id)
	if err != nil {
		return state.Digest{}, err
	}
	defer file.Close()
	return weightsDigest(file, file.Size())
}

// weightsDigest returns a digest that identifies the weights in a safetensors file: the SHA-256 of
// "choir/weights/v1" followed by the sorted SHA-256 digests of each tensor's bytes. It does not
// depend on the metadata or on the names and order of the tensors. The file is streamed, not loaded
// into memory.
func weightsDigest(file io.ReaderAt, size int64) (state.Digest, error) {
	tensors, err := tensorsIn(file, size)
	if err != nil {
		return state.Digest{}, err
	}
	sums, buffer := make([][]byte, len(tensors)), make([]byte, min(size, 64<<10))
	for i, tensor := range tensors {
		h := sha256.New()
		if _, err := io.CopyBuffer(h, tensor, buffer); err != nil {
			return state.Digest{}, err
		}
		sums[i] = h.Sum(nil)
	}
	slices.SortFunc(sums, bytes.Compare)
	return sha256.Sum256(append([]byte("choir/weights/v1"), bytes.Join(sums, nil)...)), nil
}

// tensorsIn returns a reader for each tensor of a safetensors file, in file order.
func tensorsIn(file io.ReaderAt, size int64) (tensors []io.Reader, _ error) {
	type tensor struct {
		At [2]int64 `json:"data_offsets"`
	}
	var length int64
	var header map[string]tensor
	r := io.NewSectionReader(file, 0, size)
	if binary.Read(r, binary.LittleEndian, &length) != nil || length < 0 || length > size-8 {
		return nil, errors.New("not a safetensors file")
	}
	if err := json.NewDecoder(io.LimitReader(r, length)).Decode(&header); err != nil {
		return nil, fmt.Errorf("safetensors header: %w", err)
	}
	delete(header, "__metadata__")
	start := 8 + length
	for _, t := range slices.SortedFunc(maps.Values(header),
		func(a, b tensor) int { return cmp.Compare(a.At[0], b.At[0]) }) {
		if t.At[0] < 0 || t.At[1] < t.At[0] || t.At[1] > size-start {
			return nil, errors.New("a tensor's offsets lie outside the file")
		}
		tensors = append(tensors, io.NewSectionReader(file, start+t.At[0], t.At[1]-t.At[0]))
	}
	return tensors, nil
}
