package cluster

// Wake ends each WaitForChange, as a new state would.
func (r *Replica) Wake() {
	r.mu.Lock()
	defer r.mu.Unlock()
	close(r.changed)
	r.changed = make(chan struct{})
}
