package nodecmd

import (
	"encoding/json"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"choir.example/internal/present/advice"
	"choir.example/internal/present/schemafit"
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
		"alerts": [{"code": "drift", "text": "<script>"}],
		"terms": [{"job": "j", "purpose": "<script>"}], "worth": [{"model": "new"}],
		"live": [{"model": "returns", "trend": [`+strings.Join(trend, ",")+`]}]}`), s)
	if err != nil {
		t.Fatal(err)
	}
	s.Alerts[0] = s.Alerts[0].WithFix("run ", schemafit.ExportCommand("t"), "; then ",
		advice.Choir("job regroup --all"))
	s.Erasures = []node.Erasure{{Order: 6, Begun: true, Failure: "SECRET"},
		{Order: 7, Owner: "SECRET", Reason: "SECRET", SecondsLeft: 3600}}
	s.Sent = []node.Sent{{Kind: "query", Question: "SECRET"}}
	for i := range 999 {
		s.Sent = append(s.Sent, node.Sent{Job: fmt.Sprint("j", i/3), Kind: "train", Policy: "masked"})
	}
	b, err := report{Status: s, Now: now, reader: advice.Context{Node: "north"}}.render()
	page := string(b)
	if err != nil || len(page) > 30_000 || strings.Count(page, "<tr>") != 12 {
		t.Fatalf("%d bytes, %d rows: %v", len(page), strings.Count(page, "<tr>"), err)
	}
	for text, want := range map[string]bool{"SECRET": false, "<script": false, ">981<": true,
		"after 1h0m0s": true, ">choir node erasures --cancel 7 --node north<": true,
		">choir data schema --table t -o json --node north &gt; <var>FILE<": true,
		">choir job regroup --all<":                                         true,
		">baseline<":                                                        true,
		"No history yet":                                                    true} {
		if strings.Contains(page, text) != want {
			t.Errorf("the page contains %q: %v", text, !want)
		}
	}
}

func TestReportReplacesOnlyReportsAndEmptyFiles(t *testing.T) {
	t.Chdir(t.TempDir())
	page, _ := report{Status: &node.Status{}}.render()
	for old, replaced := range map[string]bool{"": true, string(page): true, "a,b\n": false,
		"<!doctype html>": false} {
		if err := os.WriteFile("file", []byte(old), 0o600); err != nil {
			t.Fatal(err)
		}
		err := replaceReport("file", []byte("new"))
		if now, _ := os.ReadFile("file"); (err == nil) != replaced || (string(now) != old) != replaced {
			t.Errorf("%.20q became %.20q: %v", old, now, err)
		}
	}
	for _, path := range []string{".", "missing/page", "file/page"} {
		if err := replaceReport(path, page); err == nil || strings.Contains(err.Error(), ".new-") {
			t.Errorf("%s: %v", path, err)
		}
	}
}

func TestReportShowsNamesInsteadOfIdentifiers(t *testing.T) {
	page, err := report{Status: &node.Status{Name: "u5317-u4eac-u5e97"}}.render()
	if err != nil || !strings.Contains(string(page), "<h1>北京店 ") {
		t.Errorf("%v: %s", err, page)
	}
}

func TestAStoppedNodeDoesNotLookHealthy(t *testing.T) {
	for _, running := range []bool{true, false} {
		page, err := report{Status: &node.Status{Running: running}}.render()
		if err != nil || strings.Contains(string(page), "No alerts") != running ||
			strings.Contains(string(page), "The node is stopped") == running {
			t.Errorf("running %v: %v: %s", running, err, page)
		}
	}
}
