package mobile_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"strings"
	"testing"
	"time"

	"choir.example/fedavg"
	"choir.example/internal/data/schemas"
	"choir.example/internal/platform/pause"
	"choir.example/internal/protocol"
	"choir.example/internal/testutil/testseed"
	"choir.example/internal/testutil/tier"
	"choir.example/model"
	"choir.example/node"
	"choir.example/node/mobile"
	choirv1 "choir.example/proto/choir/v1"
	"choir.example/simulate/federation"

	"google.golang.org/grpc/codes"
)

const schema = `{"name": "visits", "unit": "visit", "label": "bought", "columns": [
	{"name": "pages", "kind": "numeric", "max": 100},
	{"name": "user", "kind": "id", "hashed": true, "max": 50},
	{"name": "mobile", "kind": "boolean"},
	{"name": "bought", "kind": "boolean"}]}`

func TestBadConfiguration(t *testing.T) {
	with := func(keys string) string {
		return fmt.Sprintf(`{"name": "a", "dir": %q%s}`, t.TempDir(), keys)
	}
	for config, want := range map[string]string{
		"": "expected a JSON object", "null": "expected a JSON object", "{}": "are required",
		with("") + "{}":                     "unexpected text after",
		with(`, "http": "127.0.0.1:0"`):     `unknown field "http"`,
		with(`, "policy": {"epsilion": 1}`): `unknown field "epsilion"`,
		with(`, "hours": "9"`):              "22-6",
		with(`, "models": []`):              "models is empty",
		with(`, "keep_days": -1`):           "keep_days",
		with(""):                            "not enrolled",
	} {
		if _, err := mobile.Open(config); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %q", config, err, want)
		}
	}
	for _, n := range []*mobile.Node{nil, {}} {
		if _, err := n.Status(); err != mobile.ErrClosed || n.Close() != mobile.ErrClosed {
			t.Errorf("a node that was never opened: %v", err)
		}
	}
}

// shop is a federation whose only nodes are two apps, both outside their training hours.
type shop struct {
	*testing.T
	*federation.Federation
	network *federation.Network
	apps    []*mobile.Node
	configs []string
}

func newShop(t *testing.T) *shop {
	network := federation.NewNetwork()
	f, err := federation.Start(testseed.Context(t), federation.FederationConfig{Dir: t.TempDir(),
		Cluster: "test", Coordinators: 1, Network: network,
		Log: slog.New(slog.DiscardHandler)})
	s := &shop{T: t, Federation: f, network: network}
	s.ok(err)
	t.Cleanup(func() { s.ok(f.Close()) })
	var rows strings.Builder
	for i := range 200 {
		fmt.Fprintf(&rows, `{"pages": %d, "user": "u%d", "mobile": %t, "bought": %t}`+"\n", i/2, i,
			i%2 == 0, i > 100)
	}
	for i := range 2 {
		var token *choirv1.CreateTokenReply
		s.ok(f.Retry(t.Context(), func(ctx context.Context) (err error) {
			token, err = f.Operator().CreateToken(ctx, &choirv1.CreateTokenRequest{LifetimeMs: 6e5})
			return err
		}, codes.InvalidArgument))
		hour := time.Now().Hour()
		config := fmt.Sprintf(`{"name": "app%d", "dir": %q, "hours": "%d-%d", "level": "error"}`, i,
			t.TempDir()+"/app", (hour+3)%24, (hour+4)%24)
		s.ok(mobile.Enrol(config, token.Token))
		n := s.open(config)
		s.ok(errors.Join(n.SetSchema(schema), n.SetSchema(schema)))
		s.says(`"added":200`)(n.AddRows("visits", rows.String(), "first"))
		s.says(`"already":true`)(n.AddRows("visits", rows.String(), "first"))
		s.says("outside this node's training hours")(n.Status())
		s.apps, s.configs = append(s.apps, n), append(s.configs, config)
	}
	return s
}

func (s *shop) ok(err error) {
	s.Helper()
	if err != nil {
		s.Fatal(err)
	}
}

func (s *shop) says(want string) func(string, error) {
	return func(got string, err error) {
		s.Helper()
		if err != nil || !strings.Contains(got, want) {
			s.Fatalf("%s, %v; want %s", got, err, want)
		}
	}
}

func (s *shop) open(config string) *mobile.Node {
	n, err := mobile.Open(config)
	s.ok(err)
	s.Cleanup(func() { _ = n.Close() }) // the test may already have closed it
	return n
}

func (s *shop) submit(name string, hidden, epochs int) {
	var columns schemas.Schema
	s.ok(json.Unmarshal([]byte(schema), &columns))
	columns.Complete()
	spec := federation.Job(name, &columns, &fedavg.Settings{
		Architecture: model.Architecture{Name: "wide-deep", Hidden: []int{hidden, hidden}},
		Local:        fedavg.LocalSettings{Epochs: epochs}}, 2, 1, 0)
	spec.StudentRows, spec.StudentEpochs, spec.GateInt8Ppm, spec.DurationMs = 64, 1, 1e6, 600_000
	spec.Protocol = protocol.Current
	_, err := s.Operator().SubmitJob(s.Context(), &choirv1.SubmitJobRequest{Spec: spec})
	s.ok(err)
}

// await waits until the status of the first app satisfies a condition.
func (s *shop) await(what string, within time.Duration, holds func(node.Status) bool) {
	s.Helper()
	ctx, cancel := context.WithTimeout(s.Context(), within)
	defer cancel()
	for {
		var status node.Status
		text, err := s.apps[0].Status()
		s.ok(errors.Join(err, json.Unmarshal([]byte(text), &status)))
		if holds(status) {
			return
		}
		if pause.For(ctx, 10*time.Millisecond) != nil {
			s.Fatalf("waited for %s: %s", what, text)
		}
	}
}

type answer struct {
	Parameters map[string]string
	Outputs    []struct{ Data []float64 }
}

func (s *shop) read(text string, err error) (a answer) {
	s.Helper()
	s.ok(errors.Join(err, json.Unmarshal([]byte(text), &a)))
	return a
}

func TestAppsTrainPredictAndPause(t *testing.T) {
	s := newShop(t)
	n := s.apps[0]
	s.submit("quick", 8, 2)
	s.ok(errors.Join(n.TrainNow(), s.apps[1].TrainNow()))
	asked := time.Now()
	s.await("an update", tier.Timeout, func(st node.Status) bool { return len(st.Sent) > 0 })
	tier.Limits.Within(t, "waking from a poll", time.Since(asked),
		node.DefaultConfig().Poll-2*time.Second)
	s.await("a release", tier.Timeout, func(st node.Status) bool { return len(st.Models) > 0 })

	row := fmt.Sprintf(`{"pages": 70.5, "user": %d, "mobile": null}`, uint64(math.MaxUint64))
	got := s.read(n.Predict("quick", row))
	want := s.read(n.Infer("quick", `{"inputs": [
		{"name": "pages", "datatype": "FP64", "shape": [1], "data": [70.5]},
		{"name": "user", "datatype": "BYTES", "shape": [1], "data": ["18446744073709551615"]}]}`))
	if got.Outputs[0].Data[0] != want.Outputs[0].Data[0] {
		t.Errorf("a row gives %v, its request %v", got, want)
	}
	s.says(`"examples":1`)(n.Feedback("quick",
		fmt.Sprintf(`{"prediction_id": %q, "outcome": true}`, got.Parameters["prediction_id"])))
	for _, bad := range [][2]string{{"quick", `{"pages": {}}`}, {"quick", `{"pages": "many"}`},
		{"quick", `{"pages": 1e999}`}, {"quick", "{}"}, {"quick", "[]"}, {"..", row}, {"a/b", row}} {
		if text, err := n.Predict(bad[0], bad[1]); err == nil {
			t.Errorf("%s was answered: %s", bad, text)
		}
	}

	s.submit("endless", 256, 1000)
	s.await("training", tier.Timeout,
		func(st node.Status) bool { return strings.Contains(st.Doing, "round 1 of job endless") })
	s.ok(errors.Join(n.Pause(), s.apps[1].Close()))
	s.await("a declined task", tier.Timeout, func(st node.Status) bool {
		return st.Doing == "" && len(st.Declined) == 1 && st.Declined[0].Reason == "training is paused"
	})
	s.read(n.Predict("quick", row))
	s.ok(n.Resume())
	s.says("outside this node's training hours")(n.Status())

	s.ok(n.Close())
	if _, err := n.Predict("quick", row); err != mobile.ErrClosed {
		t.Errorf("a closed node: %v", err)
	}
	s.read(s.open(s.configs[0]).Predict("quick", row))
}
