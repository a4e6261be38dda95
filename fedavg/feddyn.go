package fedavg

import "choir.example/model/kernel"

// FedDyn adapts each node's loss round by round until the optima of all nodes coincide with that of
// the federation (Acar et al. 2021, "Federated Learning Based on Dynamic Regularization", Algorithm
// 1). A node minimises L(θ) − ⟨g, θ⟩ + α/2·‖θ − θ_global‖². Its memory g is the gradient of L at
// the end of its last round. The server keeps h, the mean of all g, and subtracts h/α. All means
// are uniform.
type FedDyn struct {
	// α, above 0: a smaller α lets nodes move further from the global model and makes h correct more
	Alpha float64
}

// Needs implements Strategy.
func (FedDyn) Needs() Needs { return Needs{Uniform: true, Memory: 1, State: 1} }

// Local implements Strategy.
func (f FedDyn) Local(l *Local) error {
	g, alpha := l.Memory[0], float32(f.Alpha)
	l.Config.Adjust = func(at int, params, grad []float32) { // ∇L − g + α(θ − θ_global)
		kernel.Axpy(grad, -1, g[at:][:len(grad)])
		kernel.Axpy(grad, alpha, params)
		kernel.Axpy(grad, -alpha, l.Global[at:][:len(grad)])
	}
	l.correction = &gradientCorrection{mu: f.Alpha, shifted: true}
	if _, err := l.Train(); err != nil {
		return err
	}
	for _, r := range l.Touched() {
		for i := r.From; i < r.To; i++ { // g ← g − α(θ − θ_global)
			g[i] -= alpha * (l.Params[i] - l.Global[i])
		}
	}
	return nil
}

// Server implements Strategy.
func (f FedDyn) Server(r *Round) error {
	h, share := r.State[0], r.Share()
	for i, d := range r.Delta() { // h ← h − α·|S|/N·Δ, θ ← θ + Δ − h/α
		now := float64(h[i]) - float64(f.Alpha*share*d)
		h[i] = float32(now)
		r.Next[i] = float32(float64(r.Global[i]) + d - now/f.Alpha)
	}
	return nil
}

// Check rejects clipping, after which h would no longer be the mean of all g.
func (FedDyn) Check(a *Algorithm) error { return a.checkUnclipped("feddyn") }
