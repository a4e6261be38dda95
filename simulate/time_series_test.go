package simulate

import (
	"archive/zip"
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"choir.example/fedavg"
	"choir.example/internal/testutil/tier"
	"choir.example/model"
	"choir.example/model/predict"
	"choir.example/simulate/partition"
)

// seriesExperiment saves x, which has the given shape, and y as a .npz file. It returns an
// experiment in which an LSTM with the given number of outputs learns from that file.
func seriesExperiment[T float32 | uint8](
	t *testing.T, x []T, shape []int, y []float32, outputs int,
) Experiment {
	e := Experiment{Name: "series", Partition: partition.Settings{Nodes: 2}, Rounds: 12,
		Local: fedavg.LocalSettings{Epochs: 2, Batch: 16, LearningRate: .3}}
	e.Architecture.Layers = []model.LayerSpec{{Kind: "lstm", Units: 8},
		{Kind: "dense", Units: outputs, From: []string{"lstm1"}}}
	if outputs > 1 {
		e.Architecture.Loss = "softmax"
	}
	e.Data.Path = filepath.Join(t.TempDir(), "series.npz")
	file, err := os.Create(e.Data.Path)
	if err != nil {
		t.Fatal(err)
	}
	archive := zip.NewWriter(file)
	err = errors.Join(writeArray(archive, "x", x, shape), writeArray(archive, "y", y, shape[:1]),
		archive.Close(), file.Close())
	if err != nil {
		t.Fatal(err)
	}
	return e
}

func writeArray(archive *zip.Writer, name string, values any, shape []int) error {
	w, err := archive.Create(name + ".npy")
	if err != nil {
		return err
	}
	kind := "<f4"
	if _, ok := values.([]uint8); ok {
		kind = "|u1"
	}
	sides := strings.ReplaceAll(strings.Trim(fmt.Sprint(shape), "[]"), " ", ", ")
	header := fmt.Sprintf("{'descr': '%s', 'fortran_order': False, 'shape': (%s,), }", kind, sides)
	fmt.Fprintf(w, "\x93NUMPY\x01\x00\x76\x00%-117s\n", header)
	return binary.Write(w, binary.LittleEndian, values)
}

// pulses returns series whose last feature is 1 in one step and -1 in another. All series consist
// of the same steps, so only their order tells the label: 1 if the positive pulse comes first.
func pulses(n, steps, features int) (x, y []float32) {
	rng := rand.New(rand.NewPCG(1, 2))
	x = make([]float32, n*steps*features)
	y = make([]float32, n)
	for i := range n {
		at := rng.Perm(steps)
		x[(i*steps+at[0]+1)*features-1] = 1
		x[(i*steps+at[1]+1)*features-1] = -1
		if at[0] < at[1] {
			y[i] = 1
		}
	}
	return x, y
}

func runAndSave(t *testing.T, x Experiment) (r *Result, file []byte) {
	t.Helper()
	r = resultOf(t, x, RunConfig{Model: func(b []byte) error {
		file = b
		return nil
	}})
	return r, file
}

func TestRecurrentModelLearnsTheOrderOfSteps(t *testing.T) {
	for _, c := range []struct {
		shape    []int
		features int
	}{{[]int{400, 6}, 1}, {[]int{400, 6, 9}, 9}} {
		x, y := pulses(400, 6, c.features)
		r, file := runAndSave(t, seriesExperiment(t, x, c.shape, y, 2))
		if r.Final.Accuracy < .95 {
			t.Errorf("%v: accuracy %v, want at least 0.95", c.shape, r.Final.Accuracy)
		}
		m, err := model.DecodeAny(file)
		if err != nil {
			t.Fatal(err)
		}
		if got := m.Network.Spec().Layers[0].Shape; !slices.Equal(got, []int{6, c.features}) {
			t.Errorf("%v: the LSTM reads the shape %v", c.shape, got)
		}
	}
}

func TestRegressionOnTimeSeriesPredictsInTheFilesUnits(t *testing.T) {
	x, y := pulses(400, 4, 2)
	for i := range y {
		y[i] = 100.5 + 10*y[i]
	}
	e := seriesExperiment(t, x, []int{400, 4, 2}, y, 1)
	e.Local.LearningRate = .1
	r, file := runAndSave(t, e)
	release, err := predict.Load(file)
	if err != nil {
		t.Fatal(err)
	}
	row := map[string]any{"x0": 0, "x1": 1, "x2": 0, "x3": 0, "x4": 0, "x5": -1, "x6": 0, "x7": 0}
	got, err := release.Predict(row, predict.Options{})
	if err != nil || math.Abs(float64(got.Outputs[0].Numbers[0])-110.5) > 1.5 {
		t.Errorf("got %v, %v; want about 110.5", got, err)
	}
	if best := r.Best(); best == nil || best.Metric != "rmse" || best.Value > r.Figures["rmse"] {
		t.Errorf("best round %+v, final metrics %v", best, r.Figures)
	}
}

// The labels' scale makes every RMSE larger than any accuracy.
func TestPersonalOfRegressionIsAnAccuracy(t *testing.T) {
	x, y := pulses(100, 4, 2)
	for i := range y {
		y[i] = 1e5 + 0.5 + 1e3*y[i]
	}
	e := seriesExperiment(t, x, []int{100, 4, 2}, y, 1)
	e.Rounds = 1
	e.Evaluation.Personal.Holdout = .2
	r := resultOf(t, e, RunConfig{})
	_, hasAccuracy := r.PerNode.Rows[0].Metrics["accuracy"]
	if r.Personal.Own.Mean != 1 || r.PerNode.Summaries[PersonalModel].Mean < 100 || hasAccuracy {
		t.Errorf("personal %+v, by node %+v", r.Personal, r.PerNode)
	}
}

// Without a recurrent layer, these bytes would be grey images.
func TestLongSeriesAreNotImages(t *testing.T) {
	shape := []int{10, 1400, 3}
	var series []uint8
	var want []float32
	for i := range 1400 * 3 {
		series = append(series, uint8(i%97))
		want = append(want, float32(i%97))
	}
	for outputs, label := range map[int]float32{1: 7.5, 2: 1} {
		e := seriesExperiment(t, slices.Repeat(series, 10), shape,
			slices.Repeat([]float32{0, label}, 5), outputs)
		e.Rounds = 1
		trial, err := newTrial(e, RunConfig{})
		if err != nil {
			t.Fatal(err)
		}
		set := trial.data.Train
		if !slices.Equal(set.Input, shape[1:]) || !slices.Equal(set.X[:len(want)], want) {
			t.Errorf("the series has the shape %v, and starts with %v", set.Input, set.X[:9])
		}
		r, file := runAndSave(t, e)
		if m, err := model.DecodeAny(file); err != nil || m.Schema != nil {
			t.Errorf("%d outputs: the saved model has a schema, or does not load: %v", outputs, err)
		}
		if _, regresses := r.Figures["rmse"]; regresses != (outputs == 1) {
			t.Errorf("%d outputs: metrics %v", outputs, r.Figures)
		}
	}
}

// All series are equal, so the saved model's one prediction must give the reported error.
func TestARegressionOnLongSeriesPredictsInTheFilesUnits(t *testing.T) {
	y := []float32{9000.5, 9100, 9200, 9300, 9400, 9500, 9600, 9700, 9800, 9900}
	e := seriesExperiment(t, make([]float32, 10*4200), []int{10, 42, 100}, y, 1)
	e.Data.Test = e.Data.Path
	e.Rounds = 1
	r, file := runAndSave(t, e)
	m, err := model.DecodeAny(file)
	if err != nil {
		t.Fatal(err)
	}
	out := make([]float32, 1)
	model.NewPredictor(m.Network, m.Params).Predict(make([]float32, 4200), out)
	squares := 0.
	for _, target := range y {
		squares += math.Pow(float64(out[0]-target), 2)
	}
	if rmse := math.Sqrt(squares / 10); math.Abs(rmse-r.Figures["rmse"]) > 1 {
		t.Errorf("the saved model predicts %v, with an RMSE of %v; metrics %v", out[0], rmse, r.Figures)
	}
}

func TestUnsuitableTimeSeriesAreRefused(t *testing.T) {
	x, y := pulses(20, 4, 6)
	err := Check(seriesExperiment(t, x, []int{20, 4, 2, 3}, y, 2), RunConfig{})
	if !strings.Contains(fmt.Sprint(err), "N×T or N×T×F") {
		t.Errorf("four axes: %v", err)
	}
	e := seriesExperiment(t, x, []int{20, 4, 6}, y, 2)
	e.Inputs = "piecewise"
	if err := Check(e, RunConfig{}); !strings.Contains(fmt.Sprint(err), "as it is stored") {
		t.Errorf("piecewise inputs: %v", err)
	}
	e.Inputs = ""
	e.Architecture = model.Architecture{Name: "lstm"}
	if err := Check(e, RunConfig{}); !strings.Contains(fmt.Sprint(err), "{kind: lstm, units") {
		t.Errorf("the character model: %v", err)
	}
	y[0] = 7.5
	err = Check(seriesExperiment(t, x, []int{20, 4, 6}, y, 2), RunConfig{})
	if !strings.Contains(fmt.Sprint(err), "loss is softmax, which needs classes") {
		t.Errorf("amounts with a softmax loss: %v", err)
	}
	e = seriesExperiment(t, make([]float32, 20*4200), []int{20, 1400, 3}, y, 1)
	e.Personalise = new(true)
	if err := Check(e, RunConfig{}); !strings.Contains(fmt.Sprint(err), "personalise is true") {
		t.Errorf("personal models of long series: %v", err)
	}
}

// Version 6 read each example of 3 bytes as one scaled step. Its run of 5 rounds had this loss.
func TestSnapshotWithoutTimeSeriesKeepsItsShape(t *testing.T) {
	const want = 0.55258927
	x := Experiment{Name: "experiment", Partition: partition.Settings{Nodes: 2}, Rounds: 5,
		Local: fedavg.LocalSettings{Epochs: 1, Batch: 4, LearningRate: .3}, Seeds: []uint64{0}}
	x.Data.Path = "testdata/onestep/data.npz"
	x.Architecture = model.Architecture{Loss: "softmax",
		Layers: []model.LayerSpec{{Kind: "gru", Units: 2}, {Kind: "dense", Units: 2}}}
	file, err := os.ReadFile("testdata/onestep/snapshot")
	if err != nil {
		t.Fatal(err)
	}
	old, err := ReadSnapshot(bytes.NewReader(file))
	if err != nil {
		t.Fatal(err)
	}
	extended, later := snapshotsOf(t, x, RunConfig{Start: old})
	resumed := resultOf(t, x, RunConfig{Start: later[0]})
	if math.Abs(extended.Final.Loss-want) > 1e-5 || resumed.ModelDigest != extended.ModelDigest {
		t.Errorf("loss %v, then %v; want %v", extended.Final.Loss, resumed.Final.Loss, want)
	}
	_, fresh := snapshotsOf(t, x, RunConfig{})
	if len(fresh[0].global) == len(old.global) {
		t.Error("a new run does not read time series")
	}
	resultOf(t, x, RunConfig{Start: fresh[0]})
}

func TestTimeSeriesInBothFidelities(t *testing.T) {
	tier.Long.Require(t)
	x, y := pulses(60, 4, 2)
	e := seriesExperiment(t, x, []int{60, 4, 2}, y, 2)
	e.Rounds = 2
	sameModels(t, e, RunConfig{Seed: 1})
}
