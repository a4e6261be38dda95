package fedavg

import (
	"fmt"
	"slices"

	"choir.example/internal/job/mechanism"
	"choir.example/internal/tiles"
	"choir.example/model"
)

// AllowsDirect reports whether a round with tiles can use Work.Direct.
func (a *Algorithm) AllowsDirect() bool {
	return a.sendsPlainDelta() && !a.Adaptive && !a.Sparse && a.Rule == nil
}

// sendsPlainDelta reports whether an update is the unmasked delta as it is, weighted by examples.
func (a *Algorithm) sendsPlainDelta() bool {
	// A type switch, for the same reason as in stepsInBlocks.
	switch a.Strategy.(type) {
	case FedAvg, FedSGD, FedProx, fedAvgM, fedAdagrad, fedAdam, fedYogi:
		return !mechanism.MasksOf(a.Privacy).On
	}
	return false
}

// AddTo adds the delta of the last update, which a built-in network made with Work.Direct, to total.
// It returns the sizes that the update's chunks would have.
func (c *Client) AddTo(total *tiles.Accumulator, weight int64) (chunkSizes []int, err error) {
	chunkSizes, err = total.Add(tiles.Delta{Base: c.local.Global, Weight: weight,
		Read: func(at int, dst []float32) error {
			copy(dst, c.local.Params[at:])
			return nil
		}})
	if err != nil {
		return nil, fmt.Errorf("the update: vector 0: %w: %w", err, model.ErrDiverged)
	}
	return chunkSizes, nil
}

// AddDirect adds all but the tiles of an update that was made with Work.Direct. Given the sizes
// that their chunks would have, it returns the size of the whole update.
func (s *Sum) AddDirect(u *Update, chunkSizes []int) (bytes int, _ error) {
	blank := make([]byte, slices.Max(chunkSizes))
	whole := *u
	whole.Tiles = make([][]byte, len(chunkSizes))
	for i, size := range chunkSizes {
		whole.Tiles[i] = blank[:size]
	}
	return whole.Bytes(), s.withoutVectors(func() error { return s.Add(u) })
}
