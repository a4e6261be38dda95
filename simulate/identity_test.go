package simulate

import (
	"testing"

	"choir.example/fedavg"
	"choir.example/internal/job/mechanism"
	"choir.example/model"
	"choir.example/simulate/dataset"
)

// A run resumes only from a snapshot with the same identity. These are the identities that the
// protocol 3 release computed for experiments after filling in their defaults.
func TestExperimentsKeepTheirIdentities(t *testing.T) {
	trees := model.Architecture{Name: "trees"}
	loader := &dataset.Loader{}
	for i, c := range []struct {
		want string
		x    Experiment
	}{
		{"a062465b788d", Experiment{}},
		{"46783a57505c", Experiment{Rounds: 3, Robust: fedavg.RobustSettings{Rule: "median"}}},
		{"9e83ee2d375a", Experiment{StopEarly: StopEarly{Patience: 2, MinGain: .01234567}}},
		{"f204e44280df", Experiment{Privacy: fedavg.Privacy{Protect: "example", Epsilon: 3}}},
		{"c87c81752614", Experiment{Architecture: model.Architecture{Name: "mlp"}}},
		{"4fd6b7a61738", Experiment{Architecture: trees}},
		{"7094b4389dc6", Experiment{Architecture: trees, StopEarly: StopEarly{MinGain: .01}}},
		{"f6217d57e584", Experiment{Architecture: trees, Rounds: 3,
			Privacy: fedavg.Privacy{Updates: mechanism.Masked}}},
	} {
		c.x.Name, c.x.Data = "x", dataset.DataSettings{Name: "shop", Examples: 200}
		cfg := RunConfig{Seed: 1, Loader: loader}
		x, err := Resolve(c.x, cfg)
		if err != nil {
			t.Fatalf("case %d: %v", i, err)
		}
		got, err := newEmptyTrial(x, cfg).identity()
		if err != nil || got[:12] != c.want {
			t.Errorf("case %d: identity %.12s, want %s: %v\n%+v", i, got, c.want, err, x)
		}
	}
}
