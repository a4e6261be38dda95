package demo

import (
	"cmp"
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"choir.example/internal/testutil/tier"
)

// floors holds the minimum and maximum acceptable value of each demo's first metric.
var floors = map[string][2]float64{
	"recommend": {.24, 1}, "questions": {.84, 1}, "risk": {.74, 1}, "delivery": {0, 4.4},
}

func checkBeatsBaselines(t *testing.T, metrics map[string]map[string]float64) {
	t.Helper()
	const all, fresh = "ndcg@10", "new_ndcg@10"
	served, popular, again := metrics["federated"], metrics["popularity"], metrics["buy_again"]
	if popular[all] <= 0 || again[all] < 2*popular[all] || served[all] < again[all]-.01 ||
		served[fresh] <= max(popular[fresh], metrics["local_mean"][fresh]) {
		t.Errorf("the recommender does not beat its baselines: %v", metrics)
	}
}

// Every demo runs as it does under choir demo NAME: the model learns, the demo shows its metrics,
// and a node responds to the demo's prediction request.
func TestDescriptions(t *testing.T) {
	tier.Limits.Require(t)
	for _, d := range Descriptions()[1:] {
		t.Run(d.Name, func(t *testing.T) {
			var kept string
			r := runDemo(t, func(c *DemoConfig) {
				c.Name, c.Nodes, c.Rounds = d.Name, d.Nodes, d.Rounds
				kept = filepath.Join(c.Dir, "models")
			})
			if dir := tier.Setting("MODELS"); dir != "" { // saves the models for the tests in web/
				dir = filepath.Join(dir, d.Name)
				if err := cmp.Or(os.RemoveAll(dir), os.CopyFS(dir, os.DirFS(kept))); err != nil {
					t.Error(err)
				}
			}
			tier.Limits.Within(t, "the demo", time.Duration(r.Seconds*float64(time.Second)), 90*time.Second)
			text, err := json.Marshal(r)
			if err != nil {
				t.Fatal(err)
			}
			var shown struct {
				Metrics    map[string]map[string]float64
				Prediction map[string]any
				Variants   []map[string]any
			}
			if err := json.Unmarshal(text, &shown); err != nil {
				t.Fatal(err)
			}
			for _, trained := range []string{"federated", "local_mean", "central"} {
				for _, f := range d.metrics {
					if _, there := shown.Metrics[trained][f.Key]; !there {
						t.Errorf("%s lacks %s: %s", trained, f.Key, text)
					}
				}
			}
			key, want := d.metrics[0].Key, floors[d.Name]
			if got := shown.Metrics["federated"][key]; !(got > 0 && got >= want[0] && got <= want[1]) {
				t.Errorf("%s is %v, want %v to %v", key, got, want[0], want[1])
			}
			minVariants := 2
			if d.Name == "recommend" {
				minVariants = 1
				checkBeatsBaselines(t, shown.Metrics)
			}
			if len(shown.Prediction) < 2 || len(shown.Variants) < minVariants ||
				shown.Variants[0][key] == nil {
				t.Errorf("prediction or variants lack something: %s", text)
			}
			if _, page := pageOf(t, r); !strings.Contains(page, d.predictionName) ||
				!strings.Contains(page, d.Source) {
				t.Error("the page lacks the answer or the source")
			}
		})
	}
	if _, err := Find("weather"); err == nil || !strings.Contains(err.Error(),
		"expected one of purchase, ") {
		t.Errorf("an unknown demo: %v", err)
	}
}
