package outbox

import (
	"slices"
	"strings"
	"testing"

	"choir.example/node/internal/fedtest"

	"github.com/prometheus/client_golang/prometheus"
)

// Each update with an outcome counts once in each metric, so that sums over outcomes are correct.
func TestUpdatesAreCountedOnce(t *testing.T) {
	t.Parallel()
	registry := prometheus.NewRegistry()
	m := NewMetrics(registry)
	for _, outcome := range []string{OutcomeCounted, OutcomeReceived, OutcomeRefused} {
		m.sending(100)
		m.recordOutcome(outcome)
	}
	m.recordOutcome(OutcomeCounted) // the masked update, which was only received before
	page := fedtest.MetricsPage(registry)
	var updates []string
	for line := range strings.Lines(page) {
		if strings.HasPrefix(line, "choir_node_updates_total") ||
			strings.HasPrefix(line, "choir_node_sent_updates_total") {
			updates = append(updates, strings.TrimSpace(line))
		}
	}
	want := []string{"choir_node_sent_updates_total 3",
		`choir_node_updates_total{outcome="counted"} 2`,
		`choir_node_updates_total{outcome="refused"} 1`,
		`choir_node_updates_total{outcome="uncounted"} 0`,
		`choir_node_updates_total{outcome="unknown"} 0`}
	if !slices.Equal(updates, want) {
		t.Errorf("%q, want %q", updates, want)
	}
}
