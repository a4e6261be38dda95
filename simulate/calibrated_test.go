package simulate

import (
	"cmp"
	"fmt"
	"math"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"choir.example/fedavg"
	"choir.example/internal/eval"
	"choir.example/internal/testutil/tier"
	"choir.example/simulate/partition"
)

// madeUpLabel describes a synthetic label. It is drawn from a row's score, which is approximately
// standard normal.
type madeUpLabel struct {
	name, column string
	draw         func(rng *rand.Rand, score float64) any
}

func madeUpBoolean(name string, logit float64) madeUpLabel {
	return madeUpLabel{name, `"kind":"boolean"`, func(rng *rand.Rand, score float64) any {
		return rng.Float64() < 1/(1+math.Exp(-logit-score))
	}}
}

var madeUpLabels = []madeUpLabel{madeUpBoolean("15 % yes", -2.05),
	{"skewed number", `"kind":"numeric","max":200`, func(rng *rand.Rand, score float64) any {
		return min(10*math.Exp(.4*score+rng.NormFloat64()), 200)
	}},
	madeUpBoolean("2 % yes", -4.35), madeUpBoolean("50 % yes", 0),
	{"uneven classes", `"kind":"category","categories":["a","b","c"]`,
		func(rng *rand.Rand, score float64) any {
			b, c := math.Exp(score-1.5), math.Exp(-score-3)
			switch u := rng.Float64() * (1 + b + c); {
			case u < b:
				return "b"
			case u < b+c:
				return "c"
			}
			return "a"
		}},
}

// experiment returns an experiment with default settings and the given total number of rows on four
// nodes. Each customer has four rows. The test set has 20,000 rows.
func (l madeUpLabel) experiment(t *testing.T, rows int) (x Experiment) {
	dir, rng := t.TempDir(), rand.New(rand.NewPCG(1, 2))
	write := func(name, text string) string {
		path := filepath.Join(dir, name)
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		return path
	}
	table := func(rows int) string {
		var csv strings.Builder
		csv.WriteString("shop,customer,a,b,c,d,y\n")
		for i := range rows {
			a, b, c, d := rng.Float64(), rng.Float64(), rng.Float64(), rng.Float64()
			fmt.Fprintf(&csv, "s%d,%d,%.3f,%.3f,%.3f,%.3f,%v\n", i%4, i/16*4+i%4+1, a, b, c, d,
				l.draw(rng, 2*(a+b-c-.5)))
		}
		return csv.String()
	}
	schema := `{"name":"made-up","unit":"row","label":"y","ignore":["shop"],"columns":[` +
		`{"name":"customer","kind":"id","max":1000000,"owner":true,"required":true},`
	for _, name := range "abcd" {
		schema += fmt.Sprintf(`{"name":"%c","kind":"numeric","max":1},`, name)
	}
	x.Name, x.Partition = "made-up", partition.Settings{Kind: "natural"}
	x.Evaluation.Every = maxRounds
	x.Data.Schema = write("schema.json", schema+`{"name":"y",`+l.column+`}]}`)
	x.Data.Path, x.Data.Test = write("train.csv", table(rows)), write("test.csv", table(20_000))
	x.Data.By = "shop"
	return x
}

// calibration runs an experiment. The predictions count as calibrated if their mean is within 15%
// of the mean label or, for classification, if the calibration error is below 0.03.
func calibration(t *testing.T, x Experiment, seed uint64) (metrics string, calibrated bool) {
	t.Helper()
	r, err := Run(t.Context(), x, RunConfig{Seed: seed})
	if err != nil {
		t.Fatal(err)
	}
	metrics = fmt.Sprintf("%s %.3f", r.Decides, r.Figures[r.Decides])
	if ratio, ok := r.Figures[eval.MeanRatioKey]; ok {
		return fmt.Sprintf("%s, ratio %.2f", metrics, ratio),
			math.Abs(ratio-1) <= .15 && !r.Chance && r.Figures["r2"] >= 0
	}
	off := r.Figures["calibration_error"]
	return fmt.Sprintf("%s, error %.3f", metrics, off), off > 0 && off < .03
}

func TestOnlyPlainClippingBiasesAnswers(t *testing.T) {
	tier.Costly.Require(t)
	t.Parallel()
	for _, label := range madeUpLabels[:2] {
		x := label.experiment(t, 6000)
		for clip, want := range map[float64]bool{0: true, 1: false} {
			x.Privacy = fedavg.Privacy{Protect: fedavg.ProtectExample, Epsilon: 3, Clip: clip}
			if metrics, calibrated := calibration(t, x, 1); calibrated != want {
				t.Errorf("%s, clip %v: %s", label.name, clip, metrics)
			}
		}
	}
}

// For a label that is mostly zero, much of the total comes from values more than four standard
// deviations above the mean.
func TestMostlyZeroLabelKeepsItsMean(t *testing.T) {
	tier.Soak.Require(t)
	t.Parallel()
	x := madeUpLabel{"95 % zeros", `"kind":"numeric","max":50`,
		func(rng *rand.Rand, score float64) any {
			if rng.Float64() > 1/(1+math.Exp(3.4-score)) {
				return 0
			}
			return min(-10*math.Log(1-rng.Float64()), 50)
		}}.experiment(t, 48_000)
	x.Privacy = fedavg.Privacy{Protect: fedavg.ProtectExample, Epsilon: 3}
	const seeds = 8 // averaging over seeds separates the bias from the noise
	mean := 0.
	for seed := range uint64(seeds) {
		r, err := Run(t.Context(), x, RunConfig{Seed: seed})
		if err != nil {
			t.Fatal(err)
		}
		t.Logf("seed %d: ratio %.2f", seed, r.Figures[eval.MeanRatioKey])
		mean += r.Figures[eval.MeanRatioKey] / seeds
	}
	if math.Abs(mean-1) > .15 {
		t.Errorf("the mean ratio is %.2f, want .85 to 1.15", mean)
	}
}

// All rows of a customer have the same label, as with churn.
func TestCustomersWithOneLabelBiasNothing(t *testing.T) {
	tier.Long.Require(t)
	t.Parallel()
	x := madeUpLabels[0].experiment(t, 4000)
	text, err := os.ReadFile(x.Data.Path)
	header, rows, _ := strings.Cut(string(text), "\n")
	csv := []string{header}
	for i, row := range strings.Fields(rows) {
		cells := strings.Split(row, ",")
		cells[1] = fmt.Sprint(i + 1)
		csv = append(csv, slices.Repeat([]string{strings.Join(cells, ",")}, 4)...)
	}
	err = cmp.Or(err, os.WriteFile(x.Data.Path, []byte(strings.Join(csv, "\n")), 0o600))
	if err != nil {
		t.Fatal(err)
	}
	x.Privacy = fedavg.Privacy{Protect: fedavg.ProtectExample, Epsilon: 3, User: "customer"}
	if metrics, calibrated := calibration(t, x, 1); !calibrated {
		t.Error(metrics)
	}
}

func TestPrivateAnswersAreCalibrated(t *testing.T) {
	tier.Soak.Require(t)
	t.Parallel()
	own := func(epsilon float64, user string) fedavg.Privacy {
		return fedavg.Privacy{Protect: fedavg.ProtectExample, Epsilon: epsilon, User: user}
	}
	for _, label := range madeUpLabels {
		x := label.experiment(t, 24_000)
		for _, c := range []struct {
			name    string
			privacy fedavg.Privacy
		}{{"epsilon 1", own(1, "")}, {"epsilon 3", own(3, "")}, {"epsilon 8", own(8, "")},
			{"customers", own(3, "customer")}, {"shared noise", sharedNoise(3, 3)}} {
			x.Privacy = c.privacy
			for seed := range uint64(tier.Size(3)) {
				metrics, calibrated := calibration(t, x, seed)
				t.Logf("%s, %s, seed %d: %s", label.name, c.name, seed, metrics)
				if !calibrated {
					t.Errorf("%s, %s, seed %d: not calibrated", label.name, c.name, seed)
				}
			}
		}
	}
}
