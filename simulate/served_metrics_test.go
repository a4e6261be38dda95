package simulate

import (
	"archive/zip"
	"bytes"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"choir.example/internal/data/schemas"
	"choir.example/simulate/partition"
)

// Each of three shops adds its own offset to the label, and the shop is not an input of the model.
func TestServedMetricsAreThoseOfPersonalModels(t *testing.T) {
	t.Parallel()
	columns := append(numberColumns(1, 9),
		schemas.Column{Name: "y", Kind: schemas.Numeric, Min: -20, Max: 20})
	x := madeUpTable(t, columns, 1200, 600, 3, func(rng *rand.Rand) string {
		a, shop := rng.NormFloat64(), rng.IntN(3)
		return fmt.Sprintf("%.2f,%.2f,s%d", a, a+3*float64(shop)+.3*rng.NormFloat64(), shop)
	})
	header := [2]string{"\n", ",shop\n"}
	for path, edit := range map[string][2]string{x.Data.Path: header, x.Data.Test: header,
		x.Data.Schema: {"{", `{"ignore":["shop"],`}} {
		text, err := os.ReadFile(path)
		if err == nil {
			err = os.WriteFile(path, []byte(strings.Replace(string(text), edit[0], edit[1], 1)), 0o600)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	x.Rounds, x.Data.By, x.Partition = 10, "shop", partition.Settings{Kind: "natural"}
	x, err := Resolve(x, RunConfig{})
	if err != nil {
		t.Fatal(err)
	}
	with, _ := releasedBy(t, x, Math)
	if f := with.Figures; f["rmse"] < 2 || !(f["served_rmse"] > .25 && f["served_rmse"] < .5) {
		t.Errorf("figures %v", f)
	}
	n := with.PerNode
	if n.Metric != "rmse" || n.Examples != ClientExamples ||
		n.Summaries[PersonalModel].Worst > .5 ||
		n.Summaries[FederatedModel].Worst < 2.5 || n.WorstTenth(FederatedModel)[0].Client == "s1" ||
		math.Abs(n.PersonalMetrics()["personal.rmse"]-with.Figures["served_rmse"]) > 1e-4 {
		t.Errorf("results by node: %+v", n)
	}
	x.Personalise = new(false)
	without, _ := releasedBy(t, x, Math)
	if _, has := without.Figures["served_rmse"]; has || without.ModelDigest != with.ModelDigest {
		t.Errorf("switched off: %v", without.Figures)
	}
}

// As above, but the examples are arrays.
func TestArraysArePersonalised(t *testing.T) {
	t.Parallel()
	const n = 900
	rng := rand.New(rand.NewPCG(1, 2))
	var inputs, labels, clients []float32
	for i := range n {
		a := rng.NormFloat64()
		inputs = append(inputs, float32(a))
		labels = append(labels, float32(a+3*float64(i%3)+.3*rng.NormFloat64()))
		clients = append(clients, float32(i%3))
	}
	var file bytes.Buffer
	z := zip.NewWriter(&file)
	x := Experiment{Rounds: 5, Partition: partition.Settings{Kind: "natural"},
		Personalise: new(true)}
	x.Data.Path = filepath.Join(t.TempDir(), "shops.npz")
	err := errors.Join(writeArray(z, "x", inputs, []int{n, 1}),
		writeArray(z, "y", labels, []int{n}),
		writeArray(z, "client", clients, []int{n}), z.Close(),
		os.WriteFile(x.Data.Path, file.Bytes(), 0o600))
	if err != nil {
		t.Fatal(err)
	}
	r := resultOf(t, x, RunConfig{})
	if f := r.Figures; f["rmse"] < 2 || !(f["served_rmse"] > .25 && f["served_rmse"] < .5) ||
		len(r.PerNode.Ranked(PersonalModel)) != 3 {
		t.Errorf("metrics %v, results by node %+v", f, r.PerNode)
	}
}
