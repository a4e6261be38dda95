// Package fedavg is the algorithm of federated learning: how a node turns a model and its examples
// into an update (Client), how updates add up exactly (Sum), and how the server makes the next
// global model from them (Algorithm.Combine). Strategies such as FedAvg or SCAFFOLD define both
// halves; robust rules such as Krum replace the mean.
//
// Updates consist of integers on a public grid, so sums are exact: the same set of updates gives
// the same bits in any order and grouping, on every replica. Floats appear only after the sum, in a
// strategy's server step, where + − × ÷ in float64 give the same result on every processor.
//
//	sum := fedavg.NewSum(shape)
//	for _, u := range updates {
//		if err := u.Check(shape); err != nil { … }
//		if err := sum.Add(u); err != nil { … }
//	}
//	next, err := algorithm.Combine(global, state, fedavg.Counted{Sum: sum, Fleet: nodes})
//
// The package knows no keys and no network connections. It draws no noise: for DP-SGD the caller
// passes sampling and noise in.
package fedavg
