package cluster

// Wake ends each Pause, as a new state would.
func (r *Replica) Wake() {
	r.mu.Lock()
	defer r.mu.Unlock()
	close(r.changed)
	r.changed = make(chan struct{})
}
