package state

import (
	"cmp"
	"fmt"
	"slices"

	"choir.example/internal/job/shadow"
	choirv1 "choir.example/proto/choir/v1"
)

// Shadow is the rounded copy of a job's model that nodes train from, under the adaptive codec.
// Trees are their own shadow. It is zero if nodes fetch the model whole.
type Shadow struct {
	Blob Digest // its model file
	// the last differences that led to it, oldest first. Together they are smaller than the file.
	Chain []Difference `json:",omitempty"`
}

// Difference leads from one shadow to the next.
type Difference struct {
	From  Digest // the shadow, or the model, that it applies to
	Blob  Digest
	Bytes uint64
}

// Start returns the blob that the nodes of a training round train from.
func (r *Round) Start() Digest { return cmp.Or(r.Shadow, r.Model) }

// Between returns the differences that lead from one shadow to a later one, nil if the chain does
// not hold both.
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

// Blobs lists the shadow's file and its differences.
func (s Shadow) Blobs() (ids []Digest) {
	for _, d := range s.Chain {
		ids = append(ids, d.Blob)
	}
	if !s.Blob.IsZero() {
		ids = append(ids, s.Blob)
	}
	return ids
}

// advanceShadow gives a job the shadow that a closing round has made. c is nil if the round made
// none.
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
		return fmt.Errorf("%w: a shadow of %d bytes and a difference of %d after a %v round",
			ErrFormat, c.Bytes, c.DifferenceBytes, r.Kind)
	}
	r.DifferenceBytes = c.DifferenceBytes
	chain := append(slices.Clone(j.Shadow.Chain), Difference{r.Start(), difference, c.DifferenceBytes})
	j.Shadow = Shadow{file, smallerThanFile(chain, c.Bytes)}
	return nil
}

// smallerThanFile returns the longest end of a chain that is smaller than the file it leads to.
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

// restartFrom makes a job go on from another model than its last round's. What followed from that
// one is dropped.
func (j *Job) restartFrom(model Digest) {
	j.Model, j.Strategy, j.Shadow = model, Digest{}, Shadow{}
}
