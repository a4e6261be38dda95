package fedavg

import (
	"cmp"

	"choir.example/internal/kernel"
)

// scaffold is a strategy that keeps nodes with non-IID data from drifting apart (Karimireddy et al.
// 2020, "SCAFFOLD: Stochastic Controlled Averaging for Federated Learning", Algorithm 1 with option
// II). It corrects each local step by the difference between two gradient estimates, called control
// variates: the server's c and the node's c_i.
//
// Each node stores c_i in Local.Memory, and receives c with the model. An update's second vector is
// the change in c_i. Coordinates of that vector outside the quantisation grid are clamped and
// counted as saturated. Embedding rows that a node does not use keep their c_i and are not
// corrected.
//
// Set the Uniform field to use unweighted means, as in the paper. Otherwise the model and c are
// averaged with the same weights, so that c remains the weighted mean of all c_i.
//
// The paper divides by K·η, the number of steps times the learning rate. Scaffold divides by the
// total length of the steps instead (model.TrainConfig.Travel). This keeps c_i equal to the mean
// gradient even with momentum or a learning rate schedule.
type scaffold struct{ FedAvg }

// Needs implements Strategy.
func (s scaffold) Needs() Needs {
	return Needs{Uniform: s.Uniform, Vectors: 1, Memory: 1, State: 1, Shared: 1}
}

// Local implements Strategy.
func (s scaffold) Local(l *Local) error {
	ci, c, change := l.Memory[0], l.Shared[0], l.Vectors[0]
	// Correct each gradient by subtracting the node's control variate c_i and adding the server's
	// control variate c.
	l.Config.Adjust = func(at int, _, grad []float32) {
		kernel.Axpy(grad, -1, ci[at:][:len(grad)])
		kernel.Axpy(grad, 1, c[at:][:len(grad)])
	}
	l.correction = &gradientCorrection{shifted: true}
	done, err := l.Train()
	if err != nil {
		return err
	}
	// `travel` is the total length of the node's training steps. The SCAFFOLD paper writes it as
	// K·η, the number of steps times the learning rate.
	travel, err := l.Config.Travel(done.Steps, 0)
	if err != nil || travel == 0 {
		return err
	}
	// Compute the change in the node's control variate, c_i⁺ − c_i = (x − y)/(K·η) − c. Here x is
	// the global model, y the trained model and c the server's control variate.
	for _, r := range l.Touched() {
		d := change[r.From:r.To]
		copy(d, l.Global[r.From:r.To])
		kernel.Axpy(d, -1, l.Params[r.From:r.To])
		kernel.Axpby(d, -1, c[r.From:r.To], float32(1/travel))
		kernel.Axpy(ci[r.From:r.To], 1, d)
	}
	return nil
}

// Server implements Strategy.
func (s scaffold) Server(r *Round) error {
	c, share := r.State[0], r.Share()
	// Add the mean change of the nodes' control variates to the server's control variate, scaled by
	// the fraction of nodes that participated.
	for i, change := range r.Vector(0) {
		c[i] = float32(float64(c[i]) + float64(share*change))
	}
	return s.FedAvg.Server(r)
}

// Check rejects optimisers whose steps are not a sum of gradients. It also rejects clipping of
// updates, because the server's control variate would then no longer be the mean of the nodes'
// control variates.
func (scaffold) Check(a *Algorithm) error {
	return cmp.Or(a.checkLocalOptimiser(0), a.checkUnclipped("scaffold"))
}
