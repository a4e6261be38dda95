package rounds

import "sync"

// News wakes the polls that a coordinator holds. The zero value is ready.
type News struct {
	mu   sync.Mutex // guards next
	next chan struct{}
}

// Next returns a channel that the next Tell closes. Call it before looking for news.
func (n *News) Next() <-chan struct{} {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.next == nil {
		n.next = make(chan struct{})
	}
	return n.next
}

// Tell wakes all who wait.
func (n *News) Tell() {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.next != nil {
		close(n.next)
		n.next = nil
	}
}
