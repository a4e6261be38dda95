package coordinator

import (
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus/promhttp"
)

// Counters are exported before their first event, because Prometheus sees no increase in a counter
// whose first sample is 1.
func TestCountersBeginAtZero(t *testing.T) {
	w := httptest.NewRecorder()
	promhttp.HandlerFor(newMetrics().registry, promhttp.HandlerOpts{}).ServeHTTP(w,
		httptest.NewRequest("GET", "/metrics", nil))
	for _, line := range []string{
		`choir_coordinator_updates_total{outcome="refused"} 0`,
		`choir_coordinator_updates_total{outcome="given_up"} 0`,
		`choir_coordinator_rounds_total{end="abandoned",kind="train"} 0`,
	} {
		if !strings.Contains(w.Body.String(), "\n"+line+"\n") {
			t.Errorf("no line %q", line)
		}
	}
}
