package simulate

import (
	"fmt"
	"strings"
	"testing"

	"choir.example/simulate/internal/fixture"
	"choir.example/simulate/partition"
)

// Version 6 drew the test rows of a table with history at random.
func TestARunThatTrainedOnTheNewestRowsIsNotContinued(t *testing.T) {
	rows := "day,sold\n"
	for day := range 100 {
		rows += fmt.Sprintf("%d,%d\n", (20_000+day)*86400, day%7)
	}
	dir := fixture.Files(t, map[string]string{"s.csv": rows,
		"s.json": `{"name":"s","unit":"day","label":"sold",
			"history":{"by":["node"],"horizon":"1d","step":"1d"},
			"columns":[{"name":"day","kind":"time"},{"name":"sold","kind":"numeric","max":9}]}`})
	x := Experiment{Name: "history", Partition: partition.Settings{Nodes: 1}, Rounds: 2}
	x.Data.Path, x.Data.Schema = dir+"/s.csv", dir+"/s.json"
	x.Architecture.Name = "mlp"
	_, snapshots := snapshotsOf(t, x, RunConfig{})
	resultOf(t, x, RunConfig{Start: snapshots[0]})
	snapshots[0].newest = false
	if err := Check(x, RunConfig{Start: snapshots[0]}); !strings.Contains(fmt.Sprint(err), "newest rows") {
		t.Errorf("got the error %v", err)
	}
}
