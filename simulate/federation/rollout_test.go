package federation

import (
	"bytes"
	"context"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math"
	"math/rand/v2"
	"net/http"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"choir.example/fedavg"
	"choir.example/internal/data/datasets"
	"choir.example/internal/data/schemas"
	"choir.example/internal/job/jobspec"
	"choir.example/internal/rpc"
	"choir.example/internal/testutil/tier"
	"choir.example/model"
	"choir.example/model/compress"
	"choir.example/node"
	choirv1 "choir.example/proto/choir/v1"
	"choir.example/simulate/internal/fixture"
)

// servingFleet is a federation whose nodes serve predictions. It records each release that a node
// loads.
type servingFleet struct {
	*Federation
	taken chan string // messages such as "node-01 serves purchase 3"
	seen  []string
}

func startServing(t *testing.T, coordinators, nodes int) (*servingFleet, *choirv1.JobSpec) {
	t.Helper()
	schema, rng, taken := visits(t), rand.New(rand.NewPCG(7, 7)), make(chan string, 100)
	var parts []datasets.Parts
	for range nodes {
		parts = append(parts, datasets.Parts{Train: noisyRows(rng, 20, false),
			Validation: noisyRows(rng, 100, false), Held: noisyRows(rng, 1, false)})
	}
	f := start(t, FederationConfig{Coordinators: coordinators, Schema: schema, Parts: parts,
		Network: NewMemoryNetwork(), Serve: true, Poll: 100 * time.Millisecond,
		Node: func(name string) node.Observer {
			return node.Observer{Released: func(model string, version uint64, _ string) {
				taken <- fmt.Sprintf("%s serves %s %d", name, model, version)
			}}
		}})
	return &servingFleet{Federation: f, taken: taken}, visitsJob(t, schema)
}

// serves waits until a node serves a release, and returns the digest of its model file.
func (f *servingFleet) serves(t *testing.T, name, model string, version uint64) string {
	t.Helper()
	want := fmt.Sprintf("%s serves %s %d", name, model, version)
	for ctx := fixture.Context(t); !slices.Contains(f.seen, want); {
		select {
		case got := <-f.taken:
			f.seen = append(f.seen, got)
		case <-ctx.Done():
			t.Fatalf("not yet: %s; seen: %q", want, f.seen)
		}
	}
	s, err := f.Node(name).Status()
	if err != nil {
		t.Fatal(err)
	}
	for _, m := range s.Models {
		if m.Name == model && m.Version == version {
			return m.Digest
		}
	}
	t.Fatalf("%s serves %+v, want %s %d", name, s.Models, model, version)
	return ""
}

// release trains one more round of a finished job and returns the version that it releases.
func (f *servingFleet) release(t *testing.T, job string) uint64 {
	t.Helper()
	ctx := fixture.Context(t)
	if _, err := f.Operator().ControlJob(ctx,
		&choirv1.ControlJobRequest{Name: job, Action: "continue", Rounds: 1}); err != nil {
		t.Fatal(err)
	}
	s, err := f.WaitJob(ctx, job, nil)
	if err != nil || s.State != "finished" {
		t.Fatalf("%v, %v", s, err)
	}
	return s.Release
}

// An operator rolls back a release. All nodes serve the earlier model again under a new version,
// and the audit log records who ordered the rollback. Deleting the earlier release's files does not
// affect the new version.
func TestRollback(t *testing.T) {
	tier.Long.Require(t)
	t.Parallel()
	f, spec := startServing(t, 3, 3)
	runJob(t, f.Federation, spec)
	first := map[string]string{}
	for _, name := range f.Nodes() {
		first[name] = f.serves(t, name, spec.Model, 1)
	}
	if v := f.release(t, spec.Name); v != 2 {
		t.Fatalf("release %d", v)
	}
	for _, name := range f.Nodes() {
		if f.serves(t, name, spec.Model, 2) == first[name] {
			t.Fatal("both releases have one model")
		}
	}
	ctx := fixture.Context(t)
	var r *choirv1.Release
	if err := f.Retry(ctx, func(ctx context.Context) (err error) {
		r, err = f.Rollouts().RollBack(ctx, &choirv1.RollBackRequest{Model: spec.Model, Version: 1})
		return err
	}); err != nil {
		t.Fatal(err)
	}
	if r.Version != 3 || r.From != 1 || r.By != "operator" || r.Canary != nil {
		t.Errorf("release %+v", r)
	}
	for _, name := range f.Nodes() {
		if got := f.serves(t, name, spec.Model, 3); got != first[name] {
			t.Errorf("%s serves model %s, release 1 had %s", name, got, first[name])
		}
	}
	for version, want := range map[uint64]struct {
		code codes.Code
		text string
	}{
		1: {codes.FailedPrecondition, "the newest release, 3, already has the same model"},
		7: {codes.NotFound, `has no release 7`}, 0: {codes.NotFound, `has no release 0`},
	} {
		_, err := f.Rollouts().RollBack(ctx,
			&choirv1.RollBackRequest{Model: spec.Model, Version: version})
		if status.Code(err) != want.code || !strings.Contains(fmt.Sprint(err), want.text) {
			t.Errorf("back to %d: %v, want %s", version, err, want.text)
		}
	}
	if _, err := f.Operator().GetRelease(ctx,
		&choirv1.ReleaseRequest{Model: spec.Model, Version: 4}); status.Code(err) != codes.NotFound {
		t.Errorf("a refused rollback left a release: %v", err)
	}
	for _, v := range r.Variants {
		if _, err := f.Blob(ctx, v.Blob); err != nil {
			t.Errorf("variant %s (%s): %v", v.Name, hex.EncodeToString(v.Blob), err)
		}
	}
}

// ask makes a node predict 2n rows, one by one. It then reports outcomes for the first n rows, so
// that the percentage of correct predictions equals right.
func (f *servingFleet) ask(t *testing.T, name string, n, right int) {
	t.Helper()
	control, err := node.Control(t.Context(), filepath.Join(f.cfg.Dir, name))
	if err != nil {
		t.Fatal(err)
	}
	// The outcomes come last, so a report that has all outcomes also has all requests.
	for i := 2*n - 1; i >= 0; i-- {
		x := float64(i) / float64(2*n)
		body := fmt.Sprintf(`{"inputs": [{"name": "x", "datatype": "FP64", "shape": [1], "data": [%g]},
			{"name": "z", "datatype": "FP64", "shape": [1], "data": [%g]}]}`, x, 1-x)
		reply, err := http.Post("http://"+f.Node(name).Address()+"/v2/models/visits/infer",
			"application/json", strings.NewReader(body))
		if err != nil {
			t.Fatal(err)
		}
		var said struct {
			Parameters struct {
				ID string `json:"prediction_id"`
			}
			Outputs []struct{ Data []float64 }
		}
		if err := errors.Join(json.NewDecoder(reply.Body).Decode(&said), reply.Body.Close()); err != nil {
			t.Fatal(err)
		}
		if i >= n {
			continue
		}
		bought := said.Outputs[0].Data[0] >= .5
		if i*100 >= right*n {
			bought = !bought
		}
		if _, err := control.Feedback(t.Context(),
			node.Feedback{PredictionID: said.Parameters.ID, Outcome: bought}); err != nil {
			t.Fatal(err)
		}
	}
}

// canary waits until the coordinators have received the given total number of outcomes, and returns
// the newest release.
func (f *servingFleet) canary(t *testing.T, model string, outcomes int64) *choirv1.Release {
	t.Helper()
	for ctx := fixture.Context(t); ; backOff(ctx) {
		r, err := f.Operator().GetRelease(ctx, &choirv1.ReleaseRequest{Model: model})
		if err != nil {
			t.Fatal(err)
		}
		if c := r.Canary; c.GetOwn().GetExamples()+c.GetBefore().GetExamples() == outcomes {
			return r
		}
	}
}

// split waits until the canary's statistics include all nodes and two nodes serve it. It returns
// the nodes that serve the canary, and the other nodes.
func (f *servingFleet) split(t *testing.T, canary uint64) (some, others []string) {
	t.Helper()
	// A node is notified of a canary before it has fetched it.
	for ctx := fixture.Context(t); len(some) < 2 || len(some)+len(others) < len(f.Nodes()); {
		backOff(ctx)
		if ctx.Err() != nil {
			t.Fatalf("%q get the canary, %q do not", some, others)
		}
		some, others = nil, nil
		for _, name := range f.Nodes() {
			s, err := f.Node(name).Status()
			if err != nil {
				t.Fatal(err)
			}
			for _, x := range s.Serving {
				if x.Canary == canary && x.Version == canary {
					some = append(some, name)
				} else if x.Canary == canary {
					others = append(others, name)
				}
			}
		}
	}
	return some, others
}

// A job's second release goes to some nodes first. It is promoted only when the nodes' live metrics
// show that it is no worse than the first release.
func TestCanary(t *testing.T) {
	tier.Long.Require(t)
	t.Parallel()
	f, spec := startServing(t, 3, 5)
	spec.CanaryPercent = 10
	if s := runJob(t, f.Federation, spec); s.Release != 1 {
		t.Fatalf("release %d", s.Release)
	}
	for _, name := range f.Nodes() {
		// the first release goes to all nodes, since there is no earlier one
		f.serves(t, name, spec.Model, 1)
	}
	f.release(t, spec.Name)
	ctx := fixture.Context(t)
	refused := func(reason, text string) {
		t.Helper()
		_, err := f.Rollouts().Promote(ctx, &choirv1.PromoteRequest{Model: spec.Model})
		if rpc.Reason(err) != reason || !strings.Contains(fmt.Sprint(err), text) {
			t.Errorf("%v, want %s", err, text)
		}
	}
	refused(rpc.CanaryUnknown, "requests; at least 100 are needed")

	some, others := f.split(t, 2)
	if len(some) != 2 {
		t.Fatalf("%q get the canary, %q do not", some, others)
	}
	for _, name := range some {
		f.ask(t, name, 30, 50)
	}
	for _, name := range others {
		f.ask(t, name, 30, 90)
	}
	r := f.canary(t, spec.Model, 150)
	if c := r.Canary; c.Percent != 10 || c.After != 1 || c.Own.Nodes != 2 || c.Before.Nodes != 3 ||
		c.Own.Examples != 60 || c.Own.Correct != 30 || c.Before.Correct != 81 || c.Own.Failed != 0 ||
		c.Own.LatencyUs == 0 ||
		!strings.Contains(c.Objection, "the canary's accuracy was 0.500, against 0.900") {
		t.Errorf("%+v", c)
	}
	refused(rpc.CanaryWorse,
		"release 2 of visits is worse than release 1: the canary's accuracy was 0.500, against 0.900")

	// The canary is rolled back, and the next one performs well.
	if _, err := f.Rollouts().RollBack(ctx,
		&choirv1.RollBackRequest{Model: spec.Model, Version: 1}); err != nil {
		t.Fatal(err)
	}
	for _, name := range f.Nodes() {
		f.serves(t, name, spec.Model, 3)
	}
	if v := f.release(t, spec.Name); v != 4 {
		t.Fatalf("release %d", v)
	}
	some, others = f.split(t, 4)
	for _, name := range f.Nodes() {
		f.ask(t, name, 30, 90)
	}
	r = f.canary(t, spec.Model, 150)
	// Tolerate objections about latency, because a busy machine may be slow at any time.
	slow := strings.Contains(r.Canary.Objection, "latency was")
	if r.Canary.Objection != "" && !slow || len(some)+len(others) != 5 {
		t.Errorf("%+v", r.Canary)
	}
	if _, err := f.Rollouts().Promote(ctx,
		&choirv1.PromoteRequest{Model: spec.Model, Force: slow}); err != nil {
		t.Fatal(err)
	}
	for _, name := range f.Nodes() {
		f.serves(t, name, spec.Model, 4)
	}
	if _, err := f.Rollouts().Promote(ctx,
		&choirv1.PromoteRequest{Model: spec.Model}); status.Code(err) != codes.FailedPrecondition ||
		!strings.Contains(err.Error(), "it is not the current canary") {
		t.Errorf("promoted twice: %v", err)
	}
}

// released returns the float32 model of a release.
func (f *servingFleet) released(t *testing.T, name string, version uint64) *model.Model {
	t.Helper()
	r, err := f.Operator().GetRelease(t.Context(),
		&choirv1.ReleaseRequest{Model: name, Version: version})
	if err != nil {
		t.Fatal(err)
	}
	body, err := f.Blob(t.Context(), r.Variants[0].Blob)
	if err != nil {
		t.Fatal(err)
	}
	m, err := model.Decode(body)
	if err != nil {
		t.Fatal(err)
	}
	return m
}

// A job continues training from a release, with steps so small that the model hardly changes. It
// reuses the release's statistics and has no statistics round.
func TestStartFromARelease(t *testing.T) {
	tier.Long.Require(t)
	t.Parallel()
	f, spec := startServing(t, 1, 2)
	runJob(t, f.Federation, spec)
	next := proto.Clone(spec).(*choirv1.JobSpec)
	next.Name, next.Model = "more", "better"
	next.Start = &choirv1.ReleaseRef{Model: spec.Model}
	algorithm := func(a model.Architecture) []byte {
		b, err := jobspec.Encode(&fedavg.Settings{Architecture: a,
			Local: fedavg.LocalSettings{Epochs: 1, LearningRate: 1e-6}})
		if err != nil {
			t.Fatal(err)
		}
		return b
	}
	next.Algorithm = algorithm(model.Architecture{Name: "logistic"})
	for name, c := range map[string]struct {
		change func(s *choirv1.JobSpec)
		want   string
	}{
		"unknown version": {func(s *choirv1.JobSpec) { s.Start.Version = 9 },
			`start: model "visits" has no release 9`},
		"unknown model": {func(s *choirv1.JobSpec) { s.Start.Model = "vists" },
			`start: model "vists" has no release`},
		"other schema": {func(s *choirv1.JobSpec) {
			s.Schema = bytes.Replace(s.Schema, []byte(`"max":1`),
				[]byte(`"max":2`), 1)
		},
			`start: release 1 of visits has a different schema from the job: column {"name":"x"`},
		"other architecture": {func(s *choirv1.JobSpec) { s.Algorithm = algorithm(model.Architecture{Name: "mlp", Hidden: []int{3}}) },
			`start: release 1 of visits has a different architecture from the job; expected ` +
				`architecture: {"name":"logistic"}`},
		"blobs of its own": {func(s *choirv1.JobSpec) { s.StartModel = make([]byte, 32) },
			"are set by the coordinator"},
	} {
		bad := proto.Clone(next).(*choirv1.JobSpec)
		c.change(bad)
		_, err := f.Operator().SubmitJob(t.Context(), &choirv1.SubmitJobRequest{Spec: bad})
		if status.Code(err) != codes.InvalidArgument || !strings.Contains(fmt.Sprint(err), c.want) {
			t.Errorf("%s: %v, want %s", name, err, c.want)
		}
	}
	s := runJob(t, f.Federation, next)
	if first := s.Rounds[0]; first.Round != 1 || first.Kind != choirv1.RoundKind_ROUND_KIND_TRAIN {
		t.Errorf("the first round is %v", first)
	}
	old, now := f.released(t, spec.Model, 1), f.released(t, "better", 1)
	if now.Name != "better" || !bytes.Equal(old.Statistics.Encode(), now.Statistics.Encode()) {
		t.Errorf("model %s has other statistics", now.Name)
	}
	for i, p := range old.Params {
		if d := math.Abs(float64(p - now.Params[i])); d > 1e-4 || math.Abs(float64(old.Params[0])) < .01 {
			t.Errorf("parameter %d went from %v to %v", i, p, now.Params[i])
		}
	}
}

// push submits a job that starts from a model file.
func (f *servingFleet) push(t *testing.T, spec *choirv1.JobSpec, file []byte) error {
	t.Helper()
	stream, err := f.Rollouts().Push(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	for _, m := range []*choirv1.PushRequest{
		{Body: &choirv1.PushRequest_Job{Job: &choirv1.SubmitJobRequest{Spec: spec}}},
		{Body: &choirv1.PushRequest_Model{Model: &choirv1.BlobChunk{Data: file,
			Total: uint64(len(file))}}},
	} {
		if err := stream.Send(m); err != nil && !errors.Is(err, io.EOF) {
			t.Fatal(err)
		}
	}
	_, err = stream.CloseAndRecv()
	return err
}

// An imported model is evaluated by the nodes on their own rows, and is then released and served.
// If a file cannot be released, no job is created.
func TestPushedModelIsMeasuredByNodes(t *testing.T) {
	tier.Long.Require(t)
	t.Parallel()
	f, spec := startServing(t, 3, 2)
	runJob(t, f.Federation, spec)
	m := f.released(t, spec.Model, 1)
	m.Params[0] += .01
	encoded := func(m *model.Model) []byte {
		b, err := m.Encode()
		if err != nil {
			t.Fatal(err)
		}
		return b
	}
	file, next := encoded(m), proto.Clone(spec).(*choirv1.JobSpec)
	next.Name, next.Rounds = "push", 0
	small, err := compress.Int8(m)
	if err != nil {
		t.Fatal(err)
	}
	foreign := *m
	schema := *m.Schema
	schema.Columns = slices.Clone(schema.Columns)
	schema.Columns[0].Max = .5
	foreign.Schema = &schema
	if foreign.Statistics, err = schemas.DecodeStatistics(&schema, m.Statistics.Encode()); err != nil {
		t.Fatal(err)
	}
	for name, c := range map[string]struct {
		file []byte
		want string
	}{
		"NaN": {append(file[:len(file)-4:len(file)-4], 0, 0, 0xc0, 0x7f),
			"a value is not finite"},
		"int8": {encoded(small), "contains int8 weights; send the float32 model"},
		"other schema": {encoded(&foreign),
			"has a different schema from release 1 of visits, which nodes currently serve"},
		"cut off": {file[:len(file)/2], "model file: not a model file"},
	} {
		if err := f.push(t, proto.Clone(next).(*choirv1.JobSpec),
			c.file); status.Code(err) != codes.InvalidArgument ||
			!strings.Contains(fmt.Sprint(err), c.want) {
			t.Errorf("%s: %v, want %s", name, err, c.want)
		}
	}
	if _, err := f.Operator().GetJob(t.Context(),
		&choirv1.GetJobRequest{Name: "push"}); status.Code(err) != codes.NotFound {
		t.Errorf("a refused file left a job: %v", err)
	}
	if err := f.push(t, next, file); err != nil {
		t.Fatal(err)
	}
	s, err := f.WaitJob(fixture.Context(t), "push", nil)
	if err != nil || s.Release != 2 || len(s.Rounds) != 1 || s.Variants[0].Evaluation.Examples != 200 {
		t.Fatalf("%v, %v", s, err)
	}
	for _, name := range f.Nodes() {
		f.serves(t, name, spec.Model, 2)
	}
	if got := f.released(t, spec.Model, 2); !slices.Equal(got.Params, m.Params) {
		t.Error("the release has other parameters than the file")
	}
}
