package jobcmd

import (
	"encoding/json"
	"io"
	"net/http"
	"net/http/httptest"
	"testing"

	"choir.example/cmd/choir/internal/mlflow"
	"choir.example/internal/state"
	choirv1 "choir.example/proto/choir/v1"
)

// trackedMetric identifies one value of a metric.
type trackedMetric struct {
	Key  string
	Step int
}

// track reports a status to a run that started at 7 ms and is tagged with release 1. It returns
// the metrics' timestamps and the run's tags.
func track(t *testing.T, s *choirv1.JobStatus) (map[trackedMetric]int64, map[string]string) {
	times, tags := map[trackedMetric]int64{}, map[string]string{"choir.release": "1"}
	fake := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var batch struct {
			Tags    []struct{ Key, Value string }
			Metrics []struct {
				trackedMetric
				Timestamp int64
			}
		}
		_ = json.NewDecoder(r.Body).Decode(&batch) // a GET request has no body
		for _, m := range batch.Metrics {
			times[m.trackedMetric] = m.Timestamp
		}
		for _, tag := range batch.Tags {
			tags[tag.Key] = tag.Value
		}
		_, _ = io.WriteString(w, `{"runs": [{"info": {"run_id": "r", "start_time": 7},
			"data": {"tags": [{"key": "choir.release", "value": "1"}]}}]}`)
	}))
	defer fake.Close() // waits for the handlers
	server, err := mlflow.Flag{MLflow: &fake.URL}.Server()
	if err != nil {
		t.Fatal(err)
	}
	job := tracker{server: server, stderr: io.Discard}
	job.reportStatus(s)
	job.end()
	return times, tags
}

func closedRound(n uint64, kind choirv1.RoundKind, times *choirv1.RoundTime) *choirv1.RoundStatus {
	return &choirv1.RoundStatus{Round: n, Kind: kind, State: state.PhaseClosed, Accepted: 2,
		Model: []byte{byte(n)}, Time: times}
}

func TestTrackedMetricsHaveTheTimeOfTheirRound(t *testing.T) {
	const train, evaluate = choirv1.RoundKind_ROUND_KIND_TRAIN, choirv1.RoundKind_ROUND_KIND_EVALUATE
	times, tags := track(t, &choirv1.JobStatus{
		State: state.JobFinished, Release: 2, ReleasedRound: 2,
		Variants: []*choirv1.Variant{{Name: "float32", Blob: []byte{0xab}, Published: true,
			Evaluation: &choirv1.EvaluationSum{Examples: 20}}},
		Rounds: []*choirv1.RoundStatus{
			closedRound(1, train, nil),
			closedRound(2, train, &choirv1.RoundTime{OpenedMs: 2000, Ms: 20}),
			closedRound(3, train, &choirv1.RoundTime{OpenedMs: 3000, Ms: 30}),
			closedRound(4, evaluate, &choirv1.RoundTime{OpenedMs: 4000, Ms: 40}),
		}})
	for metric, want := range map[trackedMetric]int64{{"updates", 1}: 7, {"updates", 2}: 2020,
		{"updates", 3}: 3030, {"release.float32.examples", 2}: 2020} {
		if times[metric] != want {
			t.Errorf("%v has the time %d, want %d", metric, times[metric], want)
		}
	}
	if tags["choir.release"] != "2" || tags["choir.model_digest"] != "ab" {
		t.Errorf("tags %v", tags)
	}
}

func TestATrackedDigestPassesForNoEarlierRelease(t *testing.T) {
	_, tags := track(t, &choirv1.JobStatus{State: state.JobStopped, Release: 1,
		Rounds: []*choirv1.RoundStatus{closedRound(5, choirv1.RoundKind_ROUND_KIND_TRAIN, nil)}})
	if tags["choir.release"] != "0" || tags["choir.model_digest"] != "05" {
		t.Errorf("tags %v", tags)
	}
}
