package internal_test

import (
	"encoding/json"
	"log/slog"
	"math"
	"net/http"
	"strings"
	"testing"

	"choir.example/fedavg"
	"choir.example/internal/data/datasets"
	"choir.example/internal/data/schemas"
	"choir.example/internal/state"
	"choir.example/internal/testutil/testseed"
	"choir.example/internal/testutil/tier"
	"choir.example/model"
	"choir.example/model/predict"
	"choir.example/node"
	choirv1 "choir.example/proto/choir/v1"
	"choir.example/simulate/federation"
)

func must[T any](t testing.TB) func(T, error) T {
	return func(v T, err error) T {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
		return v
	}
}

func visits(t *testing.T) *schemas.Schema {
	return must[*schemas.Schema](t)(schemas.ParseSchema([]byte(`{"name":"visits","unit":"visit",
		"label":"bought","columns":[{"name":"pages","kind":"numeric","min":0,"max":99},
		{"name":"bought","kind":"boolean"}]}`)))
}

// rows returns the given total number of rows. The first "yes" rows have a positive label.
func rows(yes, all int) (out []schemas.Row) {
	for i := range all {
		out = append(out, schemas.Row{float64(i), float64(min(max(yes-i, 0), 1))})
	}
	return out
}

func meanJob(t *testing.T, change func(*fedavg.Settings)) *choirv1.JobSpec {
	s := &fedavg.Settings{Architecture: model.Architecture{Loss: "logistic",
		Layers: []model.LayerSpec{{Kind: "mean"}}}}
	change(s)
	return federation.Job("mean", visits(t), s, 3, 1, 1)
}

// The model family defined in families_mean_test.go is trained on real nodes, released and served.
// The nodes have 2 purchases in 10 rows, 3 in 30 and 15 in 40, so the mean is 20/80.
func TestANewFamilyIsServed(t *testing.T) {
	tier.Long.Require(t)
	released := make(chan string, 3)
	cfg := federation.FederationConfig{Dir: t.TempDir(), Cluster: "shops", Coordinators: 1,
		Schema: visits(t), Serve: true, Log: slog.New(slog.DiscardHandler),
		Network: federation.NewNetwork(),
		Node: func(name string) node.Observer {
			return node.Observer{Released: func(string, uint64, string) { released <- name }}
		}}
	for _, train := range [][]schemas.Row{rows(2, 10), rows(3, 30), rows(15, 40)} {
		cfg.Parts = append(cfg.Parts, datasets.Parts{Train: train, Validation: rows(2, 8),
			Held: rows(1, 2)})
	}
	f := must[*federation.Federation](t)(federation.Start(testseed.Context(t), cfg))
	defer f.Close()
	must[*choirv1.SubmitJobReply](t)(f.Operator().SubmitJob(t.Context(),
		&choirv1.SubmitJobRequest{Spec: meanJob(t, func(*fedavg.Settings) {})}))
	job := must[*choirv1.JobStatus](t)(f.WaitJob(t.Context(), "mean", nil))
	if job.Release != 1 {
		t.Fatalf("the job is %s without a release: %s", job.State, job.Reason)
	}
	for range cfg.Parts {
		name := <-released
		if got := served(t, f.Node(name).Address()); math.Abs(got-.25) > 1e-6 {
			t.Errorf("%s answers %v, want 0.25", name, got)
		}
	}

	release := must[*choirv1.Release](t)(f.Operator().GetRelease(t.Context(),
		&choirv1.ReleaseRequest{Model: "mean"}))
	file := must[[]byte](t)(f.Blob(t.Context(), release.Variants[0].Blob))
	answer, err := must[*predict.Release](t)(predict.Load(file)).Predict(map[string]any{"pages": 7},
		predict.Options{})
	if err != nil || math.Abs(answer.Outputs[0].Numbers[0]-.25) > 1e-6 {
		t.Errorf("the release's file answers %+v, %v", answer, err)
	}
}

// served requests a prediction from a node and returns the probability.
func served(t *testing.T, address string) float64 {
	reply := must[*http.Response](t)(http.Post("http://"+address+"/v2/models/mean/infer",
		"application/json",
		strings.NewReader(`{"inputs":[{"name":"pages","datatype":"FP64","shape":[1],"data":[7]}]}`)))
	defer reply.Body.Close()
	var answer struct{ Outputs []struct{ Data []float64 } }
	if err := json.NewDecoder(reply.Body).Decode(&answer); err != nil || len(answer.Outputs) == 0 {
		t.Fatalf("%s: %v", reply.Status, err)
	}
	return answer.Outputs[0].Data[0]
}

// Unsupported settings are rejected for the new family automatically, without any family-specific
// code.
func TestANewFamilyRefusesWhatItDoesNotOffer(t *testing.T) {
	pruned := meanJob(t, func(*fedavg.Settings) {})
	pruned.PrunePercent, pruned.Protocol = 50, 2
	for want, spec := range map[string]*choirv1.JobSpec{
		"prune":              pruned,
		"strategy fedadam":   meanJob(t, func(s *fedavg.Settings) { s.Strategy.Name = "fedadam" }),
		"robust rule median": meanJob(t, func(s *fedavg.Settings) { s.Robust.Rule = "median" }),
	} {
		if err := state.CheckSpec(spec); err == nil || !strings.Contains(err.Error(), want+" needs") ||
			!strings.Contains(err.Error(), "the mean does not offer") {
			t.Errorf("%s: %v", want, err)
		}
	}
}
