package demo

import (
	"encoding/json"
	"strings"
	"testing"

	"choir.example/internal/leaf/slow"
)

// Every demo runs: it shows its own figures, and a node answers its request.
func TestDescriptions(t *testing.T) {
	slow.Proof(t)
	for _, d := range Descriptions()[1:] {
		t.Run(d.Name, func(t *testing.T) {
			t.Parallel()
			r := runDemo(t, func(c *DemoConfig) {
				c.Name, c.Nodes, c.Coordinators, c.Rounds, c.Kill = d.Name, 2, 1, 1, false
			})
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
				for _, f := range d.figures {
					if _, there := shown.Metrics[trained][f.Key]; !there {
						t.Errorf("%s lacks %s: %s", trained, f.Key, text)
					}
				}
			}
			if len(shown.Prediction) < 2 || len(shown.Variants) < 2 ||
				shown.Variants[0][d.figures[0].Key] == nil {
				t.Errorf("prediction or variants lack something: %s", text)
			}
			if _, page := pageOf(t, r); !strings.Contains(page, d.answer) ||
				!strings.Contains(page, d.Source) {
				t.Error("the page lacks the answer or the source")
			}
		})
	}
	if _, err := Find("weather"); err == nil || !strings.Contains(err.Error(), "want purchase, ") {
		t.Errorf("an unknown demo: %v", err)
	}
}
