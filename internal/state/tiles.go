package state

import (
	"fmt"

	"choir.example/internal/protocol"
	choirv1 "choir.example/proto/choir/v1"
)

// TilesOfRun returns the tile plan that the last round left for the next one. It is zero at the
// start of a run.
func (j *Job) TilesOfRun() Digest {
	if !j.Unevaluated {
		return Digest{}
	}
	return j.Tiles
}

// openTiles sets how the updates of a round that is opening are rounded: by a tile plan, or on one
// grid.
func (j *Job) openTiles(r *Round, c *choirv1.OpenRound) (err error) {
	if r.Tiles, err = optionalDigest("tiles", c.Tiles); err != nil {
		return err
	}
	if r.Tiles.IsZero() {
		r.Steps = j.stepsFor(r)
	} else if r.Kind != choirv1.RoundKind_ROUND_KIND_TRAIN || !protocol.Tiles.In(r.NodeProtocol) {
		return fmt.Errorf("%w: only a training round whose nodes all support tiles can have them",
			ErrFormat)
	}
	return nil
}

// closeTiles stores what the job's next training round needs to round its updates.
//
// A masked round leaves no plan if its values would repeat after an overflow, or if a group's sum
// was wrong. The next round's sums then cannot wrap, so that wrong masks show as such.
func (j *Job) closeTiles(r *Round, c *choirv1.CloseRound) error {
	next, err := optionalDigest("tiles", c.Tiles)
	switch {
	case err != nil:
		return err
	case !next.IsZero() && (r.Tiles.IsZero() || r.Masks == nil):
		return fmt.Errorf("%w: only a masked round with tiles can set the next round's", ErrFormat)
	case r.Kind != choirv1.RoundKind_ROUND_KIND_TRAIN:
	case r.Masks == nil:
		j.Tiles = r.Tiles
	case r.Masks.Repeats || r.Masks.failed():
		j.Tiles = Digest{}
		j.Wraps = 0
	default:
		j.Tiles = next
		j.Wraps = 0
	}
	if !r.Tiles.IsZero() && r.Masks == nil && len(c.Steps) == 0 {
		return nil // the grid's steps stay, in case that a later round needs them
	}
	return j.updateSteps(r, c.Steps)
}
