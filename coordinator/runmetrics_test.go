package coordinator

import (
	"fmt"
	"testing"
	"time"

	"choir.example/internal/state"
	choirv1 "choir.example/proto/choir/v1"

	"github.com/prometheus/client_golang/prometheus"
	"google.golang.org/protobuf/proto"
)

func TestMetricsOfRecurringJobs(t *testing.T) {
	daily, err := proto.Marshal(&choirv1.JobSpec{EveryMs: 86400e3})
	if err != nil {
		t.Fatal(err)
	}
	monthly := state.UpdateOf(&choirv1.SubmitJob{Spec: &choirv1.JobSpec{EveryMs: 30 * 86400e3}})
	s, now := state.New(), time.UnixMilli(100e3)
	late := state.Ending{Owed: 40e3, Failed: 2}
	s.Jobs = map[string]*state.Job{
		"failing": {Spec: daily, State: state.JobRunning, Wakes: 900e3, Ending: late},
		"new":     {Spec: daily, State: state.JobRunning},
		"once":    {State: state.JobRunning},
		"paused":  {Spec: daily, State: state.JobPaused, Ending: late},
		"rests":   {Spec: daily, State: state.JobRunning, Wakes: 900e3},
		"slowed": {Spec: daily, State: state.JobRunning, Wakes: 40e3, Ending: state.Ending{Owed: 40e3},
			Update: monthly},
		"stopped": {Spec: daily, State: state.JobStopped, Ending: late},
	}
	s.Releases["m"] = []state.Release{{Time: 10e3, Variants: []state.Variant{{Published: true}}}}
	registry := prometheus.NewRegistry()
	registry.MustRegister(newRunMetrics(func() *state.State { return s },
		func() time.Time { return now }))
	got := ""
	for range 2 {
		families, err := registry.Gather()
		if err != nil {
			t.Fatal(err)
		}
		got, now = "", now.Add(5*time.Second)
		for _, f := range families {
			got += "\n" + f.GetName()
			for _, m := range f.Metric {
				got += fmt.Sprintf(" %s=%v", m.Label[0].GetValue(), m.Gauge.GetValue())
			}
		}
	}
	const want = `
choir_coordinator_job_failed_runs failing=2 new=0 paused=2 rests=0 slowed=0
choir_coordinator_job_overdue_seconds failing=65 new=5 paused=0 rests=0 slowed=0
choir_coordinator_release_age_seconds m=95`
	if got != want {
		t.Errorf("%s\nwant%s", got, want)
	}
}
