package fedavg

import "choir.example/model/kernel"

// FedDyn adds a regulariser to each node's loss and updates it in every round, so that the nodes'
// optima converge to the global optimum (Acar et al. 2021, "Federated Learning Based on Dynamic
// Regularization", Algorithm 1). A node minimises L(θ) − ⟨g, θ⟩ + α/2·‖θ − θ_global‖². The node's
// state g is the gradient of L at the end of its previous round. The server keeps h, the mean of
// all nodes' g, and subtracts h/α from the model. All means are unweighted.
type FedDyn struct {
	// Alpha is the regularisation weight α, which must be positive. A smaller α lets nodes move
	// further from the global model, and increases the correction that the server applies to the
	// model.
	Alpha float64
}

// Needs implements Strategy.
func (FedDyn) Needs() Needs { return Needs{Uniform: true, Memory: 1, State: 1} }

// Local implements Strategy.
func (f FedDyn) Local(l *Local) error {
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
func (f FedDyn) Server(r *Round) error {
	h, share := r.State[0], r.Share()
	// update the server's state and the model: h ← h − α·|S|/N·Δ, θ ← θ + Δ − h/α
	for i, d := range r.Delta() {
		now := float64(h[i]) - float64(f.Alpha*share*d)
		h[i] = float32(now)
		r.Next[i] = float32(float64(r.Global[i]) + d - now/f.Alpha)
	}
	return nil
}

// Check returns an error if updates are clipped. FedDyn requires the server's state (h) to equal
// the mean of all nodes' states (g), and clipping would break that equality.
func (FedDyn) Check(a *Algorithm) error { return a.checkUnclipped("feddyn") }
