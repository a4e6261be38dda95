package state

import (
	"cmp"
	"fmt"
	"slices"

	"choir.example/internal/job/shadow"
	choirv1 "choir.example/proto/choir/v1"
)

// Shadow is a rounded copy of a job's model. If the job uses the adaptive codec, nodes train from
// this copy. They keep it up to date by downloading small patches instead of the whole model. A
// tree model needs no rounding, so its Shadow is the model itself. The zero value means that nodes
// download the whole model in each round.
type Shadow struct {
	Blob Digest // blob of the rounded model's file
	// Chain holds the most recent patches that produced this version of the rounded model, oldest
	// first. Older patches are dropped once downloading them would be no cheaper than downloading
	// the whole model.
	Chain []Difference `json:",omitempty"`
	// Checkpoint is zero if Blob is stored. Otherwise it is the last version that was stored, from
	// which the patches in Chain rebuild Blob.
	Checkpoint Digest `json:",omitzero"`
}

// Difference is a patch that turns the rounded copy of a model (see [Shadow]) into its next
// version.
type Difference struct {
	From  Digest // the model file to which the patch applies
	Blob  Digest
	Bytes uint64
}

// Start returns the blob of the model that the nodes of a training round start from.
func (r *Round) Start() Digest { return cmp.Or(r.Shadow, r.Model) }

// Between returns the patches that turn one version of the rounded model into a later one. It
// returns nil if Chain does not contain both versions.
func (s Shadow) Between(from, to Digest) []Difference {
	end := len(s.Chain)
	if to != s.Blob {
		end = lastFrom(s.Chain, to)
	}
	if start := lastFrom(s.Chain[:max(end, 0)], from); start >= 0 {
		return s.Chain[start:end]
	}
	return nil
}

func lastFrom(chain []Difference, id Digest) int {
	for i, d := range slices.Backward(chain) {
		if d.From == id {
			return i
		}
	}
	return -1
}

// Blobs returns the digests of the rounded copy of the model and of the patches in Chain.
func (s Shadow) Blobs() (ids []Digest) {
	for _, d := range s.Chain {
		ids = append(ids, d.Blob)
	}
	if !s.Blob.IsZero() {
		ids = append(ids, s.Blob)
	}
	if !s.Checkpoint.IsZero() {
		ids = append(ids, s.Checkpoint)
	}
	return ids
}

// SinceCheckpoint returns the patches that rebuild Blob, or nil if Blob is stored.
func (s Shadow) SinceCheckpoint() []Difference {
	if s.Checkpoint.IsZero() {
		return nil
	}
	return s.Between(s.Checkpoint, s.Blob)
}

// Required returns the blobs without which the rounded model is lost.
func (s Shadow) Required() []Digest {
	ids := []Digest{cmp.Or(s.Checkpoint, s.Blob)}
	for _, d := range s.SinceCheckpoint() {
		ids = append(ids, d.Blob)
	}
	return ids
}

// CanDerive reports whether the next version need not be stored. That requires it to follow from
// this version, and Chain to keep all patches since the checkpoint.
func (s Shadow) CanDerive(from Digest, next *choirv1.Shadow) bool {
	chain := append(slices.Clone(s.SinceCheckpoint()), Difference{Bytes: next.DifferenceBytes})
	return !s.Blob.IsZero() && s.Blob == from && len(smallerThanFile(chain, next.Bytes)) == len(chain)
}

// advanceShadow replaces the job's rounded model (see [Shadow]) with the one that a closing round
// produced. c is nil if the round produced none.
func (j *Job) advanceShadow(r *Round, c *choirv1.Shadow) error {
	training := r.Kind == choirv1.RoundKind_ROUND_KIND_TRAIN
	if c == nil {
		if training {
			j.Shadow = Shadow{}
		}
		return nil
	}
	file, err := digest("shadow", c.Blob)
	difference, err2 := digest("difference", c.Difference)
	if err := cmp.Or(err, err2); err != nil {
		return err
	}
	if !training || file.IsZero() || c.DifferenceBytes == 0 ||
		max(c.Bytes, c.DifferenceBytes) > 1<<40 {
		return fmt.Errorf("%w: invalid rounded model (%d bytes) or patch (%d bytes) in a %v round; "+
			"only a training round may have them, and they must not be empty or exceed 1 TiB",
			ErrFormat, c.Bytes, c.DifferenceBytes, r.Kind)
	}
	var checkpoint Digest
	if c.Derived {
		if !j.Shadow.CanDerive(r.Start(), c) {
			return fmt.Errorf("%w: the rounded model was not stored, and cannot be rebuilt", ErrFormat)
		}
		checkpoint = cmp.Or(j.Shadow.Checkpoint, j.Shadow.Blob)
	}
	r.DifferenceBytes = c.DifferenceBytes
	chain := append(slices.Clone(j.Shadow.Chain), Difference{r.Start(), difference, c.DifferenceBytes})
	j.Shadow = Shadow{Blob: file, Chain: smallerThanFile(chain, c.Bytes), Checkpoint: checkpoint}
	return nil
}

// smallerThanFile drops the oldest patches of a chain until the rest add up to fewer bytes than the
// full model file. `file` is the size of that file.
func smallerThanFile(chain []Difference, file uint64) []Difference {
	start, sum := len(chain), uint64(0)
	for start > 0 && len(chain)-start < shadow.MaxChain && sum+chain[start-1].Bytes < file {
		start--
		sum += chain[start].Bytes
	}
	if start == len(chain) {
		return nil
	}
	return chain[start:]
}

// restartFrom makes a job continue from the given model instead of its last round's. It discards
// the strategy state and the rounded copy (Shadow), which belong to the previous model.
func (j *Job) restartFrom(model Digest) {
	j.Model, j.Strategy, j.Shadow = model, Digest{}, Shadow{}
	j.Tiles = Digest{}
}
