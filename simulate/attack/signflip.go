package attack

// SignFlip is an attack that sends the negated result of honest training, multiplied by Scale (Li
// et al. 2019, "RSA: Byzantine-Robust Stochastic Aggregation Methods for Distributed Learning from
// Heterogeneous Datasets", §5, sign-flipping attack). A Byzantine node knows only its own update.
type SignFlip struct {
	Honest
	Scale float64 // factor for the negated update; Settings.Build uses 1 by default
}

// Forge implements Attack.
func (a SignFlip) Forge(r *Round) {
	for i, own := range r.Own {
		r.Sent[i] = scaled(own, -a.Scale)
	}
}

// scaled returns a·v.
func scaled(v []int32, a float64) []float64 {
	out := make([]float64, len(v))
	for k, q := range v {
		out[k] = a * float64(q)
	}
	return out
}
