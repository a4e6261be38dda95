package fedavg

// fedAdam is the FedOpt variant that keeps an exponential moving average of the squared deltas: v ←
// β₂·v + (1−β₂)·Δ² (Reddi et al. 2021, Algorithm 2).
type fedAdam struct {
	FedOpt
	Beta2 float64 // β₂, the decay rate of the second moment, in [0, 1)
}

// Server implements Strategy.
func (f fedAdam) Server(r *Round) error {
	f.step(r, func(v, square float64) float64 {
		return float64(f.Beta2*v) + float64((1-f.Beta2)*square)
	})
	return nil
}
