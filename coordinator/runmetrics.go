package coordinator

import (
	"cmp"
	"maps"
	"slices"
	"sync"
	"time"

	"choir.example/internal/state"

	"github.com/prometheus/client_golang/prometheus"
)

// runMetrics is a Prometheus collector for failed and overdue runs of recurring jobs, and for the
// age of the newest releases.
type runMetrics struct {
	state                func() *state.State
	now                  func() time.Time
	failed, overdue, age *prometheus.Desc

	mu sync.Mutex // guards due
	// The `due` map holds the scheduled start of each recurring job's run, in Unix milliseconds.
	// The replicated state records no such time for a job's first run. In that case, the map holds
	// the time at which this metrics collector first saw the job.
	due map[string]int64
}

func newRunMetrics(s func() *state.State, now func() time.Time) *runMetrics {
	return &runMetrics{state: s, now: now,
		failed: prometheus.NewDesc("choir_coordinator_job_failed_runs",
			"Number of consecutive failed runs of each recurring job, for at most 100 jobs.",
			[]string{"name"}, nil),
		overdue: prometheus.NewDesc("choir_coordinator_job_overdue_seconds",
			"Seconds by which each recurring job is overdue in producing an evaluated model; 0 while the "+
				"job is paused. Reported for at most 100 jobs.", []string{"name"}, nil),
		age: prometheus.NewDesc("choir_coordinator_release_age_seconds",
			"Seconds since a recurring job published the newest release of each model, for at most "+
				"100 models.",
			[]string{"model"}, nil)}
}

// Describe implements prometheus.Collector.
func (m *runMetrics) Describe(out chan<- *prometheus.Desc) {
	out <- m.failed
	out <- m.overdue
	out <- m.age
}

func (m *runMetrics) Collect(out chan<- prometheus.Metric) {
	m.mu.Lock()
	defer m.mu.Unlock()
	s, now := m.state(), m.now().UnixMilli()
	gauge := func(d *prometheus.Desc, value float64, label string) {
		out <- prometheus.MustNewConstMetric(d, prometheus.GaugeValue, value, label)
	}
	since := func(ms int64) float64 { return float64(max(now-ms, 0)) / 1e3 }
	due := map[string]int64{}
	for _, name := range slices.Sorted(maps.Keys(s.Jobs)) {
		j := s.Jobs[name]
		if j.Ended() || len(due) == maxJobSeries || j.MustSpec().EveryMs == 0 {
			continue
		}
		due[name] = cmp.Or(s.Owed(j), m.due[name], now)
		if j.State == state.JobPaused {
			due[name] = max(now, j.Wakes)
		}
		gauge(m.failed, float64(j.Ending.Failed), name)
		gauge(m.overdue, since(due[name]), name)
	}
	m.due = due
	exported := 0
	for _, model := range slices.Sorted(maps.Keys(s.Releases)) {
		if r, ok := s.Newest(model); ok && r.Time > 0 && exported < maxJobSeries {
			exported++
			gauge(m.age, since(r.Time), model)
		}
	}
}
