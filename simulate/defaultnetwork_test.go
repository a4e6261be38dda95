package simulate

import (
	"fmt"
	"math"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"choir.example/internal/data/schemas"
	"choir.example/internal/testutil/testseed"
	"choir.example/internal/testutil/tier"
	"choir.example/model"
	"choir.example/model/predict"
	"choir.example/simulate/dataset"
	"choir.example/simulate/internal/fixture"
	"choir.example/simulate/partition"
)

// madeUpTable returns an experiment with default settings on a synthetic table. The last column is
// the label, and the row function returns one line of CSV.
func madeUpTable(
	t *testing.T, columns []schemas.Column, train, test, nodes int, row func(*rand.Rand) string,
) Experiment {
	var names []string
	for _, c := range columns {
		names = append(names, c.Name)
	}
	columns[len(columns)-1].Required = true
	s := schemas.Schema{Name: "t", Unit: "row", Label: names[len(names)-1], Columns: columns}
	files, rng := map[string]string{"schema.json": string(s.Encode())}, rand.New(rand.NewPCG(1, 2))
	for i, n := range []int{train, test} {
		lines := []string{strings.Join(names, ",")}
		for range n {
			lines = append(lines, row(rng))
		}
		files[fmt.Sprint(i, ".csv")] = strings.Join(lines, "\n") + "\n"
	}
	dir := fixture.Files(t, files)
	return Experiment{Partition: partition.Settings{Kind: "iid", Nodes: nodes},
		Evaluation: EvaluationSettings{Every: 1000},
		Data: dataset.DataSettings{Path: filepath.Join(dir, "0.csv"), Test: filepath.Join(dir, "1.csv"),
			Schema: filepath.Join(dir, "schema.json")}}
}

func numberColumns(n int, maxN float64) (columns []schemas.Column) {
	for i := range n {
		columns = append(columns,
			schemas.Column{Name: fmt.Sprint("x", i), Kind: schemas.Numeric, Min: -maxN, Max: maxN})
	}
	return columns
}

// releasedBy runs an experiment and loads its model.
func releasedBy(t *testing.T, x Experiment, f Fidelity) (*Result, *predict.Release) {
	t.Helper()
	var release *predict.Release
	r, err := Run(testseed.Context(t), x, RunConfig{Fidelity: f,
		Model: func(file []byte) (err error) { release, err = predict.Load(file); return err }})
	if err != nil {
		t.Fatal(err)
	}
	return r, release
}

// One row in a hundred is positive. Each node has three positives, and the best possible AUC is
// 0.85.
func TestRareLabelsAreLearntAndCalibrated(t *testing.T) {
	tier.Long.Require(t)
	t.Parallel()
	chance := func(x float64) float64 { return 1 / (1 + math.Exp(5.6-1.5*x)) }
	x := madeUpTable(t, append(numberColumns(3, 9), schemas.Column{Name: "y", Kind: schemas.Boolean}),
		6000, 6000, 20, func(rng *rand.Rand) string {
			a := rng.NormFloat64()
			return fmt.Sprintf("%.2f,%.2f,%.2f,%v", a, rng.NormFloat64(), rng.NormFloat64(),
				rng.Float64() < chance(a))
		})
	x.Rounds = 4
	early, _ := releasedBy(t, x, Math)
	x.Init = model.InitRandom
	random, _ := releasedBy(t, x, Math)
	if a, b := early.Figures["auc"], random.Figures["auc"]; a < .78 || a < b+.05 {
		t.Errorf("AUC %.3f after four rounds, and %.3f from a random last layer", a, b)
	}
	x.Init, x.Rounds = "", 0
	r, release := releasedBy(t, x, Math)
	if auc := r.Figures["auc"]; auc < .78 {
		t.Errorf("AUC %.3f, want at least .78", auc)
	}
	rng := rand.New(rand.NewPCG(3, 4))
	var said, truth [2]float64 // sums over rows predicted at 2% or more, and over the other rows
	for range 2000 {
		a := rng.NormFloat64()
		answer, err := release.Predict(
			map[string]any{"x0": a, "x1": rng.NormFloat64(), "x2": rng.NormFloat64()}, predict.Options{})
		if err != nil {
			t.Fatal(err)
		}
		p, group := answer.Outputs[0].Numbers[0], 0
		if p < .02 {
			group = 1
		}
		said[group] += p
		truth[group] += chance(a)
	}
	// Sixty positives determine a rate only to within about an eighth. They are too few to
	// distinguish a risk of 0.3% from a risk of 0.6%.
	high, all := said[0]/truth[0], (said[0]+said[1])/(truth[0]+truth[1])
	e := r.Figures["calibration_error"]
	if !(min(high, all) > .7 && max(high, all) < 1.4) || e > .005 {
		t.Errorf("the model expects %.1f positives, the truth is %.1f; calibration error %.4f", said,
			truth, e)
	}
}

// The same words have a different intent when the channel is the phone, so a model must use both
// columns. The customer's id carries no information.
func TestAQuestionWithItsChannel(t *testing.T) {
	tier.Long.Require(t)
	t.Parallel()
	topics := []string{"card", "loan", "fee"}
	x := madeUpTable(t, []schemas.Column{
		{Name: "customer", Kind: schemas.ID, Hashed: true, Min: 1, Max: 4000},
		{Name: "question", Kind: schemas.Text, Length: 12, Buckets: 500, Words: 2, Required: true},
		{Name: "channel", Kind: schemas.Category, Categories: []string{"chat", "phone"}},
		{Name: "intent", Kind: schemas.Category, Categories: []string{"i0", "i1", "i2", "i3",
			"i4", "i5"}},
	}, 600, 300, 3, func(rng *rand.Rand) string {
		topic, channel := rng.IntN(3), rng.IntN(2)
		greeting := []string{"", "", "hi "}[rng.IntN(3)]
		return fmt.Sprintf("c%d,%smy %s is w%d,%s,i%d", rng.IntN(1000), greeting, topics[topic],
			rng.IntN(30), []string{"chat", "phone"}[channel], 2*topic+channel)
	})
	x.Rounds = 4
	r, release := releasedBy(t, x, Math)
	t.Run("on real nodes", func(t *testing.T) {
		if system, _ := releasedBy(t, x, System); system.ModelDigest != r.ModelDigest {
			t.Error("they train another model")
		}
	})
	if r.Final.Accuracy < .97 {
		t.Errorf("accuracy %.3f, want at least .97", r.Final.Accuracy)
	}
	ask := func(question string) predict.Answer {
		a, err := release.Predict(map[string]any{"question": question, "channel": "phone",
			"customer": "new"}, predict.Options{Reasons: true})
		if err != nil {
			t.Fatal(err)
		}
		return a
	}
	a := ask("my loan is late")
	reasons := a.Outputs[len(a.Outputs)-1].Texts
	if a.Outputs[0].Texts[0] != "i3" || !slices.Contains(reasons[:2], "question") ||
		!slices.Contains(reasons[:2], "channel") {
		t.Errorf("answer %v", a.Outputs)
	}
	for question, warnings := range map[string]int{"hi": 0, "asdf qwer": 0, "???": 1} {
		if a := ask(question); slices.Max(a.Outputs[1].Numbers) > .7 || len(a.Warnings) != warnings {
			t.Errorf("%q says no topic, but the answer is %v; warnings %q", question, a.Outputs[1].Numbers,
				a.Warnings)
		}
	}
}

// The defaults were not tuned on these tables. Always predicting the mean gives a loss of about
// 0.5.
func TestDefaultsBearOddTables(t *testing.T) {
	tier.Costly.Require(t)
	t.Parallel()
	for name, c := range map[string]struct {
		columns, rows, nodes int
		tail, maxN           float64 // spread of the label's logarithm, and maximum loss
	}{
		"40 rows":          {3, 40, 2, 0, .2},
		"500 like columns": {500, 300, 2, 0, .1},
		"500 nodes":        {3, 2500, 500, 0, .1},
		"heavy tail":       {3, 4000, 5, 1.5, .2},
	} {
		x := madeUpTable(t, numberColumns(c.columns+1, 100), c.rows, 500, c.nodes,
			func(rng *rand.Rand) (line string) {
				z := min(rng.NormFloat64(), 3)
				for range c.columns {
					line += fmt.Sprintf("%.2f,", z+.2*rng.NormFloat64())
				}
				if c.tail > 0 {
					z = math.Exp(c.tail * z)
				}
				return line + fmt.Sprintf("%.3f", z)
			})
		x.Rounds, x.Release = 25, "best"
		r, _ := releasedBy(t, x, Math)
		t.Logf("%s: loss %.3f", name, r.Final.Loss)
		if !(r.Final.Loss <= c.maxN) {
			t.Errorf("%s: want a loss of at most %v", name, c.maxN)
		}
	}
}
