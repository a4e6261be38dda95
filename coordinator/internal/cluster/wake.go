package cluster

// Wake makes all pending WaitForChange calls return, as if the state had changed.
func (r *Replica) Wake() {
	r.mu.Lock()
	defer r.mu.Unlock()
	close(r.changed)
	r.changed = make(chan struct{})
}
