package updatecodec_test

import (
	"bytes"
	"errors"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"choir.example/fedavg"
	"choir.example/internal/job/mechanism"
	"choir.example/internal/job/updatecodec"
	"choir.example/internal/secagg"
	"choir.example/model"
	"choir.example/model/task"
)

// vectors returns a training round with one vector on a grid from -limit to limit.
func vectors(length int, limit int64) updatecodec.Round {
	return updatecodec.Round{Shape: fedavg.Shape{Vectors: []int{length}, WeightCap: fedavg.MaxWeight},
		Masks: usualMasks, Limit: limit, Means: true}
}

func update(weight int64, q ...int32) *fedavg.Update {
	return &fedavg.Update{Vectors: [][]int32{q}, Weight: weight}
}

// drawn returns a random update for each weight, uniformly distributed on the round's grid.
func drawn(r updatecodec.Round, seed uint64, weights ...int64) (all []*fedavg.Update) {
	rng := rand.New(rand.NewPCG(seed, 1))
	for _, w := range weights {
		q := make([]int32, r.Shape.Vectors[0])
		for k := range q {
			q[k] = int32(rng.Int64N(2*r.Limit+1) - r.Limit)
		}
		all = append(all, update(w, q...))
	}
	return all
}

// The weights are those of three shops. A coordinator that knows them can enumerate all 15³ triples
// of values.
func TestGuardPublicWeightsDoNotDecodeASum(t *testing.T) {
	const length, limit = 200, 7 // 4 bits
	r, weights := vectors(length, limit), []int64{4780, 1136, 2403}
	updates := drawn(r, 1, weights...)
	// decoded counts the coordinates of a sum for which the true triple is the only one that comes
	// close enough.
	decoded := func(sum []int64, near int64) (n int) {
		for k, s := range sum {
			fits, found := 0, false
			for i := range int32(15 * 15 * 15) {
				q, off, right := [3]int32{i%15 - limit, i/15%15 - limit, i/225 - limit}, s, true
				for node, u := range updates {
					off, right = off-u.Weight*int64(q[node]), right && q[node] == u.Vectors[0][k]
				}
				if max(off, -off) <= near {
					fits, found = fits+1, found || right
				}
			}
			n += count(fits == 1 && found)
		}
		return n
	}
	if n := decoded(plainSum(t, r.Shape, updates...).Vectors[0], 0); n < length*9/10 {
		t.Fatalf("only %d of %d coordinates of a plain sum are decoded: the test is weak", n, length)
	}
	g := newGroup(t, r, updates...)
	sum := g.sum(3).Vectors[0]
	for _, near := range []int64{0, int64(g.Unit) / 64, int64(g.Unit) / 2, 3 * int64(g.Unit)} {
		if n := decoded(sum, near); n > length/50 {
			t.Errorf("within %d of the sum, %d of %d coordinates tell all three updates", near, n, length)
		}
	}
}

// A node whose weight is a tenth of the unit sends a random tenth of its ones. An attacker who
// could predict which ones, from the public seed and a guess of the update, would know where the
// sum contains only the other nodes.
func TestGuardTheDitherIsSecret(t *testing.T) {
	const length, unit = 4000, 1024
	r, ones := vectors(length, 127), slices.Repeat([]int32{1}, length)
	sent := func(q []int32) []int64 {
		return must(r.Unmasked(unit, false, must(r.NewPending(update(unit/10, q...), 7))(t)))(t).Vectors[0]
	}
	truth, guess := sent(ones), sent(append(ones[1:], 0))
	foreseen := 0
	for k, x := range truth {
		foreseen += count(x != 0 && guess[k] != 0)
	}
	if foreseen > 2*length/100 || !slices.Equal(truth, sent(ones)) {
		t.Errorf("%d of about %d are foreseen, or the same update is rounded in another way", foreseen,
			length/10)
	}
}

func count(b bool) int {
	if b {
		return 1
	}
	return 0
}

func TestGuardARowOfOneNodeIsNoMultipleOfItsWeight(t *testing.T) {
	const length = 500
	r, weights := vectors(length, fedavg.MaxQ), []int64{4783, 1129, 2399}
	r.Shape.Scalars = 2 * length
	updates := drawn(r, 2, weights...)
	for node, u := range updates {
		u.Scalars = make([]int64, 2*length)
		if node > 0 {
			clear(u.Vectors[0])
		}
		for k, q := range u.Vectors[0] { // encoded like a strategy's scalars
			u.Scalars[2*k], u.Scalars[2*k+1] = u.Weight*int64(q>>20), u.Weight*int64(q&(1<<20-1))
		}
	}
	sum := newGroup(t, r, updates...).sum(3)
	vector, scalars := 0, 0
	for k, x := range sum.Vectors[0] {
		vector += count(x%weights[0] == 0)
		scalars += count((sum.Scalars[2*k]<<23+sum.Scalars[2*k+1])%weights[0] == 0)
	}
	if vector > 2 || scalars > 2 {
		t.Errorf("%d coordinates and %d scalars of %d name their node", vector, scalars, length)
	}
}

func TestGuardCoordinatesAtTheLimitDoNotWrap(t *testing.T) {
	for _, c := range []struct {
		limit   int32
		weights []int64
	}{
		{fedavg.MaxQ, slices.Repeat([]int64{fedavg.MaxWeight}, 4)}, {fedavg.MaxQ, []int64{1, 1, 1, 1}},
		{fedavg.MaxQ, []int64{fedavg.MaxWeight - 1, 3, 1}}, {127, []int64{8, 8, 8}},
		{127, []int64{1000, 999, 7}}, {1, []int64{1, 1, 1, 1}},
	} {
		r := vectors(4, int64(c.limit))
		r.Shape.Scalars = 4
		var updates []*fedavg.Update
		for _, w := range c.weights {
			u := update(w, c.limit, -c.limit, c.limit, -c.limit)
			u.Scalars = []int64{w * fedavg.MaxScalar, 0, -w * fedavg.MaxScalar, 0}
			u.Cut = fedavg.Cut{Updates: 1, Coordinates: 4}
			updates = append(updates, u)
		}
		g, want := newGroup(t, r, updates...), plainSum(t, r.Shape, updates...)
		got := g.sum(len(updates))
		for k, x := range got.Vectors[0] {
			off := max(x-want.Vectors[0][k], want.Vectors[0][k]-x)
			if off >= int64(g.Unit)*got.Count || off > 0 && c.weights[0] == c.weights[1] {
				t.Errorf("%v: coordinate %d is %d, want %d", c, k, x, want.Vectors[0][k])
			}
		}
		if !slices.Equal(got.Scalars, want.Scalars) || got.Cut != want.Cut {
			t.Errorf("%v: scalars %v and cut %v, want %v and %v", c, got.Scalars, got.Cut, want.Scalars,
				want.Cut)
		}
	}
}

func TestGuardALoneEvaluationIsNotSent(t *testing.T) {
	r := vectors(3, 127)
	r.Shape.Evaluations, r.Shape.Task, r.Outputs = 1, task.ForClasses(1), 1
	some := model.Measure([]float32{-1, 2, .5}, 1, []float32{0, 1, 0})
	// Five nodes have a threshold of four. Evaluations are sent only if every set of four nodes
	// includes three that evaluated.
	for evaluating, want := range map[int]int64{0: 0, 1: 0, 3: 0, 4: 4, 5: 5} {
		updates := drawn(r, 3, 5, 6, 7, 8, 9)
		for i, u := range updates {
			u.Evaluations = []model.Evaluation{{}}
			if i < evaluating {
				u.Evaluations[0] = some
			}
		}
		g := newGroup(t, r, updates...)
		payloads := g.payloads(5)
		sum := must(g.unmask(payloads))(t)
		if e := sum.Evaluations[0]; sum.Evaluated[0] != want || e.Examples != 3*want ||
			e.Loss != some.Loss*want || want == 0 && e.Positives != nil {
			t.Errorf("%d nodes evaluate: the sum has %d examples of %d nodes, want those of %d",
				evaluating, e.Examples, sum.Evaluated[0], want)
		}
		if len(payloads[0]) != len(payloads[4]) {
			t.Errorf("%d nodes evaluate: payloads of %d and %d bytes", evaluating, len(payloads[0]),
				len(payloads[4]))
		}
	}
}

// Stochastic rounding preserves the mean, however small a node's weight is compared with the unit.
func TestRoundingIsUnbiased(t *testing.T) {
	const length, unit = 20_000, 1 << 12
	r := vectors(length, 127)
	for _, weight := range []int64{1, 37, unit - 1} {
		for _, q := range []int32{-127, -1, 3} {
			h := must(r.NewPending(update(weight, slices.Repeat([]int32{q}, length)...), 7))(t)
			var total float64
			for _, x := range must(r.Unmasked(unit, false, h))(t).Vectors[0] {
				total += float64(x)
			}
			// Each rounding error has a standard deviation of at most half a unit.
			if off := total/length - float64(weight*int64(q)); math.Abs(off) > 4*unit/2/math.Sqrt(length) {
				t.Errorf("weight %d, q %d: the mean is off by %v", weight, q, off)
			}
		}
	}
}

func TestSummedVectorsAreNeitherWeightedNorRounded(t *testing.T) {
	r := vectors(3, 127)
	r.Shape.Summed = true
	sum := newGroup(t, r, update(1000, fedavg.MaxQ, -fedavg.MaxQ, 5),
		update(3, fedavg.MaxQ, -fedavg.MaxQ, 7), update(1, fedavg.MaxQ, -fedavg.MaxQ, -1)).sum(3)
	if !slices.Equal(sum.Vectors[0], []int64{3 * fedavg.MaxQ, -3 * fedavg.MaxQ, 11}) ||
		sum.Weight != 1004 {
		t.Errorf("%v of weight %d", sum.Vectors[0], sum.Weight)
	}
}

// The largest group has the widest rings. The rest of the 40 kB allowance is for the protocol's own
// messages.
func TestBytesUp(t *testing.T) {
	const parameters, protocol = 1_000_000, 20_000
	r := vectors(parameters, fedavg.MaxQ)
	r.Shape.Evaluations = 1
	full := slices.Repeat([]uint64{fedavg.MaxWeight}, secagg.MaxGroup)
	for _, r.Outputs = range []int{1, 1000} {
		r.Shape.Task = task.ForClasses(r.Outputs)
		n := r.MaskedBytes(fedavg.MaxWeight, true, full...)
		if n < 31*parameters/8 || n > 31*parameters/8+40_000-protocol {
			t.Errorf("%d classes: %d bytes", r.Outputs, n)
		}
		t.Logf("%d classes: %d bytes", r.Outputs, n)
	}
	r.Limit = 127
	if n := r.MaskedBytes(fedavg.MaxWeight, false, full...); n > 14*parameters/8+200 {
		t.Errorf("%d bytes at 8 bits, want 14 bits a parameter", n)
	}
}

// A node that runs modified code can mask any values. A sum that valid updates cannot produce is
// rejected.
func TestSumsThatNoUpdatesHaveAreRefused(t *testing.T) {
	honest := vectors(100, 100)
	honest.Shape.Evaluations, honest.Shape.Task, honest.Outputs = 1, task.ForClasses(1), 1
	honest.Shape.ClipSquared = 100 * 100
	for want, lie := range map[string]func(section int, dst []int64){
		"too large for a sum of clipped updates": func(section int, dst []int64) {
			fill(dst, 100*int64(count(section == 0)))
		},
		"vector: the value at index 0": func(section int, dst []int64) {
			dst[0] = 400 * int64(count(section == 0))
		},
		"evaluation 0":          func(section int, dst []int64) { dst[0] = int64(count(section == 7)) },
		"saturated coordinates": func(section int, dst []int64) { dst[0] = int64(count(section == 2)) },
	} {
		var updates []*fedavg.Update
		for range 3 {
			u := update(8, make([]int32, 100)...)
			u.Evaluations = []model.Evaluation{model.Measure([]float32{1}, 1, []float32{1})}
			updates = append(updates, u)
		}
		g := newGroup(t, honest, updates...)
		payloads := g.payloads(2)
		head := bytes.Replace(payloads[0][:len(payloads[0])-g.size()], []byte("n00"), []byte("n02"), 1)
		g.open(2)
		payloads = append(payloads, must(g.nodes[2].Mask(head, g.layout(),
			func(section, _ int, dst []int64) error { lie(section, dst); return nil }))(t))
		if _, err := g.unmask(payloads); !errors.Is(err, secagg.ErrBadSum) ||
			!strings.Contains(err.Error(), want) {
			t.Errorf("%v, want a bad sum and %q", err, want)
		}
	}
}

func fill(v []int64, x int64) {
	for k := range v {
		v[k] = x
	}
}

func (g *group) size() int { return g.layout().Size() }

func (g *group) layout() secagg.Layout {
	all := g.shares.Senders()
	return updatecodec.Layout(g.round, g.Unit, g.Weights(all), g.Evaluates(all))
}

// Updates at the clip norm pass, whatever the rounding adds.
func TestRoundingStaysWithinTheClipBound(t *testing.T) {
	r := vectors(400, 127)
	r.Shape.ClipSquared = 400
	ones := slices.Repeat([]int32{1}, 400)
	newGroup(t, r, update(513, ones...), update(2, ones...), update(1, ones...)).sum(3)
}

func TestANodeRefusesWhatCouldWrapOrShowItsWeight(t *testing.T) {
	r := vectors(1, 127)
	for want, c := range map[string]struct {
		unit uint64
		u    *fedavg.Update
	}{
		"vector: the value at index 0 is outside": {8, update(8, 128)},
		"exceeds the group's rounding unit":       {1, update(8, 1)},
		"is 12; expected a power of two":          {12, update(8, 1)},
		"unit is 2097152":                         {2 * fedavg.MaxWeight, update(8, 1)},
	} {
		_, err := r.Unmasked(c.unit, false, must(r.NewPending(c.u, 0))(t))
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%v, want %q", err, want)
		}
	}
	r.Shape.WeightCap = 9
	if r.CheckWeight(10) == nil || r.CheckWeight(0) == nil {
		t.Error("a weight outside the cap may be announced")
	}
}

func TestBatchesAddUpInAnyOrder(t *testing.T) {
	r := vectors(50, 127)
	g := newGroup(t, r, drawn(r, 4, 3, 5, 9)...)
	payloads := g.payloads(3)
	first, second := g.batch(payloads...), g.batch(payloads[2], payloads[0])
	first.Clear()
	must(first.AddFrom(stream(payloads[0])))(t)
	ok(t, first.Merge(g.batch(payloads[2])))
	if !bytes.Equal(encoded(first), encoded(second)) || first.Weight() != 12 || first.Count() != 2 {
		t.Errorf("the sums differ, or have weight %d of %d updates", first.Weight(), first.Count())
	}
	plain, good := updatecodec.Plain(r.Shape), payloads[0]
	failure := func(_ *fedavg.Payload, err error) error { return err }
	scan := func(b []byte) error { return failure(g.adder.Scan(stream(b))) }
	weightAt := bytes.Index(good, []byte("n00")) + 3 + 2*32
	changed := func(node string, weight byte) []byte {
		b := bytes.Replace(good, []byte("n00"), []byte(node), 1)
		b[weightAt] = 2 * weight
		return b
	}
	ok(t, scan(changed("n00", 3)))
	for what, err := range map[string]error{
		"a node twice":  failure(first.AddFrom(stream(good))),
		"a batch twice": first.MergeFrom(stream(encoded(second))),
		"a plain sum":   first.Merge(plain.NewSum()), "a masked sum": plain.NewSum().Merge(first),
		"a masked payload": failure(plain.Scan(stream(good))),
		"a plain payload": scan(must(updatecodec.Of(r.Shape).Encode(fedavg.Header{Node: "n00"},
			drawn(r, 4, 3)[0]))(t)),
		"another weight": scan(changed("n00", 4)), "another node's input": scan(changed("n01", 5)),
		"a byte less": scan(good[:len(good)-1]), "a byte more": scan(append(bytes.Clone(good), 0)),
		"a last byte with padding": scan(append(bytes.Clone(good[:len(good)-1]), 0xff)),
	} {
		if err == nil {
			t.Errorf("%s was taken", what)
		}
	}
	h, weight, err := updatecodec.ReadHeader(payloads[2])
	if err != nil || h.Node != "n02" || weight != 9 {
		t.Errorf("header %v, weight %d: %v", h, weight, err)
	}
}

func TestJobsKnowTheSizesOfGroups(t *testing.T) {
	if mechanism.MinGroup != secagg.MinGroup || mechanism.MaxGroup != secagg.MaxGroup {
		t.Error("packages mechanism and secagg disagree")
	}
}

// Any accepted payload or batch has a unique encoding and can be added to a sum.
func FuzzMaskedPayload(f *testing.F) {
	r := vectors(5, 127)
	g := newGroup(f, r, drawn(r, 5, 3, 5, 9)...)
	payloads := g.payloads(2)
	batch := g.batch(payloads...)
	for _, b := range append(payloads, encoded(batch)) {
		f.Add(b)
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		h, weight, unread := updatecodec.ReadHeader(b)
		sum := g.adder.NewSum()
		if p, err := g.adder.Scan(stream(b)); err == nil {
			_, err = sum.AddFrom(stream(b))
			ok(t, errors.Join(unread, err))
			if p.Header != h || sum.Weight() != weight || !bytes.HasSuffix(b, encoded(sum)[2:]) {
				t.Error("the payload is not what was read")
			}
			must(secagg.DecodeSum(encoded(sum)[2:]))(t) // it is also accepted when read in one piece
		}
		sum.Clear()
		if sum.MergeFrom(stream(b)) == nil {
			if !bytes.Equal(encoded(sum), b) || sum.Weight() > 17 {
				t.Error("the sum is not what was read")
			}
			_ = sum.Merge(batch) // it must not panic
		}
	})
}

func TestAMaskedSumKeepsWhatTrainersReport(t *testing.T) {
	labelTask := task.ForClasses(2)
	r := vectors(3, 127)
	r.Shape.Evaluations, r.Shape.Task, r.Outputs = 1, labelTask, 2
	for loss, want := range map[float64]int64{4996: 1000e6, 1e9: task.Unknown} {
		updates := drawn(r, 3, 5, 6, 7, 8, 9)
		for _, u := range updates {
			u.Evaluations = []model.Evaluation{task.Reported(10, 5, 1)}
		}
		updates[0].Evaluations[0] = task.Reported(10, -1, loss)
		g := newGroup(t, r, updates...)
		sum := must(g.unmask(g.payloads(5)))(t)
		got := task.Values(labelTask, &sum.Evaluations[0])
		if got[0] != task.Unknown || got[len(got)-1] != want {
			t.Errorf("one loss of %g: %v", loss, got)
		}
	}
}
