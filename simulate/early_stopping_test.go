package simulate

import (
	"bytes"
	"cmp"
	"reflect"
	"slices"
	"strings"
	"testing"

	"choir.example/fedavg"
	"choir.example/internal/job"
	"choir.example/internal/testutil/tier"
	"choir.example/model"
	"choir.example/simulate/dataset"
)

// spoiling is federated averaging whose models get worse from its sixth round on.
type spoiling struct{ fedavg.FedAvg }

func (spoiling) Needs() fedavg.Needs { return fedavg.Needs{State: 1} }

func (spoiling) Server(r *fedavg.Round) error {
	r.State[0][0]++
	for i, d := range r.Delta() {
		if r.State[0][0] > 5 {
			d *= -3
		}
		r.Next[i] = r.Global[i] + float32(d)
	}
	return nil
}

func spoilt() Experiment {
	x := small()
	x.Rounds, x.StopEarly, x.Release, x.Own.Strategy = 50, StopEarly{4, .001}, "best", spoiling{}
	x.Cohort.Nodes = 0
	return x
}

func TestRunStopsAndKeepsItsBestRound(t *testing.T) {
	var kept []*Snapshot
	var released []float32
	r := resultOf(t, spoilt(), RunConfig{Seed: 1, Keep: func(s *Snapshot) error {
		var b bytes.Buffer
		_, _ = s.WriteTo(&b) // writing to a buffer cannot fail
		s, err := ReadSnapshot(&b)
		kept = append(kept, s)
		return err
	}, Model: func(file []byte) (err error) {
		_, released, _, err = model.DecodeNetwork(file)
		return err
	}})
	top := slices.MaxFunc(r.Validation,
		func(a, b Validation) int { return cmp.Compare(*a.Value, *b.Value) })
	best := r.Series[top.Round-1]
	if r.Rounds > 12 || top.Round > 5 || r.ReleasedRound != top.Round || r.Final != best.Measured ||
		r.ModelDigest != best.ModelDigest || paramsDigest(released) != best.ModelDigest ||
		!reflect.DeepEqual(*r.Validated, top) {
		t.Fatalf("round %d of %d, want round %d", r.ReleasedRound, r.Rounds, top.Round)
	}
	if len(r.Notes) != 1 || !strings.Contains(r.Notes[0], "diverged") {
		t.Errorf("notes: %q", r.Notes)
	}
	for _, s := range []*Snapshot{kept[0], kept[4], kept[len(kept)-1]} {
		again := resultOf(t, spoilt(), RunConfig{Seed: 1, Start: s})
		if again.Rounds != r.Rounds || again.ModelDigest != r.ModelDigest {
			t.Errorf("resumed after round %d: round %d of %d", s.Round, again.ReleasedRound, again.Rounds)
		}
	}
}

func TestRunSaysThatItWasStillImproving(t *testing.T) {
	x := small()
	x.Rounds, x.Release, x.Cohort.Nodes = 8, "best", 0
	if r := resultOf(t, x, RunConfig{Seed: 1}); len(r.Notes) != 1 ||
		!strings.Contains(r.Notes[0], "still improving") {
		t.Errorf("notes: %q", r.Notes)
	}
}

func shopWithDefaults() Experiment {
	x := Experiment{Data: dataset.DataSettings{Name: "shop", Users: 20, Examples: 400}}
	x.Partition.Kind, x.Partition.Nodes, x.Cohort.Nodes, x.StopEarly.Patience = "auto", 4, 3, 2
	return x
}

// An experiment without settings gets a job's defaults, and runs exactly like an experiment that
// specifies them.
func TestExperimentGetsTheDefaultsOfAJob(t *testing.T) {
	cfg := RunConfig{Seed: 2, Loader: &dataset.Loader{}}
	x, err := Resolve(shopWithDefaults(), cfg)
	if err != nil {
		t.Fatal(err)
	}
	set, _ := cfg.Loader.Load(x.Data, cfg.Seed)
	d := job.Defaults().Complete(job.Basis{Schema: set.Schema})
	if !reflect.DeepEqual(*x.settings(), d.Settings) ||
		x.Rounds != int(d.Rounds) || x.Release != "best" || x.StopEarly != (StopEarly{2, .001}) {
		t.Fatalf("%+v, want %+v", x, d)
	}
	named, plain := resultOf(t, x, cfg), resultOf(t, shopWithDefaults(), cfg)
	if named.ModelDigest != plain.ModelDigest || plain.Rounds >= x.Rounds {
		t.Errorf("%d rounds to %s, and %d to %s", named.Rounds, named.ModelDigest, plain.Rounds,
			plain.ModelDigest)
	}
	if same, err := Resolve(small(), cfg); err != nil || !reflect.DeepEqual(same, small()) {
		t.Errorf("an experiment with settings became %+v: %v", same, err)
	}
}

func TestFidelitiesAgreeOnTheBestRound(t *testing.T) {
	tier.Long.Require(t)
	t.Parallel()
	for _, x := range []Experiment{spoilt(), shopWithDefaults()} {
		sameModels(t, x, RunConfig{Seed: 1})
	}
}

func TestComparingRoundsIsRefused(t *testing.T) {
	for want, change := range map[string]func(*Experiment){
		"expected last or best":     func(x *Experiment) { x.Release = "first" },
		"needs stop_early.patience": func(x *Experiment) { x.StopEarly.MinGain = .1 },
		"expected a fraction":       func(x *Experiment) { x.StopEarly = StopEarly{1, -1} },
		"requires synchronous rounds": func(x *Experiment) {
			*x = asyncExperiment("fedasync", FleetSettings{})
			x.Release = "best"
		},
		"needs evaluation on the nodes": func(x *Experiment) {
			x.Local, x.Release = fedavg.LocalSettings{}, "best"
			x.Privacy = fedavg.Privacy{Protect: "example", Epsilon: 3, SampleRate: .1}
		},
	} {
		x := small()
		change(&x)
		if err := Check(x, RunConfig{}); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%v, want %q", err, want)
		}
	}
}
