package trainer

import (
	"fmt"
	"slices"
	"strings"
	"sync"

	"choir.example/internal/job/trainermetrics"
)

// metricsOf returns the metrics of a reply, if the session reports any.
func (s *Session) metricsOf(r *reply, prefix string, examples int) []trainermetrics.Metric {
	numbers, _ := r.Metrics.(map[string]any)
	if !s.Reports {
		return nil
	}
	list, dropped := trainermetrics.Of(numbers, prefix, examples)
	for _, m := range list {
		s.program.accepted.add(m.Name)
	}
	for _, name := range dropped {
		s.program.dropped.add(fmt.Sprintf("%.50q", name))
	}
	return list
}

// Metrics names the metrics that the program has reported since it was made.
func (p *Program) Metrics() string { return p.accepted.String() }

// Dropped says which of its metrics were beyond the limits; empty if none were.
func (p *Program) Dropped() string {
	names := p.dropped.String()
	if names == "" {
		return ""
	}
	return fmt.Sprintf("the trainer's metrics %s were dropped; want at most %d numbers below 1e12, "+
		"named by 1 to 40 letters, digits, spaces and _./@:+-", names, trainermetrics.MaxInReply)
}

// nameSet is a bounded set. It is safe for concurrent use.
type nameSet struct {
	mu     sync.Mutex
	sorted []string
	more   bool
}

func (n *nameSet) add(name string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	switch i, found := slices.BinarySearch(n.sorted, name); {
	case found:
	case len(n.sorted) == trainermetrics.MaxInUpdate:
		n.more = true
	default:
		n.sorted = slices.Insert(n.sorted, i, name)
	}
}

func (n *nameSet) String() string {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.more {
		return strings.Join(n.sorted, ", ") + " and more"
	}
	return strings.Join(n.sorted, ", ")
}
