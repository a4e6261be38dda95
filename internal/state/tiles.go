package state

import (
	"cmp"
	"fmt"

	"choir.example/internal/protocol"
	choirv1 "choir.example/proto/choir/v1"
)

// NeedsWideTiles reports whether the job's next training round must not use the steps in Job.Tiles.
// A run's first round may change the model by much more than the last round did.
func (j *Job) NeedsWideTiles() bool { return j.Widens || !j.Unevaluated }

// openTiles sets how the updates of a round that is opening are rounded: by a tile plan, or on one
// grid.
func (j *Job) openTiles(r *Round, c *choirv1.OpenRound) (err error) {
	if r.Tiles, err = optionalDigest("tiles", c.Tiles); err != nil {
		return err
	}
	if r.Tiles.IsZero() {
		r.Steps = j.stepsFor(r)
		return nil
	}
	j.Tiles = r.Tiles
	if r.Kind != choirv1.RoundKind_ROUND_KIND_TRAIN || !protocol.Tiles.In(r.NodeProtocol) {
		return fmt.Errorf("%w: only a training round whose nodes all support tiles can have them",
			ErrFormat)
	}
	return nil
}

// closeTiles stores what the job's next training round needs to round its updates.
//
// After a group's sum was wrong, the next round has wide lanes. Its sums cannot wrap, so wrong masks
// show as such.
func (j *Job) closeTiles(r *Round, c *choirv1.CloseRound) error {
	next, err := optionalDigest("tiles", c.Tiles)
	switch {
	case err != nil:
		return err
	case !next.IsZero() && r.Tiles.IsZero():
		return fmt.Errorf("%w: only a round with tiles can set the next round's", ErrFormat)
	case r.Kind == choirv1.RoundKind_ROUND_KIND_TRAIN && !j.Tiles.IsZero():
		j.Tiles = cmp.Or(next, r.Tiles) // after a round on one grid, the old plan is out of date
		j.Widens = next.IsZero() || r.Masks == nil || r.Masks.failed()
		j.Wraps = 0
	}
	if !r.Tiles.IsZero() && r.Masks == nil && len(c.Steps) == 0 {
		return nil // the grid's steps stay, in case that a later round needs them
	}
	return j.updateSteps(r, c.Steps)
}
