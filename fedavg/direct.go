package fedavg

import (
	"slices"

	"choir.example/internal/job/mechanism"
)

// AllowsDirect reports whether a trainer's round with tiles can use Work.Direct. It can if the
// strategy sends the delta as it is, weighted by examples, and neither a codec nor masks change it.
func (a *Algorithm) AllowsDirect() bool {
	// A type switch, for the same reason as in stepsInBlocks.
	switch a.Strategy.(type) {
	case FedAvg, FedSGD, FedProx, fedAvgM, fedAdagrad, fedAdam, fedYogi:
		return !a.Adaptive && !mechanism.MasksOf(a.Privacy).On
	}
	return false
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
