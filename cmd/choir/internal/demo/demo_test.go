package demo

import (
	"bytes"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"choir.example/internal/data/datasets"
	"choir.example/internal/data/readers"
	"choir.example/internal/data/samples"
	"choir.example/internal/testutil/planted"
	"choir.example/internal/testutil/testseed"
	"choir.example/internal/testutil/tier"
	"choir.example/model"
	"choir.example/privacy/audit"
	choirv1 "choir.example/proto/choir/v1"
	"choir.example/simulate/federation"
	"choir.example/simulate/partition"
)

// runDemo runs a short demo and fails the test if the demo finds a problem.
func runDemo(t *testing.T, change func(*DemoConfig)) *DemoResult {
	t.Helper()
	dir := t.TempDir()
	cfg := DemoConfig{
		Dir: filepath.Join(dir, "files"), Report: filepath.Join(dir, "report.html"), Coordinators: 3,
		Nodes: 9, Rounds: 3, Kill: true, Log: slog.New(slog.DiscardHandler),
	}
	change(&cfg)
	r, err := Run(testseed.Context(t), cfg)
	if err != nil {
		t.Fatal(err)
	}
	for _, p := range r.Problems {
		t.Error(p)
	}
	return r
}

// testDemo returns a demo with one coordinator and two nodes, without running it.
func testDemo(t *testing.T, rounds uint64) *demo {
	t.Helper()
	dir := t.TempDir()
	d, err := newDemo(DemoConfig{
		Dir: filepath.Join(dir, "files"), Report: filepath.Join(dir, "report.html"), Coordinators: 1,
		Nodes: 2, Rounds: rounds, Log: slog.New(slog.DiscardHandler),
	})
	if err != nil {
		t.Fatal(err)
	}
	return d
}

// maxFailover is the longest allowed time from killing the leader to the first batch in a new Raft
// term.
const maxFailover = 3 * time.Second

// The leader is killed while it holds a committed batch and an uncommitted update. For every seed,
// the round continues and no update is lost or counted twice.
func TestFailover(t *testing.T) {
	tier.Long.Require(t)
	var took []float64
	for seed := range tier.Size(3) {
		f := runDemo(t, func(c *DemoConfig) { c.Seed = uint64(seed) }).Failover
		if f.Victim == "" || f.Seconds <= 0 {
			t.Fatalf("seed %d: no leader was killed: %+v", seed, f)
		}
		if want := 9 * 5; f.Receipts < want || f.Counted != f.Receipts || f.Lost != 0 || f.Twice != 0 {
			t.Errorf("seed %d: %+v", seed, f)
		}
		took = append(took, f.Seconds)
		t.Logf("seed %d: %s killed in round %d, %.2f s to the next batch, %d receipts, %d counted, %d lost, %d twice",
			seed, f.Victim, f.Round, f.Seconds, f.Receipts, f.Counted, f.Lost, f.Twice)
	}
	slices.Sort(took)
	worst := took[len(took)-1]
	t.Logf("%d seeds: median %.2f s, maximum %.2f s", len(took),
		(took[(len(took)-1)/2]+took[len(took)/2])/2, worst)
	tier.Limits.Within(t, "the failover", time.Duration(worst*float64(time.Second)), maxFailover)
}

// The seed alone determines the model, for any number of coordinators and even if a leader dies.
func TestSeedDecidesTheModel(t *testing.T) {
	tier.Costly.Require(t)
	t.Parallel()
	var mu sync.Mutex
	results := map[string]*DemoResult{}
	t.Run("runs", func(t *testing.T) { // returns when all parallel subtests have finished
		for name, change := range map[string]func(*DemoConfig){
			"killed": func(c *DemoConfig) { c.Seed = 7 },
			"alone":  func(c *DemoConfig) { c.Seed, c.Kill, c.Coordinators = 7, false, 1 },
			"other":  func(c *DemoConfig) { c.Seed, c.Kill, c.Coordinators = 8, false, 1 },
		} {
			t.Run(name, func(t *testing.T) {
				t.Parallel()
				r := runDemo(t, change)
				mu.Lock()
				defer mu.Unlock()
				results[name] = r
			})
		}
	})
	killed, alone, other := results["killed"], results["alone"], results["other"]
	if killed == nil || alone == nil || other == nil {
		t.Fatal("not all runs came to an end")
	}
	if killed.Model != alone.Model {
		t.Errorf("models of one seed: %+v, %+v", killed.Model, alone.Model)
	}
	for i, v := range killed.Variants {
		if w := alone.Variants[i]; v.Bytes != w.Bytes || v.Figure != w.Figure {
			t.Errorf("variant %s: %d bytes AUC %v, then %d bytes AUC %v", v.Name, v.Bytes, v.Figure,
				w.Bytes, w.Figure)
		}
	}
	if killed.Model.Digest == other.Model.Digest {
		t.Error("two seeds gave one model")
	}
}

// A variant that fails its quality gate is recorded but not published, and the demo reports it.
func TestMissedGateFailsTheDemo(t *testing.T) {
	tier.Long.Require(t)
	t.Parallel()
	d := testDemo(t, 2)
	d.spec.StudentEpochs = 0 // an untrained student
	r, err := d.run(testseed.Context(t))
	if err != nil {
		t.Fatal(err)
	}
	said := strings.Join(r.Problems, "; ")
	for _, variant := range []string{"student", "student-int8"} {
		if !strings.Contains(said, "variant "+variant+" was withheld: ") {
			t.Errorf("the demo's problems are %q, want one about %s", said, variant)
		}
	}
	if strings.Contains(said, "variant float32") || !r.Audit.Verified {
		t.Errorf("problems %q, audit verified %v", said, r.Audit.Verified)
	}
	for _, v := range r.Released {
		if v.Name == "student" || v.Name == "student-int8" {
			t.Errorf("%s was published", v.Name)
		}
	}
}

// If a job has a public validation set, variants are evaluated on it instead of on the nodes.
func TestPublicValidationSet(t *testing.T) {
	tier.Long.Require(t)
	t.Parallel()
	schema, rows, regions, err := samples.Shoppers()
	if err != nil {
		t.Fatal(err)
	}
	var parts []datasets.Parts
	for _, own := range partition.Rows(rows, regions, 2, 0) {
		parts = append(parts, datasets.Split(schema, own, 0))
	}
	f, err := federation.Start(testseed.Context(t), federation.FederationConfig{
		Dir: t.TempDir(), Cluster: "test", Coordinators: 1, Schema: schema, Parts: parts,
		Network: federation.NewNetwork(), Log: slog.New(slog.DiscardHandler),
	})
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	var public bytes.Buffer
	if err := readers.WriteCSV(&public, schema, parts[0].Held); err != nil {
		t.Fatal(err)
	}
	spec := federation.PurchaseJob(schema, len(parts), 2, 0)
	spec.StudentRows, spec.StudentEpochs, spec.GateStudentPpm = 500, 2, 1_000_000
	ctx := testseed.Context(t)
	if _, err := f.Operator().SubmitJob(ctx,
		&choirv1.SubmitJobRequest{Spec: spec, Validation: public.Bytes()}); err != nil {
		t.Fatal(err)
	}
	s, err := f.WaitJob(ctx, spec.Name, nil)
	if err != nil || s.State != "finished" {
		t.Fatalf("%v, %v", s, err)
	}
	for _, r := range s.Rounds {
		if r.Kind == choirv1.RoundKind_ROUND_KIND_EVALUATE {
			t.Errorf("nodes were asked to evaluate: round %d", r.Round)
		}
	}
	rel, err := f.Operator().GetRelease(ctx, &choirv1.ReleaseRequest{Model: spec.Model})
	if err != nil {
		t.Fatal(err)
	}
	for _, v := range rel.Variants {
		if e := v.Evaluation; !v.Published || e.Nodes != 0 || e.Examples != int64(len(parts[0].Held)) {
			t.Errorf("variant %s: published %v, %d nodes, %d examples, want the %d public ones", v.Name,
				v.Published, e.Nodes, e.Examples, len(parts[0].Held))
		}
	}
}

// The files that the demo keeps are enough to verify the run, and its HTML report loads nothing
// from the network.
func TestDemoKeepsVerifiableFiles(t *testing.T) {
	tier.Long.Require(t)
	t.Parallel()
	var cfg DemoConfig
	var stages []string
	r := runDemo(t, func(c *DemoConfig) {
		c.Nodes, c.Coordinators, c.Kill, c.Rounds = 2, 1, false, 1
		c.Progress = func(p DemoProgress) { stages = append(stages, p.Stage) }
		cfg = *c
	})
	bundle, err := os.ReadFile(filepath.Join(cfg.Dir, "audit", "run.bundle"))
	if err != nil {
		t.Fatal(err)
	}
	root, err := os.ReadFile(filepath.Join(cfg.Dir, "audit", "root.fingerprint"))
	if err != nil {
		t.Fatal(err)
	}
	if report := audit.Verify(bundle, strings.TrimSpace(string(root)), time.Now()); !report.OK ||
		report.Records != r.Audit.Records {
		t.Errorf("the bundle does not verify: %+v", report)
	}
	for _, v := range r.Released {
		file, err := os.ReadFile(filepath.Join(cfg.Dir, "models", "purchase-"+v.Name+".safetensors"))
		if err != nil {
			t.Fatal(err)
		}
		if m, err := model.Decode(file); err != nil || m.Variant != v.Name || len(file) != v.Bytes {
			t.Errorf("the kept file is not the released variant %s: %v", v.Name, err)
		}
	}
	page, err := os.ReadFile(cfg.Report)
	if err != nil {
		t.Fatal(err)
	}
	for _, forbidden := range []string{"src=", "href=\"http", "@import", "url("} {
		if strings.Contains(string(page), forbidden) {
			t.Errorf("the page refers to something outside: %s", forbidden)
		}
	}
	for _, v := range r.Variants {
		if !strings.Contains(string(page), v.Name) {
			t.Errorf("the page does not name variant %s", v.Name)
		}
	}
	isProbability := func(o Output) bool {
		p, _ := o.Value.(float64)
		return o.Name == "probability" && p > 0 && p < 1
	}
	if r.Prediction.ModelVersion != "1" || !slices.ContainsFunc(r.Outputs, isProbability) {
		t.Errorf("prediction %+v, outputs %+v", r.Prediction, r.Outputs)
	}
	if len(stages) < 5 {
		t.Errorf("progress was shown %d times", len(stages))
	}
}

// Neither the demo's HTML report nor its audit log contains a row, or the features that a model
// computes from a row.
func TestDemoPageHoldsNoRow(t *testing.T) {
	tier.Long.Require(t)
	t.Parallel()
	d := testDemo(t, 1)
	s := planted.NewSecret(t, d.schema)
	d.spec.Schema, d.unprotectedSpec.Schema = d.schema.Encode(), d.schema.Encode()
	d.spec.GateInt8Ppm, d.spec.GateStudentPpm = 1_000_000, 1_000_000
	rows := d.parts[0].Train
	copy(rows, s.Plant(d.schema, rows[:5]))
	copy(d.parts[0].Validation, s.Plant(d.schema, d.parts[0].Validation[:5]))
	if _, err := d.run(testseed.Context(t)); err != nil {
		t.Fatal(err)
	}
	released, err := filepath.Glob(filepath.Join(d.cfg.Dir, federation.NodeName(0), "release-*.choir"))
	if err != nil || len(released) != 1 {
		t.Fatalf("%q, %v", released, err)
	}
	kept, err := os.ReadFile(released[0])
	if err != nil {
		t.Fatal(err)
	}
	s.Standardise(t, kept[40:], rows[0])
	for _, path := range []string{d.cfg.Report, filepath.Join(d.cfg.Dir, "audit", "run.bundle")} {
		b, err := os.ReadFile(path)
		if err != nil || len(b) < 1000 {
			t.Errorf("%s: %d bytes, %v", path, len(b), err)
		}
		if found := s.Find(b, true); len(found) > 0 {
			t.Errorf("%s holds %v", path, found)
		}
	}
	planted.SearchFiles(t, d.cfg.Dir, s, 2)
}
