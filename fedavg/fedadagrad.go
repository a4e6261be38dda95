package fedavg

// fedAdagrad is the FedOpt variant that accumulates the squared deltas: v ← v + Δ² (Reddi et al.
// 2021, Algorithm 2).
type fedAdagrad struct{ FedOpt }

// Server implements Strategy.
func (f fedAdagrad) Server(r *Round) error {
	f.step(r, func(v, square float64) float64 { return v + square })
	return nil
}
