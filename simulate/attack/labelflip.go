package attack

import "math/rand/v2"

// labelFlip is an attack that trains on wrong labels: class l becomes Classes-1-l (Fang et al.
// 2020, "Local Model Poisoning Attacks to Byzantine-Robust Federated Learning", §V-A). A Byzantine
// node knows only its own examples.
type labelFlip struct {
	Honest
	Classes int // number of classes; 1 for binary labels
}

// Poison implements Attack.
func (a labelFlip) Poison(_, y []float32, _ *rand.Rand) {
	top := float32(max(a.Classes, 2) - 1)
	for i, label := range y {
		y[i] = top - label
	}
}
