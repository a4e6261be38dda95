package training

import (
	"bytes"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"choir.example/internal/encoding/safetensors"
	"choir.example/model"
	"choir.example/node/internal/fedtest"
	"choir.example/node/internal/nodetest"
	"choir.example/node/internal/storetest"
	"choir.example/node/store"
)

// upgraded is a node on which version 6 has trained two rounds of a job with four bytes of personal
// tensors.
type upgraded struct {
	*Trainer
	t     *testing.T
	table *store.Store
	model *model.Model
}

func newUpgraded(t *testing.T, flower bool) upgraded {
	u := upgraded{t: t, model: nodetest.Model(t, "toy", 1), Trainer: &Trainer{
		Tables:        storetest.Tables(t, t.TempDir()),
		StrategyState: fedtest.Must(OpenStrategyState(t.TempDir(), fedtest.Box(t, t.TempDir())))}}
	schema := u.model.Schema
	u.table = fedtest.Must(u.Tables.SetSchema(schema.Name, schema))
	storetest.Import(t, u.table, store.Train, nodetest.CSV(10))

	start := filepath.Join(t.TempDir(), "start.safetensors")
	nodetest.WriteFile(t, start, slices.Concat(fedtest.Must(safetensors.Parts(nil,
		[]safetensors.Tensor{
			{Name: "w", DType: "F32", Shape: []int{2}, Body: make([]byte, 8)},
			{Name: "own", DType: "F32", Shape: []int{1}, Body: make([]byte, 4)}}))...))
	e := fedtest.Must(model.Architecture{Model: start, Personal: []string{"own"}}.
		ReadExternal(model.Head{}, schema.Input(), 1, schema))
	u.model.Network = e.Network
	u.model.Params = e.Params
	u.model.External = e.External
	u.model.External.Job = "job"

	c := u.StrategyState
	if flower {
		u.ok(c.writePart(oldPersonalPart, "job", 2, []byte("AAAArows 1"), []byte("BBBBrows 2")))
	} else {
		u.ok(c.writePart(oldPersonalPart, "job", 2, []byte("AAAA"), []byte("BBBB")))
		u.ok(c.writePart(oldErasablePart, "job", 2, []byte("rows 1"), []byte("rows 2")))
	}
	return u
}

func (u upgraded) ok(err error) {
	u.t.Helper()
	if err != nil {
		u.t.Fatal(err)
	}
}

func (u upgraded) migrate() { u.ok(u.MigrateStates(slices.Values([]*model.Model{u.model}))) }

func (u upgraded) startWithoutRelease() { u.ok(u.MigrateStates(slices.Values([]*model.Model{}))) }

// want checks from what a repeated round 2 and round 3 start, and that no file shows the rows
// without the table's key.
func (u upgraded) want(second, third string) {
	u.t.Helper()
	for round, want := range map[uint64]string{2: second, 3: third} {
		got, err := u.StrategyState.loadPersonal("job", round, u.currentKey(u.model.Schema))
		if err != nil || string(got) != want {
			u.t.Errorf("round %d starts from %q, %v; want %q", round, got, err, want)
		}
	}
	for _, file := range fedtest.Must(os.ReadDir(u.StrategyState.dir)) {
		if bytes.Contains(fedtest.Must(u.StrategyState.read(file.Name())), []byte("rows ")) {
			u.t.Errorf("%s holds the state", file.Name())
		}
	}
}

func TestStateOfVersion6EndsWithItsRows(t *testing.T) {
	for name, end := range map[string]func(upgraded) error{
		"erasure": func(u upgraded) error {
			_, err := u.StrategyState.DropTaskState()
			return err
		},
		"deletion": func(u upgraded) error {
			_, err := u.table.Delete(u.table.List()[0].ID)
			return err
		},
	} {
		t.Run(name, func(t *testing.T) {
			for _, flower := range []bool{true, false} {
				u := newUpgraded(t, flower)
				u.migrate()
				u.want("AAAArows 1", "BBBBrows 2")
				u.ok(end(u))
				u.want("AAAA", "BBBB")
			}
		})
	}
}

// The node has no release of the job, as after another job has replaced its model.
func TestStateOfVersion6WithoutAModelEndsWithItsRows(t *testing.T) {
	for _, flower := range []bool{true, false} {
		for deleted, want := range map[bool][2]string{false: {"AAAArows 1", "BBBBrows 2"}, true: {}} {
			u := newUpgraded(t, flower)
			other := *u.model.Schema
			other.Name = "other"
			fedtest.Must(u.Tables.SetSchema(other.Name, &other))
			for range 2 {
				u.startWithoutRelease()
			}
			u.want("", "")
			if u.StrategyState.hasPart("job", oldPersonalPart, oldErasablePart) {
				t.Error("version 6 would read a sealed file")
			}
			storetest.Import(t, u.table, store.Train, nodetest.CSV(20))
			if deleted {
				fedtest.Must(u.table.Delete(u.table.List()[0].ID))
			}
			u.migrate()
			u.want(want[0], want[1])
		}
	}
}

func TestAStateOfVersion6IsNeverTakenForTensors(t *testing.T) {
	u := newUpgraded(t, false)
	u.ok(u.StrategyState.destroyParts("job", oldPersonalPart))
	u.migrate()
	u.want("", "")
}

func TestMigrationDropsAStateThatEarlierErasuresMissed(t *testing.T) {
	for flower, want := range map[bool][2]string{
		true:  {"AAAA", "BBBB"},
		false: {"AAAArows 1", "BBBBrows 2"},
	} {
		u := newUpgraded(t, flower)
		u.ok(u.Tables.Erase(t.Context(), fedtest.Must(u.Tables.FindOwner(t.Context(), "77", false))))
		u.migrate()
		u.want(want[0], want[1])
	}
}

func TestErasureDestroysStateOfVersion6WithoutAModel(t *testing.T) {
	u := newUpgraded(t, true)
	u.startWithoutRelease()
	fedtest.Must(u.StrategyState.DropTaskState())
	u.migrate()
	u.want("", "")
}

func TestMigrationResumesWhileItDestroysTheOldFiles(t *testing.T) {
	u := newUpgraded(t, true)
	u.migrate()
	u.ok(u.StrategyState.write(oldPersonalPart.file("job"), []byte("half")))
	u.migrate()
	u.want("AAAArows 1", "BBBBrows 2")
}
