package attack

// mimic is an attack that copies the update of one honest node, so that this node's data is
// over-represented. The copies look normal, but are harmful if the data is non-IID (Karimireddy et
// al. 2022, "Byzantine-Robust Learning on Heterogeneous Datasets via Bucketing", §3.2).
//
// The adversary knows all honest updates. In the paper, it observes them during a warm-up phase to
// choose which node to copy. Mimic instead always copies the honest node whose name sorts first.
type mimic struct{ Honest }

// Forge implements Attack.
func (mimic) Forge(r *Round) {
	if len(r.Honest) > 0 {
		r.sendAll(scaled(r.Honest[0], 1))
	}
}
