//go:build linux

package live_test

import (
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"
	"time"

	"choir.example/internal/testutil/python"
	"choir.example/internal/testutil/tier"
	"choir.example/model"
)

// idler is a trainer that learns nothing. It still moves a parameter, so that its updates take as
// many bytes as real ones. Its vector is not constant, because that would turn compression off.
func idler(parameters int) string {
	return fmt.Sprintf(`
import choir, sys
@choir.trainer
def train(model, rows, task):
    model["w"][0] += 1
@choir.predictor
def predict(model, x):
    return [row[0] for row in x]
choir.serve({"w": [0, 1] * %d} if "--save" in sys.argv else None)`, parameters/2)
}

// BenchmarkCostOfTrainers measures the median round time for 10 nodes and a million parameters. It
// compares a trainer that does nothing with choir's own training, which takes a single step.
func BenchmarkCostOfTrainers(b *testing.B) {
	s, nodes := withTrainer(b, 3, 10, "json", idler(1_000_000))
	for i, n := range nodes {
		s.generate(n, i, 20)
	}
	const rounds = 10
	var times [2][]float64
	for turn := range 14 {
		whose := (turn + 1) / 2 % 2 // 0, 1, 1, 0, so that a machine that slows down affects both equally
		name := fmt.Sprint("job", turn)
		s.submitText(name, fmt.Sprintf("schema: shop.yaml\npublish: none\nminimum_cohort: 10\n"+
			"compression: {codec: none}\nrounds: %d\n%s", rounds,
			[]string{"architecture: {name: mlp, hidden: [988, 987]}", external}[whose]))
		start := time.Now()
		s.choir("job", "watch", name)
		times[whose] = append(times[whose], time.Since(start).Seconds()/rounds)
	}
	slices.Sort(times[0])
	slices.Sort(times[1])
	b.ReportMetric(times[0][3], "own-s/round")
	b.ReportMetric(times[1][3], "external-s/round")
}

// A node trains, evaluates and serves a model of 100 million parameters in at most twice the
// model's memory.
func TestMemoryBesideTrainer(t *testing.T) {
	tier.Scale.Require(t)
	const parameters = 100_000_000
	s, _ := withTrainer(t, 1, 1, "json", idler(parameters))
	s.generate("n1", 1, 500)
	s.submitText("large", external+"schema: shop.yaml\nrounds: 2\nminimum_cohort: 1\nduration: 5m\n")
	s.ended("large", 10*time.Minute)
	s.serves("n1", "large", 1)
	s.prints("predict large --config n1.yaml "+session, "probability")
	peak := s.procs["n1"].status(t, "VmHWM:")
	t.Logf("node: at most %d MB, %.2f times the model, now %d MB; coordinator: at most %d MB",
		peak/1e6,
		float64(peak)/4/parameters, s.procs["n1"].memory(t)/1e6, s.procs["c1"].status(t, "VmHWM:")/1e6)
	if peak > 2*4*parameters {
		t.Error("that is more than twice the model")
	}
}

// The PyTorch example trains in a federation whose leader is killed halfway. No update is lost or
// counted twice, and nodes predict without PyTorch. On Fashion-MNIST, the result is within one
// point of choir's own cnn.
func TestTrainerOfImages(t *testing.T) {
	tier.Python.Require(t)
	t.Parallel()
	p, script := stripes(), python.Example(t, "cnn.py")
	if fashionDir() == "" {
		p.nodes = 2
		script = strings.NewReplacer("7 * 7", "2 * 2", "512, 10", "512, 3", "28, 28", "8, 8",
			"task.epochs", "15").Replace(script)
	} else {
		p = fashionPictures(t)
	}
	s, nodes := withTrainer(t, 3, p.nodes, "torch", script)
	p.writeSchema(s)
	for i, n := range nodes {
		p.importAt(s, n, i, all(&p.train))
	}
	job := fmt.Sprintf("schema: images.yaml\nrounds: %d\nminimum_cohort: %d\nduration: 20m\n"+
		"local: {learning_rate: 0.05}\n", imageRounds(), p.nodes)
	accuracy := func(name string) float64 {
		s.ended(name, time.Duration(imageRounds())*3*time.Minute)
		s.choir("job", "model", name, "--to", name+".safetensors")
		m, err := s.params(name + ".safetensors").Native()
		if err != nil {
			t.Fatal(err)
		}
		return model.EvaluateClasses(m.Predictor(), p.classes, p.test.X, p.test.Y).Accuracy()
	}
	s.submitText("torch", job+external)
	eventually(t, time.Duration(imageRounds())*time.Minute, "the middle round is open", func() error {
		j, err := s.job("torch")
		if n := len(j.Rounds); err == nil && (n == 0 || j.Rounds[n-1].Round < uint64(imageRounds()/2)) {
			err = fmt.Errorf("round %d", j.Round)
		}
		return err
	})
	s.procs[s.leader()].kill()
	theirs := accuracy("torch")
	t.Logf("PyTorch: accuracy %.4f; recount %+v", theirs, s.exact("torch"))
	if theirs < .6 {
		t.Error("it has hardly learnt")
	}
	s.serves("n1", "torch", 1)
	write(t, s.path("train.py"), "raise SystemExit")
	predict := "predict torch --config n1.yaml"
	for i := range p.shape[0] * p.shape[1] {
		predict += fmt.Sprintf(" p%d=0", i)
	}
	s.prints(predict, "label")
	if fashionDir() != "" {
		s.submitText("own", job+"architecture: {name: cnn}\npublish: none\n")
		ours := accuracy("own")
		t.Logf("choir: accuracy %.4f", ours)
		if math.Abs(ours-theirs) > .01 {
			t.Error("they differ by more than a point")
		}
	}
}
