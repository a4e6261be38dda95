package simulate

import (
	"maps"
	"slices"
	"strings"
	"testing"

	"choir.example/fedavg"
	"choir.example/internal/testutil/tier"
	"choir.example/model"
	"choir.example/simulate/dataset"
	"choir.example/simulate/internal/fixture"
	"choir.example/simulate/partition"
)

// Every data set can be read, has complete columns, and trains with a suitable architecture.
func TestDataSets(t *testing.T) {
	tier.Long.Require(t)
	csv, jsonl := fixture.VisitRows(90)
	own := fixture.Files(t,
		map[string]string{"v.csv": csv, "v.jsonl": jsonl, "v.json": fixture.VisitSchema})
	logistic := model.Architecture{Name: "logistic"}
	for _, c := range []struct {
		name    string
		s       dataset.DataSettings
		arch    model.Architecture
		columns string
		natural string
	}{
		{"shoppers", dataset.DataSettings{}, logistic, "", "region"},
		{"mnist", dataset.DataSettings{Name: "mnist", Path: fixture.Files(t, fixture.Images(40, 20, 2))},
			logistic, "", ""},
		{"banking77", dataset.DataSettings{Name: "banking77", Length: 16,
			Path: fixture.Files(t, map[string]string{
				"train.csv": "text,category\nhow much,price\nhow long,time\nhow dear,price\n",
				"test.csv":  "text,category\nhow far,time\n",
			})}, model.Architecture{Name: "text"}, "", ""},
		{"tinyshakespeare", dataset.DataSettings{Name: "tinyshakespeare", Length: 2,
			Path: fixture.Files(t, map[string]string{"input.txt": fixture.ShakespeareText})},
			model.Architecture{Layers: []model.LayerSpec{
				{Kind: "embedding", Rows: []int{29}, Dim: 4}, {Kind: "rnn", Units: 4, Sequence: true},
				{Kind: "dense", Units: 29}}, Loss: "softmax"}, "role", "role"},
		{"online-retail", dataset.DataSettings{Name: "online-retail", Length: 3,
			Path: fixture.Files(t, map[string]string{"purchases.csv": fixture.Purchases(4)})},
			model.Architecture{Name: "recommend-lstm", Loss: "softmax"}, "country customer", "customer"},
		{"online-retail items", dataset.DataSettings{Name: "online-retail", Length: 3, Form: "items",
			Path: fixture.Files(t, map[string]string{"purchases.csv": fixture.Purchases(4)})},
			model.Architecture{Layers: []model.LayerSpec{{Kind: "embedding", Rows: []int{10}, Dim: 4},
				{Kind: "flatten"}, {Kind: "dense", Units: 10}}, Loss: "softmax"}, "country customer",
			"customer"},
		{"fedprox-synthetic", dataset.DataSettings{Name: "fedprox-synthetic", Alpha: 1, Beta: 1},
			logistic, "device", "device"},
		{"fedprox-synthetic file", dataset.DataSettings{Name: "fedprox-synthetic", Path: fixture.LEAF(t)},
			logistic, "device", "device"},
		{"shop", dataset.DataSettings{Name: "shop", Users: 5, Examples: 300}, logistic,
			"category device discount favourite purchase source user", "user"},
		{"blobs", dataset.DataSettings{Name: "blobs", Examples: 100}, logistic, "", ""},
		{"rows", dataset.DataSettings{Path: own + "/v.csv", Schema: own + "/v.json", By: "store"},
			logistic, "buys device store", "store"},
		{"rows in JSON", dataset.DataSettings{Name: "rows", Path: own + "/v.jsonl",
			Schema: own + "/v.json"},
			logistic, "buys device", ""},
	} {
		t.Run(c.name, func(t *testing.T) {
			l := &dataset.Loader{}
			d, err := l.Load(c.s, 3)
			if err != nil {
				t.Fatal(err)
			}
			if got := strings.Join(slices.Sorted(maps.Keys(d.Columns)), " "); c.columns != "" &&
				got != c.columns || d.Natural != c.natural {
				t.Errorf("columns %s, natural %q", got, d.Natural)
			}
			if c.natural != "" && d.Columns[c.natural] == nil {
				t.Errorf("no column %s", c.natural)
			}
			x := Experiment{
				Name: "any", Data: c.s, Architecture: c.arch, Rounds: 1,
				Partition: partition.Settings{Nodes: 2},
				Local:     fedavg.LocalSettings{LearningRate: .001},
			}
			if r, err := Run(t.Context(), x, RunConfig{Seed: 3, Loader: l}); err != nil || r.Rounds != 1 {
				t.Errorf("%v", err)
			}
		})
	}
}
