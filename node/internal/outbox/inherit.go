package outbox

// Inherit replaces the journal's entries with those of the node that has moved here. They show
// which jobs and queries have read the rows without noise.
func (j *Journal) Inherit(sent []Sent) error {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.sent = sent
	return j.rewrite()
}
