//go:build unix

package internal_test

import (
	"fmt"
	"math"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"syscall"
	"testing"

	"choir.example/internal/data/schemas"
	"choir.example/internal/encoding/raw"
	"choir.example/internal/testutil/python"
	"choir.example/internal/testutil/tier"
	"choir.example/model"
)

const rivalRows, rivalTrees, rivalDepth = 1_000_000, 100, 6

func rivalBins() int { return tier.Size(32) }

const (
	rivalColumns = 28
	rivalHeld    = 50_000
	rivalRate    = .12
)

// timing holds training and prediction times in CPU seconds, and the resulting loss.
type timing struct{ training, predicting, loss float64 }

// BenchmarkBesideXGBoost trains and predicts from raw numbers on one thread, and runs XGBoost on
// the same task. Both timings include binning.
func BenchmarkBesideXGBoost(b *testing.B) {
	program := python.With(b, "xgboost")
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))
	schema, rows := madeUp(rivalRows + rivalHeld)
	for b.Loop() {
		own, rival := timeChoir(b, schema, rows), timeXGBoost(b, program, rows)
		for name, t := range map[string]timing{"choir": own, "XGBoost": rival} {
			b.Logf("%-7s trains in %.1f s, predicts in %.2f µs a row; log loss %.4f", name, t.training,
				t.predicting*1e6/rivalHeld, t.loss)
		}
		b.ReportMetric(own.training/rival.training, "training/XGBoost")
		b.ReportMetric(own.predicting/rival.predicting, "predicting/XGBoost")
		if own.training > 1.5*rival.training || own.predicting > rival.predicting {
			b.Error("want at most 1.5 times XGBoost's time to train, and at most its time to predict")
		}
	}
}

// madeUp returns synthetic rows of normally distributed features. Half of the features affect the
// label, individually and through pairwise interactions.
func madeUp(n int) (*schemas.Schema, []schemas.Row) {
	schema := &schemas.Schema{Name: "made-up", Unit: "row", Label: "y"}
	for i := range rivalColumns {
		schema.Columns = append(schema.Columns,
			schemas.Column{Name: fmt.Sprint("x", i), Kind: schemas.Numeric, Min: -10, Max: 10})
	}
	schema.Columns = append(schema.Columns, schemas.Column{Name: "y", Kind: schemas.Boolean})
	rng, rows := rand.New(rand.NewPCG(1, 2)), make([]schemas.Row, n)
	for i := range rows {
		row, logit := make(schemas.Row, rivalColumns+1), 0.0
		for k := range rivalColumns {
			row[k] = float64(float32(rng.NormFloat64()))
		}
		for k := 0; k < rivalColumns/2; k += 2 {
			logit += (math.Sin(2*row[k]) + row[k]*row[k+1]) * 4 / float64(4+k)
		}
		rows[i] = row
		if rng.Float64() < 1/(1+math.Exp(-logit)) {
			row[rivalColumns] = 1
		}
	}
	return schema, rows
}

func timeChoir(b *testing.B, schema *schemas.Schema, rows []schemas.Row) (t timing) {
	train, held := rows[:len(rows)-rivalHeld], rows[len(rows)-rivalHeld:]
	runtime.GC()
	start := cpuSeconds()
	m := trained(b, schema, train, model.Head{}, model.Architecture{Trees: rivalTrees,
		Depth: rivalDepth, Bins: rivalBins(), Rate: rivalRate}, rivalTrees)
	t = timing{training: cpuSeconds() - start, predicting: math.Inf(1)}
	runtime.GC()
	for range 3 {
		start = cpuSeconds()
		x, y := m.Statistics.Matrix(held)
		out := make([]float32, len(y))
		m.Predictor().Predict(x, out)
		t.predicting = min(t.predicting, cpuSeconds()-start)
		t.loss = m.Network.LossOf(out, y)
	}
	return t
}

func timeXGBoost(b *testing.B, program string, rows []schemas.Row) (t timing) {
	file, values := filepath.Join(b.TempDir(), "rows"), make([]float32, 0, len(rows)*len(rows[0]))
	for _, row := range rows {
		for _, v := range row {
			values = append(values, float32(v))
		}
	}
	if err := os.WriteFile(file, raw.Bytes(values), 0o600); err != nil {
		b.Fatal(err)
	}
	settings := fmt.Sprint(rivalColumns, rivalHeld, rivalTrees, rivalDepth, rivalBins(), rivalRate)
	cmd := exec.Command(program,
		append([]string{"trees/testdata/rival.py", file}, strings.Fields(settings)...)...)
	cmd.Env, cmd.Stderr = append(os.Environ(), "OMP_NUM_THREADS=1"), os.Stderr
	out, err := cmd.Output()
	var version string
	if err == nil {
		_, err = fmt.Sscan(string(out), &t.training, &t.predicting, &t.loss, &version)
	}
	if err != nil {
		b.Fatalf("XGBoost: %v", err)
	}
	b.Log("XGBoost", version)
	return t
}

func cpuSeconds() float64 {
	var r syscall.Rusage
	_ = syscall.Getrusage(syscall.RUSAGE_SELF, &r) // fails only for invalid arguments
	return float64(r.Utime.Nano()+r.Stime.Nano()) / 1e9
}

// trained returns trees that were trained on pooled rows for a number of rounds.
func trained(t testing.TB, s *schemas.Schema, rows []schemas.Row, h model.Head,
	a model.Architecture,
	rounds int) *model.Model {
	t.Helper()
	s, a.Name = must[*schemas.Schema](t)(s.WithInputs(schemas.InputsBins)), model.TreesName
	stats := must[*schemas.Statistics](t)(schemas.NewStatistics(s, schemas.Collect(s, rows)))
	spec := must[model.Spec](t)(h.Spec(a.For(s), s.Input(), s.Classes()))
	network := must[*model.Network](t)(spec.Compile())
	params := network.Initial(1)
	x, y := stats.Matrix(rows)
	must[model.Training](t)(must[*model.Trainer](t)(model.NewTrainer(network, 1)).Train(t.Context(),
		params, x, y, model.TrainConfig{Epochs: rounds}))
	return &model.Model{Name: s.Name, Variant: model.VariantFloat32, Network: network, Schema: s,
		Statistics: stats, Params: params}
}
