package updatecodec

import (
	"math/bits"

	"choir.example/fedavg"
	"choir.example/internal/secagg"
	"choir.example/internal/tiles"
)

// In a round with tiles, each tile is a section of the masked input. These sections follow the
// fields, but are filled first, because one field reports whether their values fit.

// lanes returns the lanes of the round's group, or nil if the round has no tiles.
func (r Round) lanes(unit uint64) *tiles.Lanes {
	if r.Shape.Tiles == nil {
		return nil
	}
	return r.Shape.Tiles.Lanes(
		tiles.Group{Round: r.Number, Unit: unit, Weights: r.members, Threshold: r.threshold})
}

// overflowField counts the nodes with a value that does not fit into its lane.
func overflowField() field {
	return field{name: "overflow", length: 1, bounds: constantBounds(0, 1),
		read: func(u *updatePass, _ int, dst []int64) {
			dst[0] = 0
			if u.overflowed.Load() {
				dst[0] = 1
			}
		}}
}

// fillTile writes the integers of the update's tile i to dst.
func (u *updatePass) fillTile(lanes *tiles.Lanes, i int, dst []int64) {
	if !lanes.Fill(i, u.held, uint64(u.Weight), dst) {
		u.overflowed.Store(true)
	}
}

// addTiles adds the tiles of a group's total to its sum. It returns secagg.ErrWrapped if the sum of
// a tile does not fit into its lane.
func (f *frame) addTiles(s *fedavg.Sum, total secagg.Input) error {
	if f.lanes == nil {
		return nil
	}
	return f.lanes.AddTo(s.Tiles, func(i int, dst []int64) error {
		if err := total(len(f.fields)+i, 0, dst); err != nil {
			return err
		}
		// Only a total that was computed without masks can fail this check.
		var union uint64
		for _, x := range dst {
			union |= uint64(x ^ x>>63)
		}
		if bits.Len64(union) >= f.lanes.All[i].Bits {
			return secagg.ErrWrapped
		}
		return nil
	})
}
