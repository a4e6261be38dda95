// Package attack implements poisoning attacks by Byzantine nodes. A Byzantine node modifies its
// examples before training, or its update afterwards. Package simulate uses these attacks to test
// robust aggregation rules; real nodes do not contain them.
//
//	a, err := attack.Settings{Attack: "alie"}.Build(attack.Data{
//		Input: []int{28, 28, 1}, Classes: 10, Targets: 1,
//	})
//
// Each attack has the same knowledge as the adversary in the paper that introduced it, as
// documented on its type. Forged updates are rounded, and clipped to the bounds beyond which a
// coordinator would reject them.
//
// To add an attack, write a type that satisfies Attack. Embed Honest for the methods that the
// attack does not need.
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

// Attack defines the joint behaviour of all Byzantine nodes in a fleet. It keeps no state between
// rounds.
type Attack interface {
	// Poison modifies a Byzantine node's examples in place before each local training. The random
	// generator's seed differs between nodes, but each node gets the same seed in every round.
	Poison(x, y []float32, rng *rand.Rand)
	// Forge replaces the updates that the Byzantine nodes computed. It is called only in rounds in
	// which a Byzantine node participates. An update may consist of several vectors, and Forge is
	// called once for each of them.
	Forge(r *Round)
}

// Honest is an Attack that changes nothing. Other attacks embed it for the methods that they do not
// need.
type Honest struct{}

// Poison implements Attack.
func (Honest) Poison(x, y []float32, rng *rand.Rand) {}

// Forge implements Attack.
func (Honest) Forge(r *Round) {}

// Round is the attacker's view of a round. An attack may modify only the `Sent` field.
//
// An update may consist of several vectors of integers. A Round holds just one of them from each
// update, for example every update's first vector. In asynchronous training, the vectors come from
// the server's buffer, and have not yet been scaled down for staleness.
type Round struct {
	// Honest holds the honest nodes' vectors, sorted by node name. It may be empty. In an
	// asynchronous run, it may contain two vectors from the same node.
	Honest [][]int32
	// Own holds the vectors that the Byzantine nodes computed by training, before they are forged.
	// They are sorted by node name.
	Own  [][]int32
	Step float64 // spacing of the quantisation grid; an integer n in a vector means n*Step
	Rand *rand.Rand

	// `Sent` is the attack's output. It holds one vector per Byzantine node, in units of the grid
	// spacing (Round.Step). The vectors are rounded and clipped afterwards. If an entry is nil,
	// that node sends its unmodified vector from Round.Own. Several entries may share the same
	// slice.
	Sent [][]float64
}

// sendAll makes every Byzantine node send the same vector.
func (r *Round) sendAll(v []float64) {
	for i := range r.Sent {
		r.Sent[i] = v
	}
}

// Triggered is a backdoor Attack: it trains the model to assign examples that contain a trigger
// pattern to a target class.
type Triggered interface {
	Attack
	// Mark adds the trigger pattern to one example.
	Mark(x []float32)
	// Target returns the target class.
	Target() int
}

// Data describes the data set to an attack.
type Data struct {
	Input   []int // shape of an example: [features], [ids], or [height, width, channels]
	Classes int   // labels range from 0 to Classes-1; Classes is 1 for binary labels
	Targets int   // number of labels per example
	IDs     bool  // true if inputs are ids rather than numeric values
}

// Settings specify which nodes of a fleet are Byzantine and which attack they use. The zero value
// means that all nodes are honest.
type Settings struct {
	Attack string `json:"attack,omitempty" yaml:"attack"` // one of the names that Attacks returns
	// Nodes is the number of Byzantine nodes. They are chosen at random, based on the seed. If
	// Nodes is 0, Share determines the number.
	Nodes int `json:"nodes,omitempty" yaml:"nodes"`
	// fraction of nodes that are Byzantine; below 1; a 0 in YAML gives a baseline without any
	Share float64 `json:"share,omitempty" yaml:"share" usual:"unset"`
	// Scale is the strength of the attack. Its meaning depends on the attack, and 0 selects the
	// attack's default.
	Scale  float64 `json:"scale,omitempty" yaml:"scale" usual:"which depends on the attack"`
	Target int     `json:"target,omitempty" yaml:"target"` // target class of the backdoor attack
}

// attackInfo describes an attack.
type attackInfo struct {
	// `data` lists what the attack needs from the data set, as words separated by spaces. The
	// possible words are "labels" and "quantities" (numeric inputs). The list may be empty.
	data              string
	scaled            bool
	needsOtherUpdates bool // true if a forged update also depends on other nodes' updates
	build             func(s Settings, d Data) Attack
}

// attacks maps names to attacks.
var attacks = map[string]attackInfo{
	"label-flip": {"labels", false, false,
		func(_ Settings, d Data) Attack { return labelFlip{Classes: d.Classes} }},
	"sign-flip": {"", true, false,
		func(s Settings, _ Data) Attack { return SignFlip{Scale: cmp.Or(s.Scale, 1)} }},
	"alie": {"", true, true,
		func(s Settings, _ Data) Attack { return alie{Deviations: s.Scale} }},
	"inner-product": {"", true, true,
		func(s Settings, _ Data) Attack { return innerProduct{Scale: cmp.Or(s.Scale, .1)} }},
	"min-max": {"", false, true, func(Settings, Data) Attack { return minMax{} }},
	"gaussian": {"", true, false,
		func(s Settings, _ Data) Attack { return gaussian{Deviation: cmp.Or(s.Scale, 1)} }},
	"mimic": {"", false, true, func(Settings, Data) Attack { return mimic{} }},
	"backdoor": {"labels quantities", true, false, func(s Settings, d Data) Attack {
		return backdoor{Input: d.Input, Class: s.Target, Scale: cmp.Or(s.Scale, 1)}
	}},
}

// Attacks returns the sorted names of all attacks.
func Attacks() []string { return slices.Sorted(maps.Keys(attacks)) }

// Alone returns the names of the attacks that a Byzantine node can perform with only its own
// examples and update. The remaining attacks work only if the attacker can see other nodes'
// updates.
func Alone() []string {
	return slices.DeleteFunc(Attacks(),
		func(name string) bool { return attacks[name].needsOtherUpdates })
}

// Build creates the attack that the settings name. It returns nil, nil for the zero Settings.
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
		return nil, setting.Errorf("scale", " is %v; expected a value above 0 and at most 1e+06", s.Scale)
	case s.Scale > 0 && !k.scaled:
		return nil, setting.Errorf("scale", " does not apply to %s", s.Attack)
	case s.Target != 0 && s.Attack != "backdoor":
		return nil, setting.Errorf("target", " applies only to backdoor, not to %s", s.Attack)
	case s.Target < 0 || s.Target >= max(d.Classes, 2):
		return nil, setting.Errorf("target", " is %d; expected a class from 0 to %d", s.Target,
			max(d.Classes, 2)-1)
	case strings.Contains(k.data, "labels") && d.Targets != 1:
		return nil, setting.At("attack", fmt.Errorf("%s requires examples with one label each", s.Attack))
	case strings.Contains(k.data, "quantities") && d.IDs:
		return nil, setting.At("attack",
			fmt.Errorf("%s requires numeric inputs, but the data set's inputs are ids", s.Attack))
	}
	return k.build(s, d), nil
}

// Liars chooses the Byzantine nodes at random, and returns for each node index whether that node is
// Byzantine. The same seed always selects the same nodes.
func (s Settings) Liars(fleet int, seed uint64) ([]bool, error) {
	n := s.Nodes
	switch {
	case !(s.Share >= 0 && s.Share < 1):
		return nil, setting.Errorf("share", " is %v; expected at least 0 and below 1", s.Share)
	case s.Nodes > 0 && s.Share > 0:
		return nil, setting.At("nodes", errors.New("both nodes and share are set; set only one of them"))
	case n == 0 && setting.IsExplicitZero(s.Share):
		return make([]bool, fleet), nil
	case s.Share > 0:
		n = int(s.Share*float64(fleet) + .5)
	}
	if n < 1 || n >= fleet {
		return nil, setting.At("nodes",
			fmt.Errorf("%d of %d nodes would be Byzantine; set nodes or share to select 1 to %d "+
				"Byzantine nodes",
				n, fleet, fleet-1))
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
