package tryout

import (
	"bytes"
	"context"
	"io"
	"log/slog"
	"math"
	"math/rand/v2"
	"path/filepath"
	"testing"
	"time"

	"choir.example/internal/data/datasets"
	"choir.example/internal/data/schemas"
	"choir.example/internal/eval/nodesample"
	"choir.example/internal/job"
	"choir.example/internal/testutil/memdir"
	"choir.example/internal/testutil/tier"
	"choir.example/model"
	edge "choir.example/node"
	choirv1 "choir.example/proto/choir/v1"
	"choir.example/simulate/federation"
)

// parties is a real federation of a small node, which compares, and a large one.
type parties struct {
	*federation.Federation
	t      *testing.T
	schema *schemas.Schema
	dir    string
}

func (p parties) must(err error) {
	p.t.Helper()
	if err != nil {
		p.t.Fatal(err)
	}
}

// startParties derives each label from the sum of a row's inputs. `sign` multiplies the test rows'
// sums.
func startParties(
	t *testing.T, label schemas.Column, of func(float64) float64, sign float64,
) parties {
	label.Name, label.Required = "y", true
	p := parties{t: t, dir: memdir.New(t), schema: &schemas.Schema{Name: "t", Unit: "row", Label: "y"}}
	for _, name := range "abcdefgh" {
		p.schema.Columns = append(p.schema.Columns,
			schemas.Column{Name: string(name), Kind: schemas.Numeric, Min: -1, Max: 1})
	}
	p.schema.Columns = append(p.schema.Columns, label)
	rng := rand.New(rand.NewPCG(1, 1))
	rows := func(n int, sign float64) (all []schemas.Row) {
		for range n {
			row, sum := schemas.Row{}, 0.0
			for i := range 8 {
				row = append(row, 2*rng.Float64()-1)
				sum += row[i]
			}
			all = append(all, append(row, of(sign*sum)))
		}
		return all
	}
	cfg := federation.FederationConfig{Dir: p.dir, Cluster: "test", Coordinators: 1, Schema: p.schema,
		Serve: true, Variant: "float32", Log: slog.New(slog.DiscardHandler),
		Network: federation.NewNetwork()}
	for _, n := range []int{20, 1500} {
		cfg.Parts = append(cfg.Parts,
			datasets.Parts{Train: rows(n, 1), Validation: rows(30, 1), Held: rows(300, sign)})
	}
	var err error
	p.Federation, err = federation.Start(t.Context(), cfg)
	p.must(err)
	t.Cleanup(func() { p.must(p.Close()) })
	return p
}

// train waits until the small node serves a new model with its personal model.
func (p parties) train(name, architecture string) {
	d := job.Defaults()
	d.Name, d.Model, d.Rounds, d.StudentRows, d.StudentEpochs = name, name, 15, 64, 1
	d.Architecture.Name, d.Protocol = architecture, 3
	spec, err := d.Complete(job.Basis{Schema: p.schema}).Spec(p.schema)
	p.must(err)
	p.must(p.Retry(p.t.Context(), func(ctx context.Context) error {
		_, err := p.Operator().SubmitJob(ctx, &choirv1.SubmitJobRequest{Spec: spec})
		return err
	}))
	end := time.Now().Add(2 * time.Minute)
	for ; time.Now().Before(end); time.Sleep(50 * time.Millisecond) {
		s, err := p.Node(federation.NodeName(0)).Status()
		p.must(err)
		for _, own := range s.Personal {
			if own.Model == name && own.Rows > 0 {
				return
			}
		}
	}
	p.t.Fatal("no personal model of ", name)
}

func (p parties) compare(name string) (*nodesample.Sample, *Result) {
	control, err := edge.Control(p.t.Context(), filepath.Join(p.dir, federation.NodeName(0)))
	p.must(err)
	s, err := control.ComparisonSample(p.t.Context(), name)
	p.must(err)
	r, err := CompareRelease(p.t.Context(), s, func(string) {})
	p.must(err)
	p.must(r.WriteHTML(io.Discard))
	p.t.Log(r.ReleaseTable(), r.Verdict())
	if r.Failed != nil || r.Release.retrained {
		p.t.Errorf("%v %+v", r.Failed, r.Release)
	}
	return s, r
}

// Two federations have opposite test labels, and only one compares before its second job. They must
// train and select the same models, so each AUC in one is the complement of that in the other.
func TestComparisonAndTestRowsInfluenceNoModel(t *testing.T) {
	tier.Long.Require(t)
	positive := func(sum float64) float64 { return max(math.Copysign(1, sum), 0) }
	a := startParties(t, schemas.Column{Kind: schemas.Boolean}, positive, 1)
	b := startParties(t, schemas.Column{Kind: schemas.Boolean}, positive, -1)
	a.train("first", model.TreesName)
	a.compare("first")
	a.train("second", "")
	b.train("second", "")
	sample, r := a.compare("second")
	other, flipped := b.compare("second")
	if !bytes.Equal(sample.Release, other.Release) || r.Release.Chosen != flipped.Release.Chosen {
		t.Error("the release or the choice of the local model differs")
	}
	for i, row := range r.ReleaseTable()[1:] {
		sum := row[1].(Metrics).Primary() + flipped.ReleaseTable()[1+i][1].(Metrics).Primary()
		if !(math.Abs(sum-1) < 1e-5) {
			t.Errorf("%s: the AUCs add up to %v", row[0], sum)
		}
	}
	if r.Outcome != federationBetter || r.Rows.Test != 300 {
		t.Error(r.Summary(), r.Verdict())
	}
}

func TestCompareReleaseOfNumbersAndClasses(t *testing.T) {
	tier.Long.Require(t)
	for _, p := range []parties{
		startParties(t, schemas.Column{Kind: schemas.Numeric, Max: 200},
			func(sum float64) float64 { return 100 + 10*sum }, 1),
		startParties(t, schemas.Column{Kind: schemas.Category, Categories: []string{"a", "b", "c"}},
			func(sum float64) float64 { return min(max(math.Round(1+sum), 0), 2) }, 1),
	} {
		p.train("m", "")
		if _, r := p.compare("m"); r.Outcome != federationBetter {
			t.Error(r.Verdict())
		}
	}
}
