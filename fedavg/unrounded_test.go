package fedavg

import (
	"math"
	"math/rand/v2"
	"slices"
	"testing"

	"choir.example/internal/tiles"
	"choir.example/model"
)

// roundWithTiles returns the model after one round in which nodes train it to the given values. The
// first update also serves as the trusted one.
func roundWithTiles(t *testing.T, s Settings, global []float32, nodes ...[]float32) []float32 {
	t.Helper()
	s.Architecture = model.Architecture{Loss: "softmax",
		Layers: []model.LayerSpec{{Kind: "external", Units: 2, Dim: len(global)}}}
	rule := s.Robust
	s.Robust = RobustSettings{}
	a, err := s.Algorithm([]int{1}, 2)
	if err != nil {
		t.Fatal(err)
	}
	a = a.InTiles(tiles.NewPlan([]tiles.Tensor{{Shape: []int{len(global)}}}, 1, true))
	counted := Counted{Sum: NewSum(a.Shape()), Fleet: len(nodes)}
	for i, params := range nodes {
		c, _ := NewClient(a)
		u, err := c.Update(t.Context(), Work{Global: slices.Clone(global), Tiles: a.plan,
			Trainer: arriving{params, 1}, Spend: i%2 == 0})
		if err == nil {
			err = counted.Sum.Add(u)
		}
		if err != nil {
			t.Fatal(err)
		}
		counted.Each = append(counted.Each, Named{string(rune('a' + i)), u})
	}
	counted.Trusted = counted.Each[0].Update
	// The rule is set last, because FLTrust refuses trainers.
	if a.Rule, err = rule.rule(a.Grid.Step()); err != nil {
		t.Fatal(err)
	}
	next, err := a.Combine(global, a.FirstState(), counted)
	if err != nil {
		t.Fatal(err)
	}
	return next
}

func everyRule() (all []RobustSettings) {
	for _, name := range Rules() {
		switch name {
		case "mean":
		case "fltrust":
			all = append(all, RobustSettings{Rule: name})
		default:
			all = append(all, RobustSettings{Rule: name, F: 1})
		}
	}
	return append(all, RobustSettings{Rule: "median", Bucket: 2})
}

// The honest nodes agree within 1 %, on values that differ by a factor of 10^15. One node sends a
// huge update, or a tiny one that the rules' grid rounds to zero.
func TestEveryRuleKeepsSmallValuesBesideLargeOnes(t *testing.T) {
	want := []float32{3e6, -2e-9, 40, 1e-4}
	for _, rule := range everyRule() {
		for _, byzantine := range [][]float32{{-1e18, 0, 0, 0}, {1e-3, 0, 0, 0}} {
			rng := rand.New(rand.NewPCG(1, 2))
			var nodes [][]float32
			for range 20 {
				node := slices.Clone(want)
				for k := range node {
					node[k] *= float32(1 + rng.Float64()/100)
				}
				nodes = append(nodes, node)
			}
			got := roundWithTiles(t, Settings{Robust: rule}, make([]float32, 4),
				append(nodes, byzantine)...)
			for k := range got {
				if ratio := float64(got[k] / want[k]); !(math.Abs(ratio-1) < 0.15) {
					t.Errorf("%+v against %v: got %v; expected about %v", rule, byzantine, got, want)
					break
				}
			}
		}
	}
}

// If the values lie on the grid, rules compute the same from them as from the integers.
func TestRulesAgreeWithAndWithoutRounding(t *testing.T) {
	rng := rand.New(rand.NewPCG(3, 4))
	var rounded Combination
	var unrounded [][]float32
	for range 12 {
		q := make([]int32, 100)
		x := make([]float32, len(q))
		for k := range q {
			q[k] = 2 * (rng.Int32N(2001) - 1000)
			x[k] = float32(q[k])
		}
		rounded.Vectors = append(rounded.Vectors, q)
		unrounded = append(unrounded, x)
	}
	rounded.Trusted = rounded.Vectors[0]
	rounded.Last = make([]float64, 100)
	for _, settings := range everyRule() {
		rule, err := settings.rule(1)
		if err != nil {
			t.Fatal(err)
		}
		want := rounded
		want.Out = make([]float64, 100)
		got := rounded
		got.Out = make([]float64, 100)
		got.unrounded = unrounded
		got.trusted = unrounded[0]
		if rule.Combine(&want) != nil || rule.Combine(&got) != nil ||
			!slices.EqualFunc(got.Out, want.Out, func(a, b float64) bool { return math.Abs(a-b) < 1e-9 }) {
			t.Errorf("%+v: got %v; expected %v", settings, got.Out, want.Out)
		}
	}
}

// The variances would decide every comparison, and hide the last node's weights.
func TestRunningStatisticsTakeTheMedianUnderEveryRule(t *testing.T) {
	var nodes [][]float32
	for i := range 8 {
		nodes = append(nodes, []float32{1, float32(i), float32(1+i) * 1e6, 1})
	}
	nodes = append(nodes, []float32{-50, 3.5, 4.5e6, -50})
	for _, rule := range everyRule() {
		if rule.Rule == "fltrust" {
			continue // only trainers have running statistics
		}
		s := withRunning()
		s.Robust = rule
		got := roundWithTiles(t, s, []float32{0, 0, 1, 0}, nodes...)
		if got[1] != 3.5 || got[2] != 4.5e6 || got[0] < 0.7 || got[0] > 1.001 {
			t.Errorf("%+v: got %v", rule, got)
		}
	}
}

func TestTilesClampNoChangeOfABuiltInNetwork(t *testing.T) {
	s := Settings{Architecture: model.Architecture{Name: "logistic"},
		Local: LocalSettings{LearningRate: 100}}
	a, err := s.Algorithm([]int{1}, 1)
	if err != nil || !a.Tiles(1) {
		t.Fatalf("the round has no tiles; error: %v", err)
	}
	global := make([]float32, a.Size())
	a = a.InTiles(a.NewPlan(nil, global))
	c, _ := NewClient(a)
	u, err := c.Update(t.Context(),
		Work{Global: global, Tiles: a.plan, X: []float32{1}, Y: []float32{1}})
	if err != nil {
		t.Fatal(err)
	}
	p, err := a.Shape().Decode((&Payload{Update: *u}).Encode())
	sum := NewSum(a.Shape())
	if err != nil || p.Coded || sum.Add(&p.Update) != nil {
		t.Fatalf("the payload is decoded as %+v, %v", p, err)
	}
	// The gradient of each parameter is −0.5.
	next, err := a.Combine(global, nil, Counted{Sum: sum})
	if err != nil || !slices.Equal(next, []float32{50, 50}) {
		t.Errorf("got %v, %v; expected 50 twice", next, err)
	}
}

func TestAPrivateMaskedJobKeepsWideLanes(t *testing.T) {
	a := &Algorithm{Adaptive: true, Strategy: FedAvg{}}
	plan := tiles.NewPlan([]tiles.Tensor{{Shape: []int{1000}}}, 1, false)
	if !a.NextPlan(plan, tiles.Sizes{1}).Rotates() {
		t.Error("a job without privacy is not compressed")
	}
	a.Privacy.Protect = ProtectExample
	if !a.Tiles(2) || a.NextPlan(plan, tiles.Sizes{1}).Rotates() {
		t.Error("a private job has no tiles, or narrow lanes")
	}
	if !a.CompressesMasked() {
		t.Error("on one grid, the updates differ from those of version 7's nodes")
	}
}

// The first node matches the large value exactly. The grid rounds all of its other values to zero.
func TestKrumSeesChangesBelowItsGrid(t *testing.T) {
	nodes := [][]float32{slices.Repeat([]float32{0.015}, 1000)}
	for range 6 {
		nodes = append(nodes, slices.Repeat([]float32{0.001}, 1000))
	}
	for _, node := range nodes {
		node[0] = 1000
	}
	s := Settings{Robust: RobustSettings{Rule: "krum", F: 1}}
	if got := roundWithTiles(t, s, make([]float32, 1000), nodes...); got[1] != 0.001 {
		t.Errorf("got %v; expected 0.001", got[1])
	}
}

func TestEstimatesCompressAllButSmallModels(t *testing.T) {
	for size, want := range map[int]bool{100_000: false, 500_000: true, 2_000_000: true} {
		s := Settings{Compression: Compression{Codec: CodecAdaptive}}
		s.Architecture = model.Architecture{Loss: "softmax",
			Layers: []model.LayerSpec{{Kind: "external", Units: 2, Dim: size}}}
		a, err := s.Algorithm([]int{1}, 2)
		if err != nil {
			t.Fatal(err)
		}
		if got := a.InTypicalTiles().Plan().Rotates(); got != want {
			t.Errorf("%d parameters: compressed is %v", size, got)
		}
	}
}
