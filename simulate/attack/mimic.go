package attack

// Mimic is an attack that copies the update of one honest node, so that this node's data is
// over-represented. The copies look normal, but are harmful if the data is non-IID (Karimireddy et
// al. 2022, "Byzantine-Robust Learning on Heterogeneous Datasets via Bucketing", §3.2). The
// adversary knows all honest updates. The paper uses a warm-up phase to choose the node along the
// direction in which updates differ most; Mimic always copies the first node by name.
type Mimic struct{ Honest }

// Forge implements Attack.
func (Mimic) Forge(r *Round) {
	if len(r.Honest) > 0 {
		r.sendAll(scaled(r.Honest[0], 1))
	}
}
