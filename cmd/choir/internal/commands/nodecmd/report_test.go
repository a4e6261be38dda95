package nodecmd

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	"choir.example/node"
)

func TestReportStaysShortAndQuotesNoRows(t *testing.T) {
	s, now := &node.Status{}, time.Date(2027, 3, 1, 0, 0, 0, 0, time.UTC)
	var trend []string
	for day := range 90 {
		trend = append(trend, fmt.Sprintf(`{"day": %q, "title": "AUC", "value": 0.8%d, "baseline": 0.6}`,
			now.AddDate(0, 0, day-90).Format(time.RFC3339), day*7%4))
	}
	err := json.Unmarshal([]byte(`{"name": "north", "tables": [{"doubts": ["SECRET"]}],
		"alerts": [{"code": "drift", "text": "<script>",
			"fix": "run choir data schema --table t -o json > FILE, and choir job regroup --all too"}],
		"terms": [{"job": "j", "purpose": "<script>"}], "worth": [{"model": "new"}],
		"live": [{"model": "returns", "trend": [`+strings.Join(trend, ",")+`]}]}`), s)
	if err != nil {
		t.Fatal(err)
	}
	s.Erasures = []node.Erasure{{Owner: "SECRET"}}
	s.Sent = []node.Sent{{Kind: "query", Question: "SECRET"}}
	for i := range 999 {
		s.Sent = append(s.Sent, node.Sent{Job: fmt.Sprint("j", i/3), Kind: "train", Policy: "masked"})
	}
	b, err := report{Status: s, Now: now, selector: " --node north"}.render()
	page := string(b)
	if err != nil || len(page) > 30_000 || strings.Count(page, "<tr>") != 9 {
		t.Fatalf("%d bytes, %d rows: %v", len(page), strings.Count(page, "<tr>"), err)
	}
	for text, want := range map[string]bool{"SECRET": false, "<script": false, ">981<": true,
		">choir data schema --table t -o json &gt; FILE --node north<": true,
		">choir job regroup --all<":                                    true,
		">baseline<":                                                   true, "No history yet": true} {
		if strings.Contains(page, text) != want {
			t.Errorf("the page contains %q: %v", text, !want)
		}
	}
}
