package simulate

import (
	"fmt"
	"math/rand/v2"
	"os"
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
	x.Personalise = new(false)
	without, _ := releasedBy(t, x, Math)
	if _, has := without.Figures["served_rmse"]; has || without.ModelDigest != with.ModelDigest {
		t.Errorf("switched off: %v", without.Figures)
	}
}
