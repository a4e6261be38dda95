package simulate

import (
	"fmt"
	"math"
	"reflect"
	"slices"
	"strings"
	"testing"

	"choir.example/fedavg"
	"choir.example/model"
	"choir.example/simulate/federation"
	"choir.example/simulate/partition"
)

// fleetOf returns an experiment for cohort tests: 40 nodes with 20 examples each, a cohort of 10,
// and 5 epochs.
func fleetOf(s FleetSettings) Experiment {
	x := small()
	x.Partition, x.Cohort, x.Fleet, x.Local.Epochs = partition.Settings{Nodes: 40},
		CohortSettings{Nodes: 10}, s, 5
	return x
}

func newFleetTrial(t *testing.T, s FleetSettings, seed uint64) *trial {
	t.Helper()
	tr, err := newTrial(fleetOf(s), RunConfig{Seed: seed})
	if err != nil {
		t.Fatal(err)
	}
	return tr
}

// everything is a fleet that uses all settings.
var everything = FleetSettings{
	Dropout: .1, Stragglers: .3, Partial: true, OverSelection: .5, Deadline: 40, Interval: 30,
	Least:        2,
	Speed:        SpeedSettings{Examples: 5, Spread: .5, Classes: []DeviceClass{{.2, .25}, {.1, 4}}},
	Bandwidth:    BandwidthSettings{Down: 1e4, Up: 1e3, Spread: .3, Latency: .1},
	Availability: AvailabilitySettings{Day: .3, Night: .9},
}

// Participation depends only on the seed and the round. It is the same if rounds are requested in a
// different order, repeatedly, or by another trial.
func TestParticipationDependsOnSeedAndRound(t *testing.T) {
	a, b := newFleetTrial(t, everything, 3), newFleetTrial(t, everything, 3)
	var want []participation
	for round := 1; round <= 30; round++ {
		want = append(want, *a.participation(round))
	}
	for _, round := range []int{17, 17, 3, 30, 1} {
		if got := *b.participation(round); !reflect.DeepEqual(got, want[round-1]) {
			t.Errorf("round %d: %+v, want %+v", round, got, want[round-1])
		}
	}
	if other := newFleetTrial(t, everything, 4).participation(5); reflect.DeepEqual(other.sampled,
		want[4].sampled) {
		t.Error("another seed drew the same")
	}
	fates := map[nodeOutcome]int{}
	for _, m := range want {
		for _, d := range m.sampled {
			fates[d.nodeOutcome]++
		}
		if !slices.IsSortedFunc(m.sampled,
			func(a, b sampledNode) int { return strings.Compare(a.name, b.name) }) {
			t.Errorf("round %d is not in order of names", m.number)
		}
		if m.end < m.begin+30 {
			t.Errorf("round %d takes %v seconds, want at least the interval", m.number, m.end-m.begin)
		}
	}
	if fates[outcomeOnTime] == 0 || fates[outcomeDropped] == 0 || fates[outcomeLate] == 0 {
		t.Errorf("fates %v, want all kinds", fates)
	}
}

// Of 10 sampled nodes, exactly 3 straggle and exactly 2 drop out. A partial straggler completes 1
// to 4 of its 5 epochs, each number equally often.
func TestSharesAreExact(t *testing.T) {
	tr, epochs := newFleetTrial(t, FleetSettings{Dropout: .2, Stragglers: .3, Partial: true}, 5),
		map[int]int{}
	for round := 1; round <= 400; round++ {
		m, slow := tr.participation(round), 0
		for _, d := range m.sampled {
			if d.epochs > 0 {
				slow++
				epochs[d.epochs]++
			}
		}
		if slow != 3 || m.count(outcomeDropped) != 2 || m.count(outcomeOnTime) != 8 ||
			len(m.counted()) != 8 {
			t.Fatalf("round %d: %d straggle, %d drop out, %d are heard", round, slow,
				m.count(outcomeDropped),
				m.count(outcomeOnTime))
		}
	}
	for e := 1; e <= 4; e++ { // 1200 draws among 4 values give 300 each, with σ = 15; allow 5σ
		if n := epochs[e]; n < 225 || n > 375 {
			t.Errorf("%d stragglers did %d epochs, want about 300 of 1200", n, e)
		}
	}
	if len(epochs) != 4 {
		t.Errorf("epochs %v", epochs)
	}
	// Without Partial, stragglers miss the round, and their epochs do not matter.
	tr = newFleetTrial(t, FleetSettings{Stragglers: .5}, 5)
	if m := tr.participation(1); m.count(outcomeLate) != 5 || len(m.counted()) != 5 {
		t.Errorf("%d late", m.count(outcomeLate))
	}
}

// A quarter of 10 is 2.5, so 2 nodes drop out in half of the rounds and 3 in the other half. In 400
// rounds, each case is expected 200 times, with σ = 10. The test allows 5σ.
func TestSharesAreExactOnAverage(t *testing.T) {
	tr, of := newFleetTrial(t, FleetSettings{Dropout: .25}, 5), map[int]int{}
	for round := 1; round <= 400; round++ {
		of[tr.participation(round).count(outcomeDropped)]++
	}
	if of[2] < 150 || of[2] > 250 || of[2]+of[3] != 400 {
		t.Errorf("drop-outs %v, want 2 or 3, each 200 times", of)
	}
}

// Every node straggles equally often. In each of 2000 rounds, 10 of 40 nodes are sampled and 3 of
// these straggle. Each node is expected to straggle 150 times, with σ = 11.6. The test allows 5σ.
func TestNodesStraggleEquallyOften(t *testing.T) {
	tr, of := newFleetTrial(t, FleetSettings{Stragglers: .3}, 9), map[int]int{}
	for round := 1; round <= 2000; round++ {
		for _, d := range tr.participation(round).sampled {
			if d.nodeOutcome == outcomeLate {
				of[d.node]++
			}
		}
	}
	for node := range 40 {
		if n := of[node]; n < 92 || n > 208 {
			t.Errorf("node %d straggled %d times, want about 150", node, n)
		}
	}
}

// All nodes are identical. Training for 5 epochs on 20 examples at 10 examples per second takes 10
// s. The model has 2·16+16+16·3+3 = 99 parameters. Downloading its 396 bytes at 99 B/s takes 4 s,
// and uploading the update's 297 bytes at 29.7 B/s takes 10 s. With one second of latency each way,
// the round takes 26 s.
func TestRoundTimeByHand(t *testing.T) {
	s := FleetSettings{Speed: SpeedSettings{Examples: 10},
		Bandwidth: BandwidthSettings{Down: 99, Up: 29.7, Latency: 1}}
	for _, c := range []struct {
		change  func(s *FleetSettings)
		seconds float64
		counted int
		epochs  int
		skipped string
	}{
		{func(*FleetSettings) {}, 26, 10, 0, ""},
		{func(s *FleetSettings) { s.Interval = 30 }, 30, 10, 0, ""},
		{func(s *FleetSettings) { s.Deadline = 26 }, 26, 10, 0, ""},
		// 9 s are left for training, and an epoch takes 2 s.
		{func(s *FleetSettings) { s.Deadline, s.Partial = 25, true }, 24, 10, 4, ""},
		// The round waits for the missing nodes until the deadline.
		{func(s *FleetSettings) { s.Deadline, s.Dropout = 28, .5 }, 28, 5, 0, ""},
		{func(s *FleetSettings) { s.Dropout = .5 }, 26, 5, 0, ""},
		// 15 of 20 updates arrive, and the first 10 count.
		{func(s *FleetSettings) { s.Dropout, s.OverSelection = .25, 1 }, 26, 10, 0, ""},
		// One node both drops out and straggles.
		{func(s *FleetSettings) { s.Dropout, s.Stragglers, s.Least = .3, .3, 7 }, 26, 0, 0,
			"5 of 10 updates arrived, at least 7 are needed"},
		{func(s *FleetSettings) { s.Dropout = .99 }, 0, 0, 0,
			"0 of 10 updates arrived, at least 1 are needed"},
	} {
		s := s
		c.change(&s)
		m := newFleetTrial(t, s, 1).participation(1)
		if got := m.counted(); m.end != c.seconds || len(got) != c.counted || m.skipReason != c.skipped ||
			len(got) > 0 && got[0].epochs != c.epochs {
			t.Errorf("%+v: %d counted after %v s, skipped %q, want %d after %v s, %q", s, len(got), m.end,
				m.skipReason, c.counted, c.seconds, c.skipped)
		}
	}
	m := newFleetTrial(t, s, 1)
	m.participation(7)
	if a := m.summary(7); a.seconds != 7*26 || a.received != 10*396 || a.lateBytes != 0 {
		t.Errorf("%+v", a)
	}
	s.OverSelection = .5
	if a := newFleetTrial(t, s, 1).summary(1); a.late != 5 || a.received != 15*396 ||
		a.lateBytes != 5*297 {
		t.Errorf("five of fifteen came after the ten that were wanted: %+v", a)
	}
}

// With over-selection the first ten arrivals count, not the first ten names.
func TestFirstArrivalsCount(t *testing.T) {
	for _, spread := range []float64{0, 1} {
		tr := newFleetTrial(t, FleetSettings{OverSelection: 2,
			Speed: SpeedSettings{Examples: 10, Spread: spread}}, 2)
		byName := 0
		for round := 1; round <= 20; round++ {
			m := tr.participation(round)
			last, first := 0.0, math.Inf(1)
			for i, d := range m.sampled {
				if d.nodeOutcome == outcomeOnTime {
					last = max(last, d.arrivalTime)
					if i < 10 {
						byName++
					}
				} else {
					first = min(first, d.arrivalTime)
				}
			}
			if len(m.sampled) != 30 || len(m.counted()) != 10 || last > first ||
				math.Abs(m.end-m.begin-last) > 1e-9 {
				t.Errorf("%d drawn, %d counted until %v, the next came at %v; the round took %v",
					len(m.sampled),
					len(m.counted()), last, first, m.end-m.begin)
			}
		}
		if byName > 100 { // out of 200; the first third of the names should account for about 67
			t.Errorf("spread %v: %d of 200 counted are among the first ten names of thirty", spread, byName)
		}
	}
}

// Speeds are lognormally distributed around the typical speed times the device class's factor. For
// 4000 nodes, the standard deviation of the logarithms is within 5% of its setting, and the
// fraction of each class is within 20% of its setting.
func TestDevices(t *testing.T) {
	s := FleetSettings{Speed: SpeedSettings{Examples: 100, Spread: .4,
		Classes: []DeviceClass{{.25, 1e-3}, {.1, 1e3}}},
		Bandwidth: BandwidthSettings{Down: 10, Spread: .2}}
	classes := map[int]float64{}
	var sum, squares, ways, zones float64
	for i := range 4000 {
		d := s.drawDevice(7, federation.NodeName(i))
		log := math.Log(1 / d.trainSeconds / 100)
		class := int(math.Round(log / math.Log(1e3)))
		classes[class] += 1. / 4000
		log -= float64(class) * math.Log(1e3)
		sum, squares = sum+log/4000, squares+log*log/4000
		ways += math.Abs(math.Log(d.downSeconds*10)) / 4000
		zones += d.zoneOffset / 4000
		if d.upSeconds != 0 || d.latency != 0 || d.zoneOffset != math.Trunc(d.zoneOffset) ||
			d.zoneOffset < 0 || d.zoneOffset > 23 {
			t.Fatalf("%+v", d)
		}
	}
	if deviation := math.Sqrt(squares - sum*sum); math.Abs(deviation-.4) > .02 || math.Abs(sum) > .04 {
		t.Errorf("logarithms of speeds %v ± %v, want 0 ± .4", sum, deviation)
	}
	if math.Abs(classes[-1]-.25) > .05 || math.Abs(classes[1]-.1) > .02 || len(classes) != 3 {
		t.Errorf("classes %v", classes)
	}
	if want := .2 * math.Sqrt(2/math.Pi); math.Abs(ways-want) > .01 || math.Abs(zones-11.5) > .6 {
		t.Errorf("mean deviation of bandwidths %v, want %v; mean zone %v, want 11.5", ways, want, zones)
	}
}

// 90% of the nodes are available during a night hour, and 20% during a day hour. The set of
// available nodes changes only on the hour.
func TestAvailability(t *testing.T) {
	a := AvailabilitySettings{Day: .2, Night: .9, Zones: 1}
	share := func(clock float64) (n float64) {
		for i := range 3000 {
			if a.available(1, federation.NodeName(i), device{}, clock) {
				n += 1. / 3000
			}
		}
		return n
	}
	for hour, want := range map[float64]float64{0: .9, 5: .9, 6: .2, 12: .2, 21: .2, 22: .9, 23: .9,
		24: .9, 30: .2} {
		if got := share(hour * 3600); math.Abs(got-want) > .04 {
			t.Errorf("at %v o'clock %v are there, want %v", hour, got, want)
		}
		if share(hour*3600) != share(hour*3600+3599) {
			t.Errorf("who is there changes within the hour of %v", hour)
		}
	}
	if a.available(1, "n", device{zoneOffset: 0}, 12*3600) &&
		a.available(1, "n", device{zoneOffset: 0}, 13*3600) &&
		a.available(1, "n", device{zoneOffset: 0}, 14*3600) && a.available(1, "n", device{zoneOffset: 0},
		15*3600) {
		t.Error("a node is there four hours of the day in a row, of which each is one of five: take another seed")
	}
	if !(AvailabilitySettings{}).available(1, "n", device{}, 0) {
		t.Error("without shares nodes are always there")
	}
	// In a time zone 12 hours ahead, noon is midnight.
	there := 0
	for i := range 1000 {
		if a.available(1, federation.NodeName(i), device{zoneOffset: 12}, 12*3600) {
			there++
		}
	}
	if there < 850 {
		t.Errorf("%d of 1000 are there at their midnight", there)
	}
}

// If no node is available during the day, daytime rounds are skipped with a reason, and each lasts
// until the next hour. Rounds at night are not skipped, and only available nodes participate.
func TestRoundsWaitForNight(t *testing.T) {
	x := fleetOf(FleetSettings{Interval: 600, Availability: AvailabilitySettings{Night: .5, Zones: 1}})
	x.Rounds = 50
	var points []Point
	r, err := Run(t.Context(), x, RunConfig{Seed: 3, Progress: func(p Point) {
		points = append(points,
			p)
	}})
	if err != nil {
		t.Fatal(err)
	}
	// There are 36 rounds of ten minutes from midnight to 6:00, followed by 14 hours of daytime.
	for i, p := range points {
		want := float64(600 * (i + 1))
		if i >= 36 {
			want = 6*3600 + float64(i-35)*3600
		}
		if night := i < 36; (p.Skipped == "") != night || night && p.Counted != 10 || p.Seconds != want {
			t.Fatalf("round %d at %v: %+v", p.Round, want, p)
		}
		if i >= 36 && (p.Digest != points[35].Digest ||
			!strings.Contains(p.Skipped, "0 of 40 nodes are available, at least 1 are needed") ||
			p.Sent != 0 ||
			p.Received != 0) {
			t.Errorf("round %d: %+v", p.Round, p)
		}
	}
	if len(r.Skipped) != 14 || r.Skipped[0].Round != 37 || r.Rounds != 50 ||
		r.VirtualSeconds != 20*3600 || r.Series[40].Counted != 0 {
		t.Errorf("%+v", r)
	}
}

// With failures and delays, runs are still the same for any number of workers. Results count the
// failures, and the bytes of all sampled nodes.
func TestFleetRuns(t *testing.T) {
	digests := map[string]bool{}
	for workers := 1; workers <= 3; workers++ {
		x := fleetOf(everything)
		var sum Point
		r, err := Run(t.Context(), x, RunConfig{Seed: 6, Workers: workers, Progress: func(p Point) {
			sum.Counted, sum.Dropped, sum.Late, sum.Sent, sum.Received = sum.Counted+p.Counted,
				sum.Dropped+p.Dropped, sum.Late+p.Late, sum.Sent+p.Sent, sum.Received+p.Received
		}})
		if err != nil {
			t.Fatal(err)
		}
		digests[r.ModelDigest] = true
		last := r.Series[len(r.Series)-1]
		if alone, err := Run(t.Context(), x, RunConfig{Seed: 6, Workers: workers}); err != nil ||
			alone.Spent != r.Spent {
			t.Errorf("while nobody watches %+v, %v, want %+v", alone.Spent, err, r.Spent)
		}
		if sum.Dropped == 0 || sum.Late == 0 || sum.Counted == 0 || sum.Received != r.BytesDown ||
			sum.Sent != r.BytesUp || last.Spent != r.Spent || r.VirtualSeconds == 0 {
			t.Errorf("%+v, %+v", sum, r)
		}
	}
	if len(digests) != 1 {
		t.Errorf("one seed gave models %v", digests)
	}
}

// FedProx keeps stragglers' partial work, and FedAvg without Partial drops it. The same nodes
// straggle in both runs.
func TestStragglersChangeTheModelOnly(t *testing.T) {
	models := map[string]string{}
	for _, partial := range []bool{false, true} {
		x := fleetOf(FleetSettings{Stragglers: .5, Partial: partial})
		r, err := Run(t.Context(), x, RunConfig{Seed: 1})
		if err != nil {
			t.Fatal(err)
		}
		models[r.ModelDigest] = fmt.Sprint(r.Series[0].Counted)
	}
	if len(models) != 2 {
		t.Errorf("models %v", models)
	}
	slow := func(partial bool) (names []string) {
		for _, d := range newFleetTrial(t, FleetSettings{Stragglers: .5, Partial: partial},
			1).participation(3).sampled {
			if d.epochs > 0 || d.nodeOutcome == outcomeLate {
				names = append(names, d.name)
			}
		}
		return names
	}
	if a, b := slow(false), slow(true); !slices.Equal(a, b) || len(a) != 5 {
		t.Errorf("%v and %v straggle", a, b)
	}
}

func TestFleetRefusals(t *testing.T) {
	for _, c := range []struct {
		s    FleetSettings
		want string
	}{
		{FleetSettings{Dropout: 1.5}, "fleet: dropout is 1.5; expected 0 to 1"},
		{FleetSettings{Dropout: math.NaN()}, "fleet: dropout is NaN; expected 0 to 1"},
		{FleetSettings{Stragglers: -1}, "fleet: stragglers is -1; expected 0 to 1"},
		{FleetSettings{Least: 11}, "fleet: least is 11; expected at most 10, the cohort size"},
		{FleetSettings{Least: 9, Dropout: .2},
			"fleet: least is 9, but dropout (0.2) and stragglers (0) leave at most 8 updates; lower it to " +
				"that number or less"},
		{FleetSettings{Dropout: 1},
			"fleet: dropout (1) and stragglers (0) leave none of the 10 updates; each must be below 1"},
		{FleetSettings{Least: -1}, "fleet: least is -1; expected 1 to 2147483647"},
		{FleetSettings{OverSelection: 3.5},
			"over_selection is 3.5, which would sample 45 nodes from a fleet of 40; expected at most 3"},
		{FleetSettings{Deadline: 5}, "deadline has no effect without speed or bandwidth"},
		{FleetSettings{Deadline: 5, Speed: SpeedSettings{Examples: 10}},
			"deadline is 5 seconds, but even the fastest node takes 10 seconds; increase the deadline"},
		{FleetSettings{Deadline: 1.9, Partial: true, Speed: SpeedSettings{Examples: 10}},
			"the fastest node takes 2 seconds; increase"},
		{FleetSettings{Partial: true}, "partial has no effect without stragglers or a deadline"},
		{FleetSettings{Availability: AvailabilitySettings{Day: .5}},
			"availability has no effect without speed, bandwidth or interval"},
		{FleetSettings{Availability: AvailabilitySettings{Zones: 3}}, "zones has no effect"},
		{FleetSettings{Interval: 1, Availability: AvailabilitySettings{Day: 2}},
			"availability: day is 2; expected 0 to 1"},
		{FleetSettings{Interval: 1, Availability: AvailabilitySettings{Day: .2, Zones: -1}},
			"availability: zones is -1; expected 1 to 24"},
		{FleetSettings{Speed: SpeedSettings{Spread: 1}}, "speed: spread and classes have no effect"},
		{FleetSettings{Speed: SpeedSettings{Examples: 1, Classes: []DeviceClass{{.6, 1}, {.6, 2}}}},
			"the shares of the classes sum to 1.2; expected at most 1"},
		{FleetSettings{Speed: SpeedSettings{Examples: 1, Classes: []DeviceClass{{.6, 0}}}},
			"speed: class 1: factor is 0; expected 1e-06 to 1000000"},
		{FleetSettings{Bandwidth: BandwidthSettings{Spread: 1}}, "bandwidth: spread has no effect"},
		{FleetSettings{Bandwidth: BandwidthSettings{Up: -1}}, "bandwidth: up is -1; expected 0"},
	} {
		if _, err := Run(t.Context(), fleetOf(c.s), RunConfig{}); err == nil ||
			!strings.Contains(err.Error(), c.want) {
			t.Errorf("%+v: %v, want %q", c.s, err, c.want)
		}
	}
	x := fleetOf(FleetSettings{Stragglers: .5, Partial: true})
	x.Local.Epochs = 1
	if _, err := Run(t.Context(), x, RunConfig{}); err == nil ||
		!strings.Contains(err.Error(), "local.epochs must be at least 2, got 1") {
		t.Error(err)
	}
}

// atLeast is a rule that needs a minimum number of updates.
type atLeast int

func (a atLeast) Check(updates int) error {
	if updates < int(a) {
		return fmt.Errorf("%d updates, want at least %d", updates, int(a))
	}
	return nil
}
func (atLeast) Needs() fedavg.RuleNeeds           { return fedavg.RuleNeeds{} }
func (atLeast) Combine(*fedavg.Combination) error { return nil }

// A round is skipped if too few updates arrive for the rule. A cohort that is too small for the
// rule is rejected.
func TestRulesNeedTheirUpdates(t *testing.T) {
	x := fleetOf(FleetSettings{Dropout: .25})
	x.Rounds, x.Own.Rule, x.Architecture = 40, atLeast(8), model.Architecture{Name: "logistic"}
	r, err := Run(t.Context(), x, RunConfig{Seed: 1})
	if err != nil {
		t.Fatal(err)
	}
	if n := len(r.Skipped); n < 5 || n > 35 || r.Skipped[0].Reason != "7 updates, want at least 8" {
		t.Errorf("%d of 40 rounds skipped: %+v", n, r.Skipped)
	}
	x.Own.Rule = atLeast(11)
	if _, err := Run(t.Context(), x, RunConfig{}); err == nil ||
		!strings.Contains(err.Error(), "10 updates, want at least 11") {
		t.Error(err)
	}
}
