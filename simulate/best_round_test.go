package simulate

import (
	"encoding/json"
	"math"
	"strings"
	"testing"

	"choir.example/internal/testutil/python"
	"choir.example/internal/testutil/tier"
	"choir.example/simulate/partition"
)

// fourRounds has its highest accuracy in rounds 2 and 3, and its lowest loss in round 3.
func fourRounds() *Result {
	r := &Result{Rounds: 4}
	for i, m := range []Measured{{Accuracy: .5, Loss: .9}, {Accuracy: .8, Loss: .5},
		{Accuracy: .8, Loss: .4}, {Accuracy: .7, Loss: .6}} {
		r.Final = m
		r.Series = append(r.Series, Measurement{Round: i + 1, Measured: m})
		r.Details = append(r.Details, RoundDetails{Round: i + 1,
			Metrics: map[string]float64{"rmse": float64(i + 1), "hr@10": float64(i) / 4}})
	}
	return r
}

func TestBestRound(t *testing.T) {
	for want, change := range map[string]func(r *Result){
		`"best":{"round":2,"accuracy":0.8,"loss":0.5,`:  func(r *Result) {},
		`"best":{"round":3,"accuracy":null,"loss":0.4,`: func(r *Result) { r.LossOnly = true },

		`"metric":"rmse","value":1}`: func(r *Result) {
			r.Figures = map[string]float64{"rmse": 4}
		},
		`"metric":"hr@10","value":0.75}`: func(r *Result) {
			r.Figures = map[string]float64{"hr@10": 1}
		},

		`"final":{"accuracy":null,"loss":null}}`: func(r *Result) { r.Diverged = "round 5" },
	} {
		r := fourRounds()
		change(r)
		if b, err := json.Marshal(r); err != nil || !strings.Contains(string(b), want) {
			t.Errorf("%s lacks %s: %v", b, want, err)
		}
	}
}

func TestOlderResultsWithoutAccuracyAreRecognised(t *testing.T) {
	for text, want := range map[string]bool{
		`{"figures":{"loss":1}}`:       true,
		`{"baseline_loss":1}`:          true,
		`{"figures":{"accuracy":0.5}}`: false,
	} {
		var r Result
		if err := json.Unmarshal([]byte(text), &r); err != nil || r.LossOnly != want {
			t.Errorf("%s: LossOnly is %v: %v", text, r.LossOnly, err)
		}
	}
}

func TestEvaluatorWithoutCorrectCountHasNoAccuracy(t *testing.T) {
	tier.Programs.Require(t)
	x := withTrainer(t, Experiment{Partition: partition.Settings{Nodes: 3}, Rounds: 2,
		Settings: map[string]any{"factor": 3, "on": true, "off": false, "text": "3"}}, "json",
		python.Reporter)
	r := resultOf(t, x, RunConfig{Workers: 1, Progress: func(p Point) {
		if !math.IsNaN(p.Accuracy) || p.Loss != .25 {
			t.Errorf("round %d: accuracy %v, loss %v", p.Round, p.Accuracy, p.Loss)
		}
	}})
	b, err := json.Marshal(r)
	if err != nil || strings.Contains(string(b), `"accuracy":0`) || r.Best().Metric != "loss" {
		t.Errorf("%s: %v", b, err)
	}
	x.Cohort = CohortSettings{Nodes: 2, Draw: "size"}
	if err := Check(x, RunConfig{}); err == nil || !strings.Contains(err.Error(), "nodes' sizes") {
		t.Errorf("a draw by unknown sizes: %v", err)
	}
}
