package tryout

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"choir.example/internal/config/yamlfile"
	"choir.example/internal/data/schemas"
	"choir.example/internal/testutil/tier"
)

// config writes a file of rows, and parses its schema.
func config(t *testing.T, schema, header string, rows int, row func(i int) string) Config {
	t.Helper()
	dir, text := t.TempDir(), []byte(header+"\n")
	for i := range rows {
		text = fmt.Appendln(text, row(i))
	}
	file, s := filepath.Join(dir, "rows.csv"), &schemas.Schema{}
	err := errors.Join(os.WriteFile(file, text, 0o600),
		yamlfile.Decode("schema", []byte(schema), s))
	s.Complete()
	if err := errors.Join(err, s.Validate()); err != nil {
		t.Fatal(err)
	}
	return Config{Files: []File{{Path: file}}, Schema: s}
}

// parcels returns rows of three shops, in which the postage depends on the weight and the shop.
func parcels(t *testing.T, rows int, postage func(kg float64, shop int) float64) Config {
	rng := rand.New(rand.NewPCG(1, 2))
	c := config(t, `{name: parcels, unit: parcel, label: postage, ignore: [shop], columns: [
		{name: kg, kind: numeric, max: 10}, {name: postage, kind: numeric, min: -99, max: 99}]}`,
		"shop,kg,postage", rows, func(i int) string {
			kg := 10 * rng.Float64()
			return fmt.Sprintf("<s%d>,%.2f,%.2f", i%3, kg, postage(kg, i%3))
		})
	c.NodesBy = "shop"
	return c
}

func run(t *testing.T, c Config) *Result {
	t.Helper()
	r, err := Run(t.Context(), c)
	if err != nil || len(r.Failed) > 0 {
		t.Fatal(err, r)
	}
	return r
}

// The shops' tariffs are 5 apart, and no column identifies the shop. The federated model is
// therefore off by √(50/3) = 4.1, and a local model by almost nothing. Predicting a shop's mean
// ignores the weight and is off by √(100/12).
func TestShopsThatDifferAreEvaluatedByTheirPersonalModels(t *testing.T) {
	tier.Long.Require(t)
	t.Parallel()
	r := run(t, parcels(t, 1200, func(kg float64, shop int) float64 { return kg + 5*float64(shop) }))
	near := func(f Metrics, want float64) bool { return math.Abs(f.Primary()-want) < .5 }
	if len(r.Models) != 2 || r.Nodes != 3 || r.Metric != "rmse" || !near(r.Baseline, 2.9) {
		t.Fatalf("%+v", r)
	}
	for _, m := range r.Models {
		pooledIsRight := m.Pooled.Values == nil
		if m == r.BestModel {
			pooledIsRight = near(m.Pooled, 4.1)
		}
		if !near(m.Shared, 4.1) || !pooledIsRight || !near(m.Local, .2) ||
			m.Federated.Primary() > .3 {
			t.Errorf("%s: federated %v, shared %v, pooled %v, alone %v", m.Name, m.Federated, m.Shared,
				m.Pooled, m.Local)
		}
		if m.Validation.Primary() < r.BestModel.Validation.Primary() {
			t.Errorf("%s is chosen, but %s is better on the validation rows", r.Best, m.Name)
		}
	}
	r.Split.Newest = true
	served := fmt.Sprintf("value: %f,", r.BestModel.Federated.Primary())
	if key := string(r.BacktestKey()); !strings.Contains(key, served) ||
		!strings.Contains(key, fmt.Sprintf("verdict: %q}", r.AgainstBaseline)) {
		t.Errorf("no %q in %s", served, key)
	}
	if note := r.SharedNote(); !strings.Contains(note, "without personalisation: network 4.") {
		t.Error(note)
	}
	if v := r.Verdict(); r.Outcome != federationWorse || !strings.Contains(v, "identifies the shop") {
		t.Error(v)
	}
	var page bytes.Buffer
	if err := r.WriteHTML(&page); err != nil || strings.Count(page.String(), "<svg") != 4 ||
		!strings.Contains(page.String(), "<td>&lt;s2&gt;</td>") {
		t.Errorf("%v\n%s", err, &page)
	}
}

// purchases returns a log in which each customer buys the items in order, and starts over after the
// given number of distinct items.
func purchases(t *testing.T, distinct int) Config {
	const items, customers, bought = 120, 100, 8
	return config(t, fmt.Sprintf(`{name: log, unit: purchase, label: item, columns: [
		{name: who, kind: id, min: 1, max: 999, owner: true, required: true},
		{name: at, kind: time, required: true}, {name: item, kind: id, min: 1, max: %d},
		{name: history, kind: sequence, of: item, by: who, length: 3, max: %[1]d}]}`, items),
		"who,at,item", customers*bought, func(i int) string {
			who, step := i/bought, i%bought
			return fmt.Sprintf("%d,%d,%d", 1+who, 1767225600+step, 1+(who*37+step%distinct)%items)
		})
}

func TestRepeatsAreOfferedIfCustomersBuyAgain(t *testing.T) {
	t.Parallel()
	f, err := loadFleet(purchases(t, 4))
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range candidates(f.data) {
		if !c.job.Repeats || !strings.Contains(c.yaml, "repeats: true") {
			t.Errorf("%+v", c)
		}
	}
}

// Each node sees only a few of the transitions between items, but together the nodes see all of
// them.
func TestCustomersStayOnOneNodeAndJoiningPays(t *testing.T) {
	tier.Long.Require(t)
	t.Parallel()
	c := purchases(t, 8)
	f, err := loadFleet(c)
	if err != nil {
		t.Fatal(err)
	}
	holder := map[float64]string{}
	for _, n := range f.nodes {
		for _, row := range append(pick(f.data.TrainRows, n.train), pick(f.data.TestRows, n.test)...) {
			if other, known := holder[row[0]]; known && other != n.name {
				t.Fatalf("customer %v is on %s and %s", row[0], other, n.name)
			}
			holder[row[0]] = n.name
		}
	}
	r := run(t, c)
	job := string(r.BestModel.JobFile("item", "schema.yaml"))
	if !strings.HasPrefix(r.Hypothetical.Verdict(), "Federated training improves on local "+
		"training") || r.Hypothetical.Nodes != defaultNodes ||
		!strings.Contains(job, "recommend: "+r.Best) || strings.Contains(job, "repeats") {
		t.Errorf("%s\n%s", r.Verdict(), job)
	}
}

func TestALabelWithoutCauseBeatsNothing(t *testing.T) {
	tier.Long.Require(t)
	t.Parallel()
	noise := rand.New(rand.NewPCG(3, 4))
	r := run(t, parcels(t, 300, func(float64, int) float64 { return noise.NormFloat64() }))
	err := r.WriteHTML(io.Discard)
	if err != nil || !strings.HasPrefix(r.Verdict(), "No model is better than the baseline") {
		t.Error(r.Verdict(), err)
	}
}

func TestRunRefuses(t *testing.T) {
	t.Parallel()
	linear := func(kg float64, _ int) float64 { return kg }
	one := parcels(t, 60, linear)
	text, _ := os.ReadFile(one.Files[0].Path)
	text = []byte(strings.NewReplacer("<s1>", "<s0>", "<s2>", "<s0>").Replace(string(text)))
	if err := os.WriteFile(one.Files[0].Path, text, 0o600); err != nil {
		t.Fatal(err)
	}
	for want, c := range map[string]Config{"20 rows are too few": parcels(t, 20, linear),
		"column shop has only one distinct value": one} {
		if _, err := Run(t.Context(), c); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%v, want %s", err, want)
		}
	}
	ctx, cancel := context.WithCancel(t.Context())
	c := parcels(t, 60, linear)
	c.Progress = func(string, int, int, int) { cancel() }
	if _, err := Run(ctx, c); err != context.Canceled {
		t.Errorf("interrupted: %v", err)
	}
}
