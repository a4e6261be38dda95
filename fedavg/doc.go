// Package fedavg implements the federated learning algorithms used by nodes, coordinators and
// simulations. [Client] computes a node's update from the global model and the node's examples.
// [Sum] adds updates exactly. [Algorithm.Combine] computes the next global model from the sum. A
// [Strategy], such as FedAvg or SCAFFOLD, defines both local training and the server step. A robust
// [Rule], such as Krum, replaces the mean to tolerate Byzantine nodes.
//
// Updates are rounded to integers, so sums are exact: the same set of updates
// gives a bit-identical sum in any order and grouping, on every replica. Floating-point numbers are
// used only after summation, in the strategy's server step, where + − × ÷ in float64 give the same
// result on every processor.
//
//	sum := fedavg.NewSum(shape)
//	for _, u := range updates {
//		if err := u.Check(shape); err != nil { … }
//		if err := sum.Add(u); err != nil { … }
//	}
//	next, err := algorithm.Combine(global, state, fedavg.Counted{Sum: sum, Fleet: nodes})
//
// The package does not handle cryptographic keys or network connections. It also generates no
// noise: for DP-SGD, the caller supplies the sampling and the noise.
package fedavg
