package simulate

import (
	"fmt"
	"math"
	"math/rand/v2"
	"slices"

	"choir.example/fedavg"
	"choir.example/internal/config/setting"
	"choir.example/internal/encoding/codec"
	"choir.example/internal/encoding/seeds"
	"choir.example/internal/job/capability"
	"choir.example/internal/job/family"
	"choir.example/internal/tiles"
	"choir.example/simulate/attack"
	"choir.example/simulate/federation"
)

// setUpAttack decides which nodes are Byzantine, and how they attack.
func (t *trial) setUpAttack() (err error) {
	s, set := t.exp.Fleet.Liars, &t.data.Train
	if t.attack = t.exp.Own.Attack; t.attack == nil {
		if t.attack, err = s.Build(attack.Data{Input: set.Input, Classes: set.Classes,
			Targets: set.Targets, IDs: t.data.Tables != nil}); err != nil {
			return setting.In("fleet.liars", err)
		}
	} else if s.Attack != "" {
		return setting.Errorf("fleet.liars.attack",
			" is %.40q, but the experiment also has a custom attack (Own.Attack); set only one of them",
			s.Attack)
	}
	if t.attack == nil {
		return nil
	}
	if t.masks().On {
		t.algorithm.OneGrid = true // tiles that wait for their masks cannot be forged
	}
	if err := capability.Check(family.Part(t.algorithm.Network.Family()),
		capability.Setting("fleet.liars", true, capability.Deltas)); err != nil {
		return err
	}
	if _, marks := t.attack.(attack.Triggered); marks && set.Targets != 1 {
		return setting.Errorf("fleet.liars",
			": the attack requires examples with one label each, but these examples have %d", set.Targets)
	}
	if t.byzantine, err = s.Liars(len(t.parts),
		seeds.Derive("choir/liars/v1", t.cfg.Seed, "", 0)); err != nil {
		return setting.In("fleet.liars", err)
	}
	return nil
}

// isByzantine reports whether a node is Byzantine.
func (t *trial) isByzantine(node int) bool { return t.byzantine != nil && t.byzantine[node] }

// poison applies the attack to a Byzantine node's examples.
func (t *trial) poison(node int, x, y []float32) {
	seed := seeds.Derive("choir/poison/v1", t.cfg.Seed, federation.NodeName(node), 0)
	t.attack.Poison(x, y, rand.New(rand.NewPCG(seed, 0)))
}

// forge replaces the Byzantine nodes' updates in place with the attack's output. The updates must
// be sorted by node name, and must not be shared with other code.
func (t *trial) forge(number int, steps []int32, each []fedavg.Named) error {
	var honest, byzantine []fedavg.Named
	for _, u := range each {
		if t.isByzantine(t.nodeIndex[u.Node]) {
			byzantine = append(byzantine, u)
		} else {
			honest = append(honest, u)
		}
	}
	if len(byzantine) == 0 {
		return nil
	}
	if byzantine[0].Tiles != nil {
		return t.forgeTiles(number, honest, byzantine)
	}
	a := t.algorithm.At(steps)
	shape := a.Shape()
	for i := range shape.Vectors {
		r := &attack.Round{Step: a.GridOf(i).Step()}
		for _, u := range honest {
			r.Honest = append(r.Honest, u.Vectors[i])
		}
		for _, u := range byzantine {
			r.Own = append(r.Own, u.Vectors[i])
		}
		if err := t.runAttack(r, number, i, byzantine); err != nil {
			return err
		}
		for k, v := range r.Sent {
			quantise(v, byzantine[k].Vectors[i], a.GridOf(i), shape.ClipSquared)
		}
	}
	return nil
}

// runAttack sets r.Sent for vector i of a round's updates.
func (t *trial) runAttack(r *attack.Round, number, i int, byzantine []fedavg.Named) error {
	seed := seeds.Derive("choir/forge/v1", t.seed(number), "", uint64(i))
	r.Rand = rand.New(rand.NewPCG(seed, 0))
	r.Sent = make([][]float64, len(byzantine))
	t.attack.Forge(r)
	for k, v := range r.Sent {
		if v != nil && len(v) != len(r.Own[k]) {
			return fmt.Errorf("%s: the attack produced %d coordinates; expected %d",
				byzantine[k].Node, len(v), len(r.Own[k]))
		}
	}
	return nil
}

// forgeTiles is forge for updates with tiles. The attack sees them on one grid, but its result may
// lie beyond that grid's range.
func (t *trial) forgeTiles(number int, honest, byzantine []fedavg.Named) error {
	plan := t.newPlan(t.initialParams()).Matching(byzantine[0].Tiles)
	for i := range plan.Vectors() {
		var values [][]float32
		for _, u := range slices.Concat(honest, byzantine) {
			v := make([]float32, plan.Len())
			if err := plan.Values(u.Tiles, i, v); err != nil {
				return fmt.Errorf("%s: %w", u.Node, err)
			}
			values = append(values, v)
		}
		r := &attack.Round{Step: tiles.CommonStep(values)}
		for k, v := range values {
			if k < len(honest) {
				r.Honest = append(r.Honest, tiles.ToGrid(v, r.Step))
			} else {
				r.Own = append(r.Own, tiles.ToGrid(v, r.Step))
			}
		}
		if err := t.runAttack(r, number, i, byzantine); err != nil {
			return err
		}
		for k, sent := range r.Sent {
			if sent == nil {
				continue
			}
			forged := values[len(honest)+k]
			for at, x := range sent {
				forged[at] = float32(clamp(x*r.Step, 1<<63))
			}
			chunks, err := plan.Round(i, tiles.Vector{Values: forged}, tiles.Rounding{})
			if err != nil {
				return err
			}
			u := byzantine[k].Update
			u.Tiles = slices.Concat(u.Tiles[:i*len(chunks)], chunks, u.Tiles[(i+1)*len(chunks):])
		}
	}
	return nil
}

// clamp limits the magnitude of x. NaN becomes zero.
func clamp(x, limit float64) float64 {
	if math.IsNaN(x) {
		return 0
	}
	return min(max(x, -limit), limit)
}

// quantise rounds a vector to the grid and clips it to its bounds. It does nothing if v is nil.
func quantise(v []float64, q []int32, grid codec.Grid, clipSquared int64) {
	if v == nil {
		return
	}
	for k, x := range v {
		q[k] = int32(math.RoundToEven(clamp(x, float64(grid.Limit()))))
	}
	codec.Clip(q, clipSquared)
}
