package simulate

import (
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"strings"
	"testing"

	"choir.example/internal/testutil/tier"
	"choir.example/simulate/internal/fixture"
)

// questions generates synthetic questions about 40 subjects. Each subject has ten keywords, and
// shares each keyword with one other subject. A question contains three keywords, mixed with filler
// words.
func questions(t *testing.T) string {
	files := map[string]string{}
	for name, n := range map[string]int{"train.csv": 2000, "test.csv": 800} {
		rng, b := rand.New(rand.NewPCG(1, uint64(n))), strings.Builder{}
		b.WriteString("text,category\n")
		for i := range n {
			subject := i % 40
			for range 3 {
				fmt.Fprintf(&b, "about%d of%d ", (subject*5+rng.IntN(10))%200, rng.IntN(300))
			}
			fmt.Fprintf(&b, ",subject %d\n", subject)
		}
		files[name] = b.String()
	}
	return fixture.Files(t, files)
}

// Nodes that see some subjects often and others never learn better with logit adjustment.
func TestQuestionsWithSkewedSubjects(t *testing.T) {
	tier.Costly.Require(t)
	t.Parallel()
	b, _ := BuiltinNamed("banking77-questions")
	x := b.Experiment
	x.Data.Path, x.Data.Buckets, x.Data.Length, x.Rounds = questions(t), 2000, 48, 3
	found, _ := accuracies(t, x, func(*Experiment) {})
	plain, _ := accuracies(t, x, func(x *Experiment) { x.Local.LogitAdjustment = false })
	better(t, "logit adjustment", found, [3]float64{}, .5)
	better(t, "logit adjustment", found, plain, .04)
}

// The built-in experiment reaches its documented accuracy on the real Banking77 data.
func TestPublishedQuestions(t *testing.T) {
	tier.Datasets.Require(t)
	dir := tier.DataDir(t)
	b, _ := BuiltinNamed("banking77-questions")
	x := b.Experiment
	x.Data.Path = filepath.Join(dir, "banking77")
	r, err := Run(t.Context(), x, RunConfig{})
	if err != nil {
		t.Fatal(err)
	}
	if right := r.Figures["surest_80"]; r.Final.Accuracy < .88 || right < .95 {
		t.Errorf("accuracy %v, of the surest 80 %% %v; want at least .88 and .95", r.Final.Accuracy,
			right)
	}
}
