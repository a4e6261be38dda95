package attack

// Mimic sends the update of one honest node, so that this node's data counts more than the others'.
// The copies look normal, but do harm if nodes have different data (Karimireddy et al. 2022,
// "Byzantine-Robust Learning on Heterogeneous Datasets via Bucketing", §3.2). The adversary knows
// all honest updates. The paper chooses the node along the direction in which updates differ most,
// in a first phase of the training; Mimic always takes the first node by name.
type Mimic struct{ Honest }

// Forge implements Attack.
func (Mimic) Forge(r *Round) {
	if len(r.Honest) > 0 {
		r.sendAll(scaled(r.Honest[0], 1))
	}
}
