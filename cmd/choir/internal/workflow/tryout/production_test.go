package tryout

import (
	"bytes"
	"cmp"
	"fmt"
	"math"
	"math/rand/v2"
	"os"
	"path/filepath"
	"testing"
	"time"

	"choir.example/cmd/choir/internal/workflow/tryout/leakage"
	"choir.example/internal/data/infer"
	"choir.example/internal/data/readers"
	"choir.example/internal/data/schemas"
	"choir.example/internal/eval/scorecard"
	"choir.example/internal/testutil/tier"
	"choir.example/model"
	"choir.example/model/task"
)

// orderLines returns an export with one to three lines per order. A high total makes a return
// likelier, by the given weight. The status, the refund and the time of the last update are known
// only afterwards, and are reset if the orders are open.
func orderLines(rng *rand.Rand, first, orders int, weight float64, open bool) []byte {
	text := []byte("order_id,ordered,updated_at,total,shipping,line,price,status,refund,returned\n")
	for i := first; i < first+orders; i++ {
		total, shipping := 20+380*rng.Float64(), 2+13*rng.Float64()
		returned := rng.Float64() < 1/(1+math.Exp(.5-weight*(total-210)/110))
		status, refund := "delivered", 0.0
		if returned == (rng.Float64() < .9) {
			status, refund = "disputed", total*rng.Float64()
		}
		at := time.Date(2025, 3, 1, i, rng.IntN(60), 0, 0, time.UTC)
		updated := at.Add(time.Duration(48+rng.IntN(120)) * time.Hour)
		if returned {
			updated = updated.AddDate(0, 0, 3)
		}
		if open {
			status, refund, updated = "pending", 0, at.Add(time.Duration(rng.IntN(30))*time.Minute)
		}
		for line := range 1 + rng.IntN(3) {
			text = fmt.Appendf(text, "A-%d,%s,%s,%.2f,%.2f,%d,%d,%s,%.2f,%v\n", 70000+i,
				at.Format(time.DateTime), updated.Format(time.DateTime), total, shipping, line+1,
				5+rng.IntN(85), status, refund, returned)
		}
	}
	return text
}

// reportedAndReal drafts a schema for two shops' exports and compares models, as choir try does. It
// returns the AUC on the test rows, the AUC that the job would report for its release, and the AUC
// that the served models reach on later open orders.
func reportedAndReal(t *testing.T, seed uint64, weight float64) (test, validation, later float64) {
	const orders = 2000 // per shop
	rng, dir := rand.New(rand.NewPCG(seed, 3)), t.TempDir()
	write := func(name string, text []byte) string {
		path := filepath.Join(dir, name)
		if err := os.WriteFile(path, text, 0o600); err != nil {
			t.Fatal(err)
		}
		return path
	}
	c := Config{Seed: seed}
	var exports []infer.File
	var check leakage.Config
	for shop, name := range []string{"north", "south"} {
		text := orderLines(rng, 0, orders+shop, weight, false)
		exports = append(exports, infer.File{Name: name, Reader: bytes.NewReader(text)})
		c.Files = append(c.Files, File{Node: name, Path: write(name, text)})
		check.Files = append(check.Files, leakage.File{Path: c.Files[shop].Path})
	}
	check.Open = []leakage.File{{Path: write("open", orderLines(rng, orders+1, 50, weight, true))}}
	d, err := infer.FromFiles("", exports,
		infer.JointOptions{DraftOptions: infer.DraftOptions{Label: "returned", Assume: true}})
	if err != nil {
		t.Fatal(err)
	}
	if _, err := leakage.Review(d.Draft, check); err != nil {
		t.Fatal(err)
	}
	c.Schema = d.Schema.WithoutKeys()
	m := run(t, c).BestModel
	var sums model.Evaluation
	for _, predict := range m.predictors {
		var rows []schemas.Row
		file := bytes.NewReader(orderLines(rng, orders+100, orders, weight, true))
		_, err := readers.FormatCSV.Read(file, "later", c.Schema, readers.CSV{},
			func(_ int, row schemas.Row) error {
				rows = append(rows, row)
				return nil
			})
		if err != nil {
			t.Fatal(err)
		}
		sums.Add(m.Score(scorecard.Batch{Rows: rows}, predict).Sums)
	}
	later = float64(task.Values(m.Task, &sums)[0]) / 1e6
	return m.Federated.Primary(), releaseMetric(t, c, m.candidate), later
}

// releaseMetric trains the chosen job, and returns the validation metric of its release. Real nodes
// do not draw the validation rows on which the job was chosen, so it splits the rows again.
func releaseMetric(t *testing.T, c Config, chosen candidate) float64 {
	c.Seed += 1000
	f, err := loadFleet(c)
	if err != nil {
		t.Fatal(err)
	}
	job, err := newTrial(c, f, chosen)
	if err != nil {
		t.Fatal(err)
	}
	if err := job.runFederation(t.Context(), withNodeColumn(job.data, f.nodes)); err != nil {
		t.Fatal(err)
	}
	released := cmp.Or(job.federated.ReleasedRound, job.federated.Rounds)
	for _, v := range job.federated.Validation {
		if v.Round == released {
			return *v.Value
		}
	}
	return math.NaN()
}

func TestReportedMetricsHoldOnLaterOpenOrders(t *testing.T) {
	tier.Quality.Require(t)
	const seeds, tolerance = 20, .02
	for name, weight := range map[string]float64{"random labels": 0, "a real signal": 1} {
		t.Run(name, func(t *testing.T) {
			var test, validation, later float64
			for seed := range uint64(seeds) {
				a, b, c := reportedAndReal(t, seed, weight)
				test, validation, later = test+a/seeds, validation+b/seeds, later+c/seeds
			}
			t.Logf("mean AUC: test %.3f, validation %.3f, later open orders %.3f", test, validation, later)
			if !(math.Abs(test-later) <= tolerance && math.Abs(validation-later) <= tolerance) {
				t.Errorf("a reported AUC is off by more than %v", tolerance)
			}
			if weight > 0 && later < .7 {
				t.Error("the models miss the signal")
			}
		})
	}
}
