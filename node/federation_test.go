package node_test

import (
	"bytes"
	"context"
	"errors"
	"io"
	"log/slog"
	"net/http"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"choir.example/internal/data/datasets"
	"choir.example/internal/data/readers"
	"choir.example/internal/data/samples"
	"choir.example/internal/data/schemas"
	"choir.example/internal/job/jobspec"
	"choir.example/internal/platform/pause"
	"choir.example/internal/testutil/testseed"
	"choir.example/internal/testutil/tier"
	"choir.example/node"
	"choir.example/node/store"
	"choir.example/privacy/audit"
	"choir.example/privacy/seal"
	choirv1 "choir.example/proto/choir/v1"
	"choir.example/simulate/federation"
	"choir.example/simulate/partition"
)

// journal records what a node sent and received, across restarts.
type journal struct {
	mu       sync.Mutex // guards the fields below
	sent     map[uint64][][]byte
	receipts map[uint64]int
	released chan struct{}
}

func (j *journal) observer(sending func()) node.Observer {
	return node.Observer{
		Sending: func(_ string, round uint64, _ uint32, payload []byte) {
			j.mu.Lock()
			j.sent[round] = append(j.sent[round], bytes.Clone(payload))
			j.mu.Unlock()
			sending()
		},
		Receipt:  func(r audit.Receipt, _ []byte) { j.mu.Lock(); j.receipts[r.Round]++; j.mu.Unlock() },
		Released: func(string, uint64, string) { close(j.released) },
	}
}

// The test uses real coordinators. The node enrols, then loses its connection and stops while it is
// sending an update. After a restart it sends the same bytes, is counted once in each round, and
// serves the release.
func TestNodeComesBackAmongRealCoordinators(t *testing.T) {
	// This test is not parallel, because it closes the connections of http.DefaultClient.
	schema, rows, regions, err := samples.Shoppers()
	if err != nil {
		t.Fatal(err)
	}
	var parts []datasets.Parts
	for _, p := range partition.Rows(rows[:1500], regions[:1500], 2, 0) {
		parts = append(parts, datasets.Split(schema, p, 0))
	}
	network := federation.NewNetwork()
	f, err := federation.Start(testseed.Context(t), federation.FederationConfig{
		Dir: t.TempDir(), Cluster: "test", Coordinators: 1, Schema: schema, Parts: parts[:1],
		Network: network, Log: slog.New(slog.DiscardHandler),
	})
	if err != nil {
		t.Fatal(err)
	}
	defer func() {
		if err := f.Close(); err != nil {
			t.Error(err)
		}
	}()
	cfg := node.DefaultConfig()
	cfg.Name, cfg.Dir, cfg.HTTP, cfg.Poll = "edge", filepath.Join(t.TempDir(), "edge"), "127.0.0.1:0",
		500*time.Millisecond
	deps := node.Deps{Log: slog.New(slog.DiscardHandler), Dial: network.Dialer("edge"), Now: time.Now,
		Rand: testseed.Reader(t, "keys")}
	enrolByToken(t, f, cfg, deps)

	j := &journal{sent: map[uint64][][]byte{}, receipts: map[uint64]int{},
		released: make(chan struct{})}
	stopped, stop := context.WithCancel(t.Context())
	deps.Observe = j.observer(sync.OnceFunc(func() { network.Cut("edge", "c1"); stop() }))
	n := open(t, cfg, deps)
	fill(t, n.Store(), schema, parts[1])
	first := make(chan error, 1)
	go func() { first <- n.Run(stopped) }()

	spec := federation.PurchaseJob(schema, 2, 1, 0)
	spec.StudentRows, spec.StudentEpochs, spec.GateStudentPpm, spec.GateInt8Ppm, spec.DurationMs = 64,
		1, 1e6, 1e6, 60_000
	ctx, cancel := context.WithTimeout(t.Context(), tier.Timeout)
	defer cancel()
	if _, err := f.Operator().SubmitJob(ctx, &choirv1.SubmitJobRequest{Spec: spec}); err != nil {
		t.Fatal(err)
	}
	if err := <-first; err != nil {
		t.Fatal(err)
	}
	if err := n.Close(); err != nil {
		t.Fatal(err)
	}

	network.Heal("edge", "c1")
	deps.Observe = j.observer(func() {})
	n = open(t, cfg, deps)
	// New rows must not change the update that was already signed.
	importRows(t, n.Store(), store.Train, schema, parts[1].Held)
	running, end := context.WithCancel(t.Context())
	second := make(chan error, 1)
	go func() { second <- n.Run(running) }()
	defer func() {
		end()
		if err := <-second; err != nil {
			t.Error(err)
		}
		if err := n.Close(); err != nil {
			t.Error(err)
		}
	}()
	if s, err := f.WaitJob(ctx, spec.Name, nil); err != nil || s.State != "finished" {
		t.Fatalf("job: %v, %v", s, err)
	}
	select {
	case <-j.released:
	case <-ctx.Done():
		t.Fatal("no release came")
	}
	j.mu.Lock()
	defer j.mu.Unlock()
	if len(j.sent[0]) < 2 || len(j.sent) < 2 {
		t.Errorf("the node sent %d times in round 0, and in %d rounds", len(j.sent[0]), len(j.sent))
	}
	for round, payloads := range j.sent {
		for _, p := range payloads {
			if !bytes.Equal(p, payloads[0]) {
				t.Errorf("round %d: two different payloads were signed", round)
			}
		}
		if j.receipts[round] != 1 {
			t.Errorf("round %d: %d receipts", round, j.receipts[round])
		}
	}
	resp, err := http.Get("http://" + n.Address() + "/v2/models/purchase")
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	if err != nil || resp.StatusCode != 200 || !strings.Contains(string(body), `"versions":["1"]`) {
		t.Errorf("%s: %s (%v)", resp.Status, body, err)
	}
	http.DefaultClient.CloseIdleConnections()
}

// enrolByToken enrols with a real coordinator, and checks that the token works only once.
func enrolByToken(t *testing.T, f *federation.Federation, cfg node.Config, deps node.Deps) {
	t.Helper()
	reply, err := f.Operator().CreateToken(t.Context(),
		&choirv1.CreateTokenRequest{LifetimeMs: 60_000})
	if err != nil {
		t.Fatal(err)
	}
	token, err := seal.ParseToken(reply.Token)
	if err != nil {
		t.Fatal(err)
	}
	guess := *token
	guess.Secret = make([]byte, len(token.Secret))
	if err := node.Enrol(t.Context(), cfg, deps, &guess); err == nil {
		t.Error("enrolled with a guessed secret")
	}
	if err := node.Enrol(t.Context(), cfg, deps, token); err != nil {
		t.Fatal(err)
	}
	thief := cfg
	thief.Name, thief.Dir = "thief", t.TempDir()
	if err := node.Enrol(t.Context(), thief, deps, token); err == nil ||
		!strings.Contains(err.Error(), "enrol thief") {
		t.Errorf("a used token: %v", err)
	}
}

func open(t *testing.T, cfg node.Config, deps node.Deps) *node.Node {
	t.Helper()
	n, err := node.New(cfg, deps)
	if err != nil {
		t.Fatal(err)
	}
	return n
}

func fill(t *testing.T, s *store.Store, schema *schemas.Schema, p datasets.Parts) {
	t.Helper()
	if err := s.SetSchema(schema); err != nil {
		t.Fatal(err)
	}
	importRows(t, s, store.Train, schema, p.Train)
	importRows(t, s, store.Validation, schema, p.Validation)
}

func importRows(
	t *testing.T, s *store.Store, part store.Part, schema *schemas.Schema, rows []schemas.Row,
) {
	t.Helper()
	var file bytes.Buffer
	if err := readers.WriteCSV(&file, schema, rows); err != nil {
		t.Fatal(err)
	}
	if _, err := s.Import(t.Context(), &file, node.Source{Name: "rows.csv", Part: part}); err != nil {
		t.Fatal(err)
	}
}

// Two jobs release the same model: the first learns well, and the second barely learns. The node
// serves the first release and rejects the second, which performs worse on its rows, until its
// owner overrides that. The node also reports the metric of a local model.
func TestNodeEvaluatesReleasesOfRealCoordinators(t *testing.T) {
	tier.Long.Require(t)
	t.Parallel()
	schema, rows, regions, err := samples.Shoppers()
	if err != nil {
		t.Fatal(err)
	}
	var parts []datasets.Parts
	for _, p := range partition.Rows(rows[:6000], regions[:6000], 2, 0) {
		parts = append(parts, datasets.Split(schema, p, 0))
	}
	network := federation.NewNetwork()
	f, err := federation.Start(testseed.Context(t), federation.FederationConfig{
		Dir: t.TempDir(), Cluster: "test", Coordinators: 1, Schema: schema, Parts: parts[:1],
		Network: network, Log: slog.New(slog.DiscardHandler),
	})
	if err != nil {
		t.Fatal(err)
	}
	defer func() {
		if err := f.Close(); err != nil {
			t.Error(err)
		}
	}()
	cfg := node.DefaultConfig()
	cfg.Name, cfg.Dir, cfg.HTTP, cfg.Poll = "edge", filepath.Join(t.TempDir(), "edge"), "127.0.0.1:0",
		500*time.Millisecond
	cfg.Variant = "float32"
	deps := node.Deps{Log: slog.New(slog.DiscardHandler), Dial: network.Dialer("edge"), Now: time.Now,
		Rand: testseed.Reader(t, "keys")}
	enrolByToken(t, f, cfg, deps)
	ctx, cancel := context.WithTimeout(t.Context(), tier.Timeout)
	defer cancel()

	n := open(t, cfg, deps)
	fill(t, n.Store(), schema, parts[1])
	stop := running(t, n)
	train := func(name string, rate float64, validation []byte) {
		t.Helper()
		spec := federation.PurchaseJob(schema, 2, 4, 0)
		spec.Name, spec.StudentRows, spec.StudentEpochs, spec.DurationMs = name, 64, 1, 60_000
		spec.GateStudentPpm, spec.GateInt8Ppm = 1e6, 1e6
		settings, err := jobspec.Settings(spec)
		if err != nil {
			t.Fatal(err)
		}
		settings.Local.LearningRate = rate
		if spec.Algorithm, err = jobspec.Encode(settings); err != nil {
			t.Fatal(err)
		}
		req := &choirv1.SubmitJobRequest{Spec: spec, Validation: validation}
		if _, err := f.Operator().SubmitJob(ctx, req); err != nil {
			t.Fatal(err)
		}
		if s, err := f.WaitJob(ctx, spec.Name, nil); err != nil || s.State != "finished" || s.Held > 0 {
			t.Fatalf("job: %v, %v", s, err)
		}
	}
	// until waits until the node's status satisfies ok.
	until := func(what string, ok func(*node.Status) bool) *node.Status {
		t.Helper()
		for {
			s, err := n.Status()
			if err != nil || ctx.Err() != nil {
				t.Fatalf("%s: %+v, %v", what, s, err)
			}
			if ok(s) {
				return s
			}
			_ = pause.For(ctx, 20*time.Millisecond) // the next check detects a cancelled ctx
		}
	}
	serves := func(version uint64) func(*node.Status) bool {
		return func(s *node.Status) bool { return len(s.Models) == 1 && s.Models[0].Version == version }
	}
	train("learns", .1, nil)
	until("the first release", serves(1))
	s := until("a model trained alone",
		func(s *node.Status) bool { return len(s.Evaluations) == 1 && s.Evaluations[0].Alone != nil })
	if w := s.Evaluations[0]; w.Figure != "AUC" || *w.Alone < .7 || w.Others == nil || *w.Others < .7 {
		t.Errorf("%v", w)
	}
	// On public rows that differ only in their label, the release gate cannot tell the models apart.
	var twins []schemas.Row
	for i := range 20 {
		row := slices.Clone(parts[0].Train[0])
		row[schema.LabelPlace()] = float64(i % 2)
		twins = append(twins, row)
	}
	var public bytes.Buffer
	if err := readers.WriteCSV(&public, schema, twins); err != nil {
		t.Fatal(err)
	}
	train("hardly", 1e-9, public.Bytes())
	s = until("the second release",
		func(s *node.Status) bool { return len(s.Evaluations) == 1 && s.Evaluations[0].Refused != nil })
	if !serves(1)(s) || s.Evaluations[0].Refused.Release != 2 {
		t.Errorf("%+v", s)
	}
	stop()

	cfg.ServeWorse = true
	n = open(t, cfg, deps)
	defer running(t, n)()
	until("the second release again", serves(2))
}

// running runs a node until the returned function is called.
func running(t *testing.T, n *node.Node) (stop func()) {
	t.Helper()
	ctx, end := context.WithCancel(t.Context())
	done := make(chan error, 1)
	go func() { done <- n.Run(ctx) }()
	return func() {
		end()
		if err := errors.Join(<-done, n.Close()); err != nil {
			t.Error(err)
		}
	}
}
