package fedavg

import "choir.example/internal/kernel"

// fedDyn is a strategy that adds a regulariser to each node's loss, so that the nodes' optima
// converge to the global optimum (Acar et al. 2021, "Federated Learning Based on Dynamic
// Regularization", Algorithm 1). The regulariser changes in every round.
//
// A node with loss L and parameters θ minimises L(θ) − ⟨g, θ⟩ + α/2·‖θ − θ_global‖². Here g is the
// node's state: the gradient of L at the end of its previous round. The server's state h is the
// mean of all nodes' g. The server subtracts h/α from the model. All means are unweighted.
type fedDyn struct {
	// Alpha is the regularisation weight α, which must be positive. A smaller α lets nodes move
	// further from the global model, and increases the correction that the server applies to the
	// model.
	Alpha float64
}

// Needs implements Strategy.
func (fedDyn) Needs() Needs { return Needs{Uniform: true, Memory: 1, State: 1} }

// Local implements Strategy.
func (f fedDyn) Local(l *Local) error {
	g, alpha := l.Memory[0], float32(f.Alpha)
	// the regularised gradient is ∇L − g + α(θ − θ_global)
	l.Config.Adjust = func(at int, params, grad []float32) {
		kernel.Axpy(grad, -1, g[at:][:len(grad)])
		kernel.Axpy(grad, alpha, params)
		kernel.Axpy(grad, -alpha, l.Global[at:][:len(grad)])
	}
	l.correction = &gradientCorrection{mu: f.Alpha, shifted: true}
	if _, err := l.Train(); err != nil {
		return err
	}
	for _, r := range l.Touched() {
		for i := r.From; i < r.To; i++ { // update the node's state: g ← g − α(θ − θ_global)
			g[i] -= alpha * (l.Params[i] - l.Global[i])
		}
	}
	return nil
}

// Server implements Strategy.
func (f fedDyn) Server(r *Round) error {
	h, share := r.State[0], r.Share()
	// Update the server's state h and the model θ. With Δ the mean update and `share` the fraction
	// of nodes that participated, h ← h − α·share·Δ and θ ← θ + Δ − h/α.
	for i, d := range r.Delta() {
		now := float64(h[i]) - float64(f.Alpha*share*d)
		h[i] = float32(now)
		r.Next[i] = float32(float64(r.Global[i]) + d - now/f.Alpha)
	}
	return nil
}

// Check returns an error if updates are clipped. FedDyn requires the server's state (h) to equal
// the mean of all nodes' states (g), and clipping would break that equality.
func (fedDyn) Check(a *Algorithm) error { return a.checkUnclipped("feddyn") }
