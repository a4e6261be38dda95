package inference

import (
	"bytes"
	"encoding/json"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"testing"

	"google.golang.org/grpc/credentials/insecure"

	"choir.example/internal/data/schemas"
	"choir.example/internal/predict/scoring"
	"choir.example/model"
)

const browsingHeader = "at,session,customer,kind,item,term\n"

func browsingSchema(items []string) *schemas.Schema {
	s := &schemas.Schema{Name: "sales", Unit: "row", Label: "item", Grow: true, Baskets: true,
		Columns: []schemas.Column{
			{Name: "at", Kind: schemas.Time, Required: true},
			{Name: "session", Session: true},
			{Name: "customer", Owner: true},
			{Name: "kind", Event: true, Categories: []string{"view", "cart", "buy"},
				Purchase: []string{"buy"}},
			{Name: "item", Kind: schemas.ID, Categories: items},
			{Name: "term", Search: true},
			{Name: "history", Kind: schemas.Sequence, Length: 20, Max: float64(len(items)), Of: "item",
				By: "session"},
		}}
	s.Complete()
	return s
}

// newBrowsingShop has the items i0 to i59. A session views a pair, such as i4 and then i5, and buys
// the first. Sessions that search for "red vase" choose i20.
func newBrowsingShop(t testing.TB) *basketShop {
	var items []string
	for i := range 60 {
		items = append(items, fmt.Sprint("i", i))
	}
	var events strings.Builder
	for n := range 360 {
		at, first := 1_773_000_000+60*n, 2*(n%30)
		if first == 20 {
			fmt.Fprintf(&events, "%d,s%d,,,,red vase\n", at, n)
		}
		fmt.Fprintf(&events, "%d,s%d,,view,i%d,\n", at+1, n, first)
		fmt.Fprintf(&events, "%d,s%d,,view,i%d,\n", at+2, n, first+1)
		fmt.Fprintf(&events, "%d,s%d,,buy,i%d,\n", at+3, n, first)
	}
	return trainedShop(t, browsingSchema(items), browsingHeader, events.String())
}

func (s *basketShop) wantOrder(inputs, parameters string, want ...string) {
	s.t.Helper()
	if got := s.offer(inputs, parameters).items; !slices.Equal(got, want) {
		s.t.Errorf("%s {%s}: got %q, want %q", inputs, parameters, got, want)
	}
}

func TestRequestsFollowEvents(t *testing.T) {
	s := newBrowsingShop(t)
	s.send("1773100000,guest,,view,i8,\n")
	s.wantBest("session=guest", "", "i9")
	s.send("1773100001,guest,ann,view,i30,\n")
	for _, inputs := range []string{"session=guest", "customer=ann", "session=guest&customer=ann",
		"session=guest&customer=&term=&history=", "history=i8 i30"} {
		s.wantBest(inputs, "", "i31")
	}
	s.wantBest("session=guest&history=i40", "", "i41")
	s.wantBest("term=red vase", "", "i20")
	s.send("1773100002,other,,view,i12,\n1773100003,other,,view,i13,\n")
	s.wantBest("session=other", `"target":"purchase"`, "i12")
	q := scoring.Request{Model: describedScoring(t, s.Server).Personal, Items: 1, Target: "x"}
	_, err := s.scoreBatch(t.Context(), s.models()["toy"], scoring.EncodeRequest(q, nil), fullAccess)
	if err == nil {
		t.Error("a scored file ignores the target")
	}
	s.post("unavailable", `{"set":["i31"]}`)
	s.wantOrder("session=guest", `"candidates":"i31 i8 i2 i3","exclude":"i3","only_new":true`, "i2")
}

func TestRerankReturnsEveryCandidate(t *testing.T) {
	s := newBrowsingShop(t)
	s.wantOrder("session=nobody", `"k":1,"rerank":["i7"," Café 1",12,"i2"]`,
		"i7", " Café 1", "12", "i2")
	s.wantOrder("history=i4", `"rerank":"new i9 i5"`, "i5", "new", "i9")
	s.wantOrder("history=i4", `"rerank":[]`)
	s.post("unavailable", `{"set":["i5","gone"]}`)
	const hits = `"rerank":"gone old i5 new i9","exclude":"old"`
	s.wantOrder("history=i4", hits, "new", "i9", "gone", "i5", "old")
	if got := s.offer("history=i4", hits).scores; got["gone"]+got["old"]+got["i5"] != 0 {
		t.Errorf("omitted items have scores: %v", got)
	}
	var many []string
	for i := range 1001 {
		many = append(many, fmt.Sprint("x", i))
	}
	s.wantOrder("history=", `"k":1000,"rerank":"`+strings.Join(many[1:], " ")+`"`, many[1:]...)
	for parameters, want := range map[string]string{
		`"rerank":"` + strings.Join(many, " ") + `"`: "expected at most 1000",
		`"rerank":"i1","candidates":"i1"`:            "cannot be combined",
		`"rerank":["i1",null]`:                       "item 2 is empty",
		`"rerank":{}`:                                "expected a string or a number",
		`"target":"cart"`:                            "expected view or purchase",
		`"target":["view"]`:                          "expected view or purchase",
	} {
		if w := s.request("history=i4", parameters); w.Code != 400 ||
			!strings.Contains(w.Body.String(), want) {
			t.Errorf("%.40s: %d %s", parameters, w.Code, w.Body)
		}
	}
	w := ask(shopOf(t, 3, groceries...).handler(), "POST", inferPath,
		historyRequest("tea", `{"rerank":"milk"}`), nil)
	if w.Code != 400 || !strings.Contains(w.Body.String(), "not trained on an event log") {
		t.Errorf("a purchase log: %d %s", w.Code, w.Body)
	}
}

func TestEventsOverGRPC(t *testing.T) {
	s, c := startGRPC(t, Config{Dir: t.TempDir(), HTTP: "127.0.0.1:0", GRPC: "127.0.0.1:0",
		RequireToken: new(false)},
		insecure.NewCredentials())
	shop := newBrowsingShop(t)
	shop.send("1773100000,7,,view,i12,\n1773100001,7,,view,i13,\n")
	s.current.Store(shop.current.Load())
	var reply struct {
		Outputs []struct {
			Contents struct{ BytesContents [][]byte }
		}
	}
	shop.must(c.ask(t.Context(), t, "ModelInfer", `{"modelName":"toy","parameters":{
		"target":{"stringParam":"purchase"},"rerank":{"stringParam":"[\"green tea\",\"i1\",\"i12\"]"}},
		"outputs":[{"name":"items"}],"inputs":[
		{"name":"session","datatype":"INT64","shape":[1],"contents":{"int64Contents":[7]}}]}`, &reply))
	if got := fmt.Sprintf("%s", reply); !strings.Contains(got, "[i12 green tea i1]") {
		t.Errorf("got %s", got)
	}
}

func TestEventWarnings(t *testing.T) {
	s := newBrowsingShop(t)
	s.send("1773100000,guest,,view,new,\n")
	for _, c := range []struct{ inputs, parameters, want string }{
		{"session=guest", "", ""},
		{"history=", "", ""},
		{"session=other", "", "input session: this node has no events of this visitor"},
		{"customer=bob", "", "input customer: this node has no events of this visitor"},
		{"session=guest&customer=bob", "", ""},
		{"session=other&term=vase", "", ""},
		{"session=other&history=i4", "", ""},
		{"session=other&history=new", "", ""},
		{"history=new", `"answer":"shared"`, `which items go with "new"; skipped`},
		{"history=old", "", `which items go with "old"; skipped`},
		{"term=vase", `"answer":"shared"`, "input term: ignored"},
	} {
		got := s.offer(c.inputs, c.parameters)
		if !strings.Contains(got.warnings, c.want) || c.want == "" && got.warnings != "" ||
			len(got.items) != 10 {
			t.Errorf("%+v: got %q, %v", c, got.warnings, got.items)
		}
	}
}

func TestSharedPredictionsRevealNoLocalEvents(t *testing.T) {
	s := newBrowsingShop(t)
	observe := func(answer string) string {
		return fmt.Sprint(s.ranking("session=s2", answer), s.ranking("history=i4 new", answer),
			s.ranking("term=blue mug", answer), s.ranking("history=i4", answer+`,"rerank":"i9 i8 new"`),
			s.ranking("history=i4", answer+`,"rerank":"green tea"`))
	}
	const shared = `,"answer":"shared"`
	want, personal := observe(shared), observe("")
	s.send("1773100000,a,,view,i4,\n1773100001,a,,view,new,blue mug\n1773100002,a,,buy,green tea,\n")
	if observe("") == personal {
		t.Error("the events did not change the personal prediction")
	}
	if got := observe(shared); got != want {
		t.Errorf("answer: shared got\n%s\nwant\n%s", got, want)
	}
	s.deps.Personalises = func(*model.Model) bool { return false }
	if got, want := observe(""), observe(shared); got != want {
		t.Errorf("personalise: false got\n%s\nwant\n%s", got, want)
	}
	s.wantOffered("history=i4", "new", false)
}

func TestSearchTermsAreNeverRepeated(t *testing.T) {
	s := newBrowsingShop(t)
	var seen bytes.Buffer
	s.deps.Log = slog.New(slog.NewTextHandler(&seen, &slog.HandlerOptions{Level: slog.LevelDebug}))
	const secret = "73519"
	for _, tensor := range []string{
		`"BYTES","shape":[1],"data":["mug 73519"]`, `"BYTES","shape":[2],"data":["73519"]`,
		`"BYTES","shape":[1],"data":[73519]`, `"FP64","shape":[1],"data":[73519]`,
		`"FP32","shape":[1],"data":[735190000.5]`, `"INT64","shape":[1],"data":[73519123456789012345]`,
		`"BYTES","shape":[1],"data":[["73519"]]`, `"BYTES","shape":[1],"data":["\ud800 73519"]`,
		`"BYTES","shape":[1],"data":["` + strings.Repeat("73519 ", 20_000) + `"]`,
	} {
		for _, parameters := range []string{"", `"answer":"shared"`, `"k":0`} {
			seen.Write(ask(s.handler(), "POST", inferPath, fmt.Sprintf(
				`{"parameters":{%s},"inputs":[{"name":"term","datatype":%s}]}`, parameters, tensor),
				nil).Body.Bytes())
			text, _, _ := strings.Cut(seen.String(), `"outputs"`) // scores may have the digits
			if _, after, found := strings.Cut(text, `"variant"`); found {
				text = after // and so may the id
			}
			if strings.Contains(text, secret) || strings.Contains(text, "7.3519") {
				t.Errorf("%.60s: %.300s", tensor, text)
			}
			seen.Reset()
		}
	}
}

func TestEventMetadataListsTheInputs(t *testing.T) {
	s := newBrowsingShop(t)
	var got struct {
		Inputs     []Tensor
		Properties map[string]string
	}
	s.must(json.Unmarshal(ask(s.handler(), "GET", "/v2/models/toy", "", nil).Body.Bytes(), &got))
	for property, name := range map[string]string{"session": "session", "customer": "customer",
		"search": "term", "history": "history"} {
		if got.Properties[property] != name || !slices.ContainsFunc(got.Inputs,
			func(in Tensor) bool { return in.Name == name && in.Datatype == "BYTES" }) {
			t.Errorf("%s is missing from %+v", name, got)
		}
	}
	if got.Properties["required"] != "[]" {
		t.Errorf("required: %s", got.Properties["required"])
	}
}
