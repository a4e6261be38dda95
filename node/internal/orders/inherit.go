package orders

// Inherit adopts the saved orders of the node that has moved here. Its final snapshot reflects
// every erasure that it confirmed, so this node signs the same outcomes in its own name. Recalls
// stay in force, but a node does not confirm those from before its enrolment.
func (f *Follower) Inherit() error {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, e := range f.verified.entries {
		if e.Recall != nil {
			e.Answer = nil
		} else if e.Answer != nil {
			e.Answer.Node = f.Node
			e.Answer.Sign(e.Digest, f.Key)
		}
		e.Sent = false
	}
	return f.verified.save()
}
