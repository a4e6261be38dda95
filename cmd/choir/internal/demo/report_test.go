package demo

import (
	"bytes"
	"encoding/json"
	"html"
	"regexp"
	"strings"
	"testing"
)

// pageOf returns the page and its visible text, with white space collapsed.
func pageOf(t *testing.T, r *DemoResult) (markup, text string) {
	t.Helper()
	var b bytes.Buffer
	if err := WriteReport(&b, r); err != nil {
		t.Fatal(err)
	}
	text = regexp.MustCompile(`(?s)<style>.*?</style>|<[^>]*>`).ReplaceAllString(b.String(), " ")
	return b.String(), strings.Join(strings.Fields(html.UnescapeString(text)), " ")
}

var crossEntropy = Figure{Key: "loss", Title: "cross entropy"}

func valued(f Figure, value float64) Figure {
	f.Value = value
	return f
}

func trained(key, name string, held, right, validation float64) Training {
	return Training{Key: key, Name: name, Held: []Figure{valued(auc, held), valued(accuracy, right)},
		Validation: []Figure{valued(auc, validation), valued(crossEntropy, .25)}}
}

func shown() *DemoResult {
	r := &DemoResult{
		Nodes: 9, Coordinators: 3, Rounds: 6, Seconds: 9,
		Trained: []Training{trained("federated", "the federation", .93, .9, .93),
			trained("local_mean", "one region (local, mean of 9)", .91, .88, .905),
			trained("central", "all rows (pooled)", .94, .91, .935)},
		Failover: DemoFailover{Round: 3, Seconds: 1.25, Receipts: 1098, Counted: 1098, Victim: "c2"},
		Released: []DemoVariant{{Name: "float32", Bytes: 11076,
			Figure: valued(auc, .93), Digest: strings.Repeat("ab", 32)}, {Name: "int8", Bytes: 5008,
			Figure: valued(auc, .9299)}},
		Request: `{"inputs":[{"name":"a","data":[1]},{"name":"b,{","data":["\"x"]}]}`,
		Answer:  `{"model_name":"purchase"}`,
	}
	for i := range 7 {
		r.Learning = append(r.Learning, Learnt{uint64(i),
			[]Figure{valued(auc, []float64{.5211, .9, .91, .92, .925, .928, .9304}[i]),
				valued(crossEntropy, .3)}})
	}
	return r
}

// The report compares the final model with the baselines, marks the leader kill, and states that no
// update was lost.
func TestReport(t *testing.T) {
	markup, text := pageOf(t, shown())
	for _, want := range []string{
		"final federated model: 0.930", "one region (local, mean of 9): 0.905",
		"all rows (pooled): 0.935",
		"leader killed", "0 lost, 0 counted twice", "1,098 receipts, 1,098 counted",
		"updates lost 0 updates counted twice 0",
		"11,076", "Smallest model 5,008 bytes",
		"The charts omit the untrained model: AUC 0.521", "abababababab…", "c2 was killed in round 3",
	} {
		if !strings.Contains(text, want) {
			t.Errorf("the page lacks %q:\n%s", want, text)
		}
	}
	if strings.Contains(markup, "<script") || strings.Contains(markup, ">0.50</text>") {
		t.Error("the page has a script, or an axis that begins at a guess")
	}
	calm := shown()
	calm.Failover = DemoFailover{Receipts: 18, Counted: 18}
	calm.Learning, calm.Released, calm.Nodes, calm.Coordinators, calm.Rounds = calm.Learning[:2], nil,
		1, 1,
		1
	if _, text := pageOf(t, calm); strings.Contains(text, "killed") ||
		!strings.Contains(text, "1 node, 1 coordinator, one model 1 training round of") ||
		!strings.Contains(text, "0 lost, 0 "+
			"counted twice") || strings.Contains(text, "omit the untrained model") {
		t.Errorf("without a kill the page says\n%s", text)
	}
}

func TestJSONIsLaidOut(t *testing.T) {
	const want = "{\n  \"inputs\": [\n    {\"name\": \"a\", \"data\": [1]},\n    {\"name\": \"b,{\", \"data\": [\"\\\"x\"]}\n  ]\n}"
	if got := indentJSON(shown().Request); got != want || !json.Valid([]byte(got)) {
		t.Errorf("%s\nwant\n%s", got, want)
	}
	for in, want := range map[string]string{"1": "1", "12": "12", "123": "123", "1234": "1,234",
		"1234567": "1,234,567", "-123": "-123", "-1234": "-1,234"} {
		if got := groupThousands(in); got != want {
			t.Errorf("%s is written %s, want %s", in, got, want)
		}
	}
}
