package simulate

import (
	"fmt"
	"math"
	"math/rand/v2"

	"choir.example/fedavg"
	"choir.example/internal/config/setting"
	"choir.example/internal/encoding/codec"
	"choir.example/internal/encoding/seeds"
	"choir.example/internal/job/capability"
	"choir.example/internal/job/family"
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
	t.algorithm.OneGrid = true // attacks forge whole vectors of integers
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
	a := t.algorithm.At(steps)
	shape := a.Shape()
	for i := range shape.Vectors {
		seed := seeds.Derive("choir/forge/v1", t.seed(number), "", uint64(i))
		r := &attack.Round{Step: a.GridOf(i).Step(), Rand: rand.New(rand.NewPCG(seed, 0)),
			Sent: make([][]float64, len(byzantine))}
		for _, u := range honest {
			r.Honest = append(r.Honest, u.Vectors[i])
		}
		for _, u := range byzantine {
			r.Own = append(r.Own, u.Vectors[i])
		}
		t.attack.Forge(r)
		for k, v := range r.Sent {
			if v == nil {
				continue
			}
			if len(v) != len(byzantine[k].Vectors[i]) {
				return fmt.Errorf("%s: the attack produced %d coordinates; expected %d",
					byzantine[k].Node, len(v),
					len(byzantine[k].Vectors[i]))
			}
			quantise(v, byzantine[k].Vectors[i], a.GridOf(i), shape.ClipSquared)
		}
	}
	return nil
}

// quantise rounds a vector to the grid and clips it to its bounds. NaN becomes zero.
func quantise(v []float64, q []int32, grid codec.Grid, clipSquared int64) {
	limit := float64(grid.Limit())
	for k, x := range v {
		if x != x {
			x = 0
		}
		q[k] = int32(math.RoundToEven(min(max(x, -limit), limit)))
	}
	codec.Clip(q, clipSquared)
}
