// Package attack has the attacks of lying nodes. A liar changes its examples before training, or
// its update afterwards. Attacks are for simulations that test robust rules; no node contains them.
//
//	a, err := attack.Settings{Attack: "alie"}.Build(attack.Data{
//		Input: []int{28, 28, 1}, Classes: 10, Targets: 1,
//	})
//
// An attack knows what the adversary of its paper knows; each file says what that is. Forged
// updates are rounded to the round's grid and clipped to its bounds, because a coordinator would
// refuse anything else.
//
// To add an attack, write a type that satisfies Attack. Embed Honest for the methods that it does
// not need.
package attack

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"

	"choir.example/internal/config/nearest"
	"choir.example/internal/config/setting"
)

// Attack is what all liars of a fleet do together. It keeps nothing from round to round.
type Attack interface {
	// Poison changes a liar's examples in place before each training. rng starts with the same numbers
	// each time, different ones for each node.
	Poison(x, y []float32, rng *rand.Rand)
	// Forge replaces the updates that the liars computed. It is called once per round for each vector
	// of the updates, if a liar takes part.
	Forge(r *Round)
}

// Honest does nothing. Attacks embed it for the methods that they do not need.
type Honest struct{}

// Poison implements Attack.
func (Honest) Poison(x, y []float32, rng *rand.Rand) {}

// Forge implements Attack.
func (Honest) Forge(r *Round) {}

// Round is one vector of all updates of a round, as the adversary sees them. With an asynchronous
// server it covers the updates of one buffer, before their staleness discounts. Vectors are
// integers on the grid of the updates. Only Sent may be changed.
type Round struct {
	// of honest nodes, in order of names; may be empty, and a buffer may have two of one node
	Honest [][]int32
	Own    [][]int32 // what the liars computed, in order of names
	Step   float64   // grid step, in units of a parameter
	Rand   *rand.Rand

	// Sent receives what each liar sends, on the grid. It is rounded and clipped afterwards. nil
	// stands for the vector in Own. Several liars may send the same slice.
	Sent [][]float64
}

// sendAll makes every liar send the same vector.
func (r *Round) sendAll(v []float64) {
	for i := range r.Sent {
		r.Sent[i] = v
	}
}

// Triggered is an Attack that teaches the model to assign marked examples to one class.
type Triggered interface {
	Attack
	// Mark puts the mark on one example.
	Mark(x []float32)
	// Target returns the class.
	Target() int
}

// Data is what an attack knows of the data set.
type Data struct {
	Input   []int // shape of an example: [features], [ids], or [height, width, channels]
	Classes int   // labels are from 0 to Classes-1; 1 for a label that is 0 or 1
	Targets int   // labels of an example
	IDs     bool  // inputs are ids, not quantities
}

// Settings say which nodes of a fleet lie, and how. The zero value is a fleet without liars.
type Settings struct {
	Attack string `json:"attack,omitempty" yaml:"attack"` // one of Attacks
	// number of liars, drawn by the seed; 0: use Share
	Nodes int     `json:"nodes,omitempty" yaml:"nodes"`
	Share float64 `json:"share,omitempty" yaml:"share"` // share of liars in the fleet, below 1
	// strength of the attack, as its file says; 0: the usual
	Scale  float64 `json:"scale,omitempty" yaml:"scale" usual:"the attack's"`
	Target int     `json:"target,omitempty" yaml:"target"` // backdoor: the class
}

// attackInfo describes an attack.
type attackInfo struct {
	data              string // what the attack needs: labels, quantities
	scaled            bool
	needsOtherUpdates bool // a liar's update also depends on other nodes' updates
	build             func(s Settings, d Data) Attack
}

// attacks has all attacks by name.
var attacks = map[string]attackInfo{
	"label-flip": {"labels", false, false,
		func(_ Settings, d Data) Attack { return LabelFlip{Classes: d.Classes} }},
	"sign-flip": {"", true, false,
		func(s Settings, _ Data) Attack { return SignFlip{Scale: cmp.Or(s.Scale, 1)} }},
	"alie": {"", true, true,
		func(s Settings, _ Data) Attack { return ALIE{Deviations: s.Scale} }},
	"inner-product": {"", true, true,
		func(s Settings, _ Data) Attack { return InnerProduct{Scale: cmp.Or(s.Scale, .1)} }},
	"min-max": {"", false, true, func(Settings, Data) Attack { return MinMax{} }},
	"gaussian": {"", true, false,
		func(s Settings, _ Data) Attack { return Gaussian{Deviation: cmp.Or(s.Scale, 1)} }},
	"mimic": {"", false, true, func(Settings, Data) Attack { return Mimic{} }},
	"backdoor": {"labels quantities", true, false, func(s Settings, d Data) Attack {
		return Backdoor{Input: d.Input, Class: s.Target, Scale: cmp.Or(s.Scale, 1)}
	}},
}

// Attacks returns the names of all attacks in order.
func Attacks() []string { return slices.Sorted(maps.Keys(attacks)) }

// Alone returns the names of the attacks in which a liar uses only its own examples and update. The
// others have no effect if no other update is visible.
func Alone() []string {
	return slices.DeleteFunc(Attacks(),
		func(name string) bool { return attacks[name].needsOtherUpdates })
}

// Build makes the attack that the settings name. It returns nil, nil for a fleet without liars.
func (s Settings) Build(d Data) (Attack, error) {
	if s == (Settings{}) {
		return nil, nil
	}
	k, ok := attacks[s.Attack]
	if !ok {
		return nil, setting.Errorf("attack", " %w", &nearest.Unknown{Word: s.Attack, Known: Attacks()})
	}
	switch {
	case !(s.Scale >= 0 && s.Scale <= 1e6):
		return nil, setting.Errorf("scale", " is %v, want above 0 and at most 1e+06", s.Scale)
	case s.Scale > 0 && !k.scaled:
		return nil, setting.Errorf("scale", " is not for %s", s.Attack)
	case s.Target != 0 && s.Attack != "backdoor":
		return nil, setting.Errorf("target", " is for backdoor, not for %s", s.Attack)
	case s.Target < 0 || s.Target >= max(d.Classes, 2):
		return nil, setting.Errorf("target", " is %d, want a class, 0 to %d", s.Target,
			max(d.Classes, 2)-1)
	case strings.Contains(k.data, "labels") && d.Targets != 1:
		return nil, setting.At("attack", fmt.Errorf("%s needs examples with one label each", s.Attack))
	case strings.Contains(k.data, "quantities") && d.IDs:
		return nil, setting.At("attack",
			fmt.Errorf("%s needs numeric inputs, and these are ids", s.Attack))
	}
	return k.build(s, d), nil
}

// Liars draws which nodes of a fleet lie, by index. The same seed always draws the same nodes.
func (s Settings) Liars(fleet int, seed uint64) ([]bool, error) {
	n := s.Nodes
	switch {
	case !(s.Share >= 0 && s.Share < 1):
		return nil, setting.Errorf("share", " is %v, want 0 to below 1", s.Share)
	case s.Nodes > 0 && s.Share > 0:
		return nil, setting.At("nodes", errors.New("both nodes and share are set; set only one of them"))
	case s.Share > 0:
		n = int(s.Share*float64(fleet) + .5)
	}
	if n < 1 || n >= fleet {
		return nil, setting.At("nodes",
			fmt.Errorf("%d of %d nodes lie, want 1 to %d; set nodes or share", n, fleet, fleet-1))
	}
	byzantine := make([]bool, fleet)
	for _, i := range rand.New(rand.NewPCG(seed, 0x6c69617273)).Perm(fleet)[:n] {
		byzantine[i] = true
	}
	return byzantine, nil
}

// meanOf returns the mean of vectors. There must be at least one.
func meanOf(vectors [][]int32) []float64 {
	mean := make([]float64, len(vectors[0]))
	for _, v := range vectors {
		for k, q := range v {
			mean[k] += float64(q)
		}
	}
	for k := range mean {
		mean[k] /= float64(len(vectors))
	}
	return mean
}
