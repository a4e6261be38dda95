package jobspec

import (
	"slices"
	"testing"

	"choir.example/fedavg"
	"choir.example/internal/job/mechanism"
	"choir.example/model"
	choirv1 "choir.example/proto/choir/v1"

	"google.golang.org/protobuf/reflect/protoreflect"
)

// A new field of Task must either be included in the digest or be listed here.
func TestWorkDigestCoversTheTask(t *testing.T) {
	ignored := []protoreflect.Name{"keys", "signatures", "remaining_ms", "protocol", "grouped",
		"next", "shadowed", "grouping", "regrouping", // older nodes share groups and do not support sets
		"last_replacement",              // may change during a round
		"tiles",                         // the node checks them against tiles_id
		"terms", "statuses", "restarts"} // used only in refusals; they do not affect any update
	fields := (&choirv1.Task{}).ProtoReflect().Descriptor().Fields()
	for i := range fields.Len() {
		f, task := fields.Get(i), &choirv1.Task{}
		if slices.Contains(ignored, f.Name()) {
			continue
		}
		switch m := task.ProtoReflect(); {
		case f.Name() == "key":
			task.Key = &choirv1.RoundKey{Attempt: 1}
		case f.Name() == "job":
			task.Job = &choirv1.JobSpec{Seed: 1}
		case f.Name() == "candidates":
			task.Candidates = [][]byte{nil}
		case f.Name() == "train_window" || f.Name() == "judge_window":
			m.Set(f, protoreflect.ValueOf((&choirv1.RowWindow{NewestPpm: 1}).ProtoReflect()))
		case f.Name() == "reviewed":
			task.Reviewed = []uint32{0}
		case f.Name() == "steps":
			task.Steps = []int32{0}
		default:
			m.Set(f, protoreflect.ValueOf(map[protoreflect.Kind]any{protoreflect.BytesKind: []byte{1},
				protoreflect.StringKind: "a", protoreflect.Uint64Kind: uint64(1), protoreflect.BoolKind: true,
				protoreflect.Uint32Kind: uint32(1), protoreflect.Int64Kind: int64(1),
				protoreflect.EnumKind: protoreflect.EnumNumber(1)}[f.Kind()]))
		}
		if WorkDigest(task) == WorkDigest(&choirv1.Task{}) {
			t.Errorf("%s does not change the digest", f.Name())
		}
	}
}

func TestWorkDigestIsTheSameForAnOutline(t *testing.T) {
	task := &choirv1.Task{Job: &choirv1.JobSpec{Schema: []byte(schema)}}
	if err := Outline(task.Job); err != nil {
		t.Fatal(err)
	}
	outlined := WorkDigest(task)
	Fill(task.Job, []byte(schema))
	if WorkDigest(task) != outlined {
		t.Error("Fill changes the digest")
	}
	Fill(task.Job, []byte(schema+" "))
	if WorkDigest(task) == outlined {
		t.Error("another schema has the same digest")
	}
}

func TestWhichSumsRepeat(t *testing.T) {
	const train = choirv1.RoundKind_ROUND_KIND_TRAIN
	sgd := fedavg.StrategySettings{Name: "fedsgd"}
	for name, c := range map[string]struct {
		settings fedavg.Settings
		rounds   [3]bool // rounds 1, 2 and 6; round 6 starts the second run
	}{
		"network": {fedavg.Settings{}, [3]bool{}},
		"fedsgd":  {fedavg.Settings{Strategy: sgd}, [3]bool{true, true, true}},
		"private fedsgd": {fedavg.Settings{Strategy: sgd, Privacy: fedavg.Privacy{Protect: "example"}},
			[3]bool{}},
		"full batches": {fedavg.Settings{
			Local: fedavg.LocalSettings{Optimiser: model.Optimiser{Kind: "gd"}}},
			[3]bool{true, true, true}},
		"trees": {fedavg.Settings{Architecture: model.Architecture{Name: "trees"}},
			[3]bool{true, true, true}},
		"counts": {fedavg.Settings{Head: model.Head{Recommend: "counts"}}, [3]bool{true, true, true}},
		"both":   {fedavg.Settings{Head: model.Head{Recommend: "both"}}, [3]bool{true, false, true}},
	} {
		c.settings.Privacy.Updates = mechanism.Masked
		spec := tensors(t, c.settings)
		spec.EveryRounds = 5
		d := Declare(spec)
		got := [3]bool{d.Repeats(train, 1), d.Repeats(train, 2),
			d.Repeats(train, 6)}
		if run := d.Since(7); run.Repeats(train, 8) != got[0] || run.Repeats(train, 11) != got[1] {
			t.Errorf("%s: a run does not count its rounds from its beginning", name)
		}
		if got != c.rounds || d.FixedGroups != (name == "trees") ||
			!d.Repeats(choirv1.RoundKind_ROUND_KIND_STATISTICS, 0) ||
			!d.Repeats(choirv1.RoundKind_ROUND_KIND_EVALUATE, 7) {
			t.Errorf("%s: training repeats %v, fixed groups %v", name, got, d.FixedGroups)
		}
	}
}

// Keys that are signed in advance are valid for exactly one attempt of one job, whatever its model.
func TestAheadDigestNamesTheAttemptAndNoModel(t *testing.T) {
	key := &choirv1.RoundKey{Job: "j", Round: 2, Attempt: 1}
	seen := map[[32]byte]bool{WorkDigest(&choirv1.Task{Key: key}): true}
	for _, task := range []*choirv1.Task{{}, {Cluster: "c"}, {Kind: 1},
		{Job: &choirv1.JobSpec{Seed: 1}}} {
		seen[PreparedKeysDigest(task, key)] = true
	}
	for _, other := range []*choirv1.RoundKey{{Job: "k", Round: 2, Attempt: 1},
		{Job: "j", Round: 3, Attempt: 1}, {Job: "j", Round: 2, Attempt: 2}} {
		seen[PreparedKeysDigest(&choirv1.Task{}, other)] = true
	}
	if len(seen) != 8 || !seen[PreparedKeysDigest(&choirv1.Task{Model: []byte{1}, Seed: 1}, key)] {
		t.Errorf("%d different digests, want 8 and none for another model", len(seen))
	}
}
