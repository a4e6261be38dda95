package shadow

import (
	"bytes"
	"encoding/binary"
	"math"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"choir.example/internal/encoding/entropy"
	"choir.example/internal/encoding/raw"
	"choir.example/internal/testutil/tier"
	"choir.example/model"
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// dense returns a model with about inputs × 100 parameters.
func dense(inputs int) *model.Model {
	network := must(model.MLP(inputs, 100).Compile())
	return &model.Model{Network: network, Params: network.Initial(1)}
}

func follow(t testing.TB, file []byte, m *model.Model) []byte {
	t.Helper()
	difference, ok := Advance(file, must(m.Encode()), m.Network, nil)
	if !ok {
		t.Fatal("no difference")
	}
	return difference
}

// lag returns the root mean square difference between a shadow and a model.
func lag(file []byte, m *model.Model) (sum float64) {
	for i, v := range must(model.DecodeAny(file)).Params {
		sum += math.Pow(float64(v-m.Params[i]), 2)
	}
	return math.Sqrt(sum / float64(len(m.Params)))
}

// For any updates, a difference stays within its budget, the lag does not grow, and applying a
// chain gives a node the same bytes.
func TestShadowFollows(t *testing.T) {
	tier.Long.Require(t)
	rng := rand.New(rand.NewPCG(1, 2))
	for _, c := range []struct {
		name   string
		inputs int
		draw   func(i int) float64
		lag    float64 // upper limit
	}{
		{"normal", 700, func(int) float64 { return rng.NormFloat64() }, .55},
		{"all alike", 700, func(int) float64 { return 1 }, .55},
		{"heavy tails", 700, func(int) float64 { return math.Pow(rng.NormFloat64(), 3) / 4 }, .3},
		{"sparse", 700, func(i int) float64 { return rng.NormFloat64() * float64(1/(1+i%50)) }, .01},
		{"small model", 20, func(int) float64 { return rng.NormFloat64() }, .02},
		{"no change", 20, func(int) float64 { return 0 }, 0},
	} {
		m := dense(c.inputs)
		file, node, chain := must(m.Encode()), must(m.Encode()), []byte(nil)
		for round := range 6 {
			for i := range m.Params {
				m.Params[i] += float32(c.draw(i) * 1e-3)
			}
			d := follow(t, file, m)
			chain = append(chain, d...)
			if len(d) > Budget(len(m.Params))+16 || lag(file, m) > c.lag*1e-3 {
				t.Errorf("%s, round %d: %d bytes of %d, and a lag of %.3g", c.name, round, len(d),
					Budget(len(m.Params)), lag(file, m))
			}
		}
		if _, err := Apply(node, chain); err != nil || !bytes.Equal(node, file) {
			t.Errorf("%s: the chain gives another file: %v", c.name, err)
		}
		for range 12 { // later rounds reduce the lag
			follow(t, file, m)
		}
		if got := lag(file, m); got > 1e-6 {
			t.Errorf("%s: a lag of %.3g stays", c.name, got)
		}
	}
}

// The sample used to choose the step contains none of the values that differ.
func TestBudgetHoldsWhenTheEstimateIsWrong(t *testing.T) {
	const n = 4 * blockSize
	shadow, exact, rng := make([]float32, n), make([]float32, n), rand.New(rand.NewPCG(1, 2))
	for i := range exact {
		if i%(n/512+1) >= 128 {
			exact[i] = float32(rng.NormFloat64())
		}
	}
	g := newResidual(raw.Bytes(shadow), raw.Bytes(exact), nil)
	if d, _ := g.difference(); g.estimate(1) > 2000 || len(d) > Budget(n)+16 || len(d) < Budget(n)/8 {
		t.Errorf("estimated %d bytes, got %d of %d", g.estimate(1), len(d), Budget(n))
	}
}

// fileOf returns a file of numbers with an empty header.
func fileOf(x ...float32) []byte { return append(make([]byte, 8), raw.Bytes(x)...) }

func differenceOf(step float32, steps ...int32) []byte {
	b := binary.LittleEndian.AppendUint32([]byte{version}, math.Float32bits(step))
	return append(entropy.Append(append(b, byte(len(steps))), steps), 0, 0, 0)
}

// 3 × (1 + 2^-23) rounds to 3 + 2^-21. A fused multiply-add would leave 3 × 2^-23.
func TestApplyRoundsTheProduct(t *testing.T) {
	zero := float32(math.Copysign(0, -1))
	file := fileOf(-3, zero, 1)
	if _, err := Apply(file, differenceOf(1+0x1p-23, 3, 0)); err != nil ||
		!bytes.Equal(file, fileOf(0x1p-21, zero, 1)) {
		t.Errorf("%v, %v", raw.Floats(file[8:]), err)
	}
}

func TestApplyRefuses(t *testing.T) {
	good := differenceOf(1, 1, 2)
	for name, chain := range map[string][]byte{
		"cut": good[:len(good)-1], "version": append([]byte{9}, good[1:]...),
		"too long": differenceOf(1, 1, 2, 3), "step": differenceOf(float32(math.NaN()), 1, 2),
		"too many":  bytes.Repeat(good, MaxChain+1),
		"edits cut": {versionEdits, 0, 0}, "keeps too much": {versionEdits, 17, 0, 0},
		"drops too much": {versionEdits, 9, 8, 0, 0, 0, 0}, "adds too much": {versionEdits, 0, 0, 2, 1},
	} {
		if _, err := Apply(fileOf(0, 0), chain); err == nil {
			t.Errorf("%s: no error", name)
		}
	}
	if _, err := Apply([]byte("no model"), good); err == nil {
		t.Error("no error for another file")
	}
}

func TestFollowRefuses(t *testing.T) {
	m, huge := dense(3), dense(3)
	huge.Params[0] = math.MaxFloat32
	for _, other := range []*model.Model{dense(4), huge} {
		file := must(m.Encode())
		if _, ok := Advance(file, must(other.Encode()), m.Network, nil); ok ||
			!bytes.Equal(file, must(m.Encode())) {
			t.Error("it followed, or changed the file")
		}
	}
}

// withTrainer returns an external model with 40,000 frozen and 20,004 trainable parameters.
func withTrainer(t testing.TB) *model.Model {
	header := `{"a.base":{"dtype":"F32","shape":[40000],"data_offsets":[0,160000]},` +
		`"b.weight":{"dtype":"F32","shape":[10000],"data_offsets":[160000,200000]},` +
		`"c.running_var":{"dtype":"F32","shape":[4],"data_offsets":[200000,200016]},` +
		`"d.weight":{"dtype":"F32","shape":[10000],"data_offsets":[200016,240016]}}`
	file := append(binary.LittleEndian.AppendUint64(nil, uint64(len(header))), header...)
	path := filepath.Join(t.TempDir(), "model.safetensors")
	if err := os.WriteFile(path, append(file, make([]byte, 240016)...), 0o600); err != nil {
		t.Fatal(err)
	}
	a := model.Architecture{Name: model.ExternalName, Model: path, Frozen: []string{"a.*"}}
	return must(a.ReadExternal(model.Head{}, []int{2}, 2, nil))
}

func TestRunningStatisticsAreExactAndFrozenTensorsStay(t *testing.T) {
	m, rng := withTrainer(t), rand.New(rand.NewPCG(1, 2))
	file := must(m.Encode())
	for i := range m.Params {
		m.Params[i] = float32(rng.NormFloat64())
	}
	running := []float32{1e-9, 3e4, 1e-3, 1}
	copy(m.Params[10000:], running)
	d := follow(t, file, m)
	got := must(model.DecodeAny(file)).Params[10000:][:4]
	if !slices.Equal(got, running) || len(d) > Budget(20000)+40 || lag(file, m) > .55 {
		t.Errorf("statistics %v in %d bytes, with a lag of %.3g", got, len(d), lag(file, m))
	}
}

func FuzzApply(f *testing.F) {
	f.Add(differenceOf(1, 1, -200, 0))
	f.Add(append(differenceOf(.5, 0, 0), version, 0, 0, 128, 63, 0, 1, 1, 2, 3, 4, 0, 0))
	f.Add([]byte{versionEdits, 9, 2, 1, 7, 0, 0, 0})
	f.Fuzz(func(t *testing.T, chain []byte) {
		memory := fileOf(make([]float32, 5001)...)
		file, behind := memory[:len(memory)-4], memory[len(memory)-4:]
		_, _ = Apply(file, chain) // most chains are invalid
		if !bytes.Equal(file[:8], make([]byte, 8)) || !bytes.Equal(behind, make([]byte, 4)) {
			t.Error("it wrote outside the tensors")
		}
	})
}

func BenchmarkFollow(b *testing.B) {
	m, rng := dense(10000), rand.New(rand.NewPCG(1, 2))
	start := must(m.Encode())
	for i := range m.Params {
		m.Params[i] += float32(rng.NormFloat64() * 1e-3)
	}
	exact, file := must(m.Encode()), slices.Clone(start)
	b.SetBytes(int64(len(file)))
	for b.Loop() {
		copy(file, start)
		Advance(file, exact, m.Network, nil)
	}
}

// Frozen layers are stored at the end of a file, whatever their names, and add nothing to the size
// of a difference.
func TestFrozenLayersDoNotTravel(t *testing.T) {
	spec := model.MLP(700, 100, 3)
	spec.Layers[0].Frozen, spec.Layers[2].Frozen = true, true
	network := must(spec.Compile())
	m := &model.Model{Network: network, Params: network.Initial(1)}
	file, trained := must(m.Encode()), m.Params[701*100:][:101*3]
	tail := slices.Clone(file[len(file)-FrozenBytes(file, network):])
	for i := range trained {
		trained[i] += float32(i%7) * 1e-3
	}
	if d := follow(t, file, m); len(d) > len(trained)+16 || lag(file, m) > 1e-5 {
		t.Errorf("a difference of %d bytes leaves a lag of %v", len(d), lag(file, m))
	}
	if len(tail) != 4*(701*100+4) || !bytes.HasSuffix(file, tail) ||
		!bytes.HasSuffix(must(m.Encode()), tail) || model.CheckFile(file) != nil {
		t.Errorf("the shadow or the model does not end with the %d frozen bytes", len(tail))
	}
}
