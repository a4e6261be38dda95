package inference

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"google.golang.org/grpc/credentials/insecure"

	"choir.example/internal/data/schemas"
	"choir.example/internal/predict/scoring"
	"choir.example/node/internal/nodetest"
)

// newCatalogueShop has ten categories, such as k3 for i3 and i13, and the brands b0 and b1.
func newCatalogueShop(t *testing.T) *basketShop {
	s := newBasketShop(t)
	file := "item,title,Category,brand\n"
	for i := range 60 {
		file += fmt.Sprintf("i%d,Thing%d,K%d,b%d\n", i, i, i%10, i/30)
	}
	s.post("catalogue", file)
	return s
}

func (s *basketShop) wantOnly(parameters, want string) {
	s.t.Helper()
	got := slices.Sorted(slices.Values(s.offer("customer=c2", parameters).items))
	if strings.Join(got, " ") != want {
		s.t.Errorf("{%s}: got %v, want %s", parameters, got, want)
	}
}

func TestRequestsFilterByTheCatalogue(t *testing.T) {
	s := newCatalogueShop(t)
	const k3 = `"only":"category=k3","not":["brand=b1"]`
	s.wantOnly(k3, "i13 i23 i3")
	s.wantOnly(k3+`,"answer":"shared"`, "i13 i23 i3")
	s.wantOnly(k3+`,"baseline":true`, "i13 i23 i3")
	s.wantOnly(`"only":{"Category":["K3","k4"],"brand":"b0"}`, "i13 i14 i23 i24 i3 i4")
	s.wantOnly(`"only":"category=none"`, "")
	s.post("catalogue", `[{"item":"i13","available":false},{"item":"i23","brand":"b1"},
		{"item":"new","category":"k3"}]`)
	s.wantOnly(k3, "i3 new")
	s.post("catalogue?attributes=colour", `{"item":"i3","colour":"red"}`)
	s.restart()
	s.wantOnly(k3, "i3 new")
	q := scoring.Request{Model: describedScoring(t, s.Server).Personal, Items: 5,
		Only: []string{"colour=red"}}
	if got := s.scored(schemas.HashOwner("c2"), q); strings.Join(got, "") != "i3" {
		t.Errorf("a file got %v", got)
	}
	if w := s.request("customer=c2", `"not":"colour=rde"`); !strings.Contains(w.Body.String(),
		"no product in the catalogue has") {
		t.Errorf("a mistyped value got %s", w.Body)
	}
	const titles = `"name":"titles","datatype":"BYTES","shape":[1,2],"data":["Thing3",""]`
	w := s.request("customer=c2", `"only":"colour=red","titles":true,"k":2`)
	if !strings.Contains(w.Body.String(), titles) {
		t.Errorf("got %s", w.Body)
	}
}

func TestProductsThatAnExportDropsAreNotRecommended(t *testing.T) {
	s := newCatalogueShop(t)
	const candidates = `"candidates":["i3","i4"]`
	s.post("catalogue?replace", "item,title\ni3,Thing3\n")
	s.wantOnly(candidates, "i3")
	s.post("catalogue", "item,title\ni4,Thing4\n")
	s.wantOnly(candidates, "i3 i4")
}

func TestFiltersOverGRPC(t *testing.T) {
	s, c := startGRPC(t, Config{Dir: t.TempDir(), HTTP: "127.0.0.1:0", GRPC: "127.0.0.1:0",
		RequireToken: new(false)}, insecure.NewCredentials())
	shop := newCatalogueShop(t)
	s.current.Store(shop.current.Load())
	var reply struct {
		RawOutputContents [][]byte
		Outputs           []struct {
			Contents struct{ BytesContents [][]byte }
		}
	}
	shop.must(c.ask(t.Context(), t, "ModelInfer", `{"modelName":"toy","parameters":{
		"only":{"stringParam":"[\"category=k3\"]"},"not":{"stringParam":"brand=b1"},
		"titles":{"boolParam":true}},"inputs":[
		{"name":"customer","datatype":"INT64","shape":[1],"contents":{"int64Contents":[7]}}]}`,
		&reply))
	got := fmt.Sprintf("%q", reply)
	if strings.Count(got, "Thing") != 3 || !strings.Contains(got, "Thing23") {
		t.Errorf("got %s", got)
	}
}

func TestCatalogueParametersAreRefusedWithTheCause(t *testing.T) {
	shop := newCatalogueShop(t)
	bare := newBasketShop(t)
	sequences := &basketShop{Server: shopServer(t), t: t}
	many := strings.Repeat(`"a",`, maxFilterValues) + `"a"`
	for _, c := range []struct {
		shop             *basketShop
		parameters, want string
	}{
		{shop, `"only":"size=s"`, "brand, category"},
		{shop, `"only":"vases"`, "attribute=value"},
		{shop, `"only":{"category":[]}`, "has no value"},
		{shop, `"not":{"brand":[` + many + `]}`, "at most 256 values"},
		{shop, `"baseline":"yes"`, "expected a boolean"},
		{bare, `"not":"brand=b1"`, "has no catalogue"},
		{sequences, `"only":"brand=b1"`, "sequence model"},
		{sequences, `"baseline":true`, "sequence model"},
	} {
		w := c.shop.request("history=a", c.parameters)
		if w.Code != 400 || !strings.Contains(w.Body.String(), c.want) {
			t.Errorf("%.40s: %d %s, want %s", c.parameters, w.Code, w.Body, c.want)
		}
	}
	s, _ := toyServer(t)
	body := strings.Replace(nodetest.Request, "{", `{"parameters":{"titles":true},`, 1)
	w := ask(s.handler(), "POST", inferPath, body, nil)
	if !strings.Contains(w.Body.String(), "recommends no items") {
		t.Errorf("a classifier replied %d %s", w.Code, w.Body)
	}
}

func TestBaselinePredictionsStayOutOfTheModelsStatistics(t *testing.T) {
	s := newBasketShop(t)
	s.Measure(map[string]uint64{"toy": 1})
	for _, baseline := range []bool{true, false} {
		o := s.offer("customer=c2", fmt.Sprintf(`"baseline":%t`, baseline))
		if (o.answer == baselineAnswer) != baseline {
			t.Errorf("baseline %t: the answer is %s", baseline, o.answer)
		}
		s.buy(o.id, "i4")
		if got := s.Servings()[0]; (got.Requests == 0) != baseline || got.Examples != 0 {
			t.Errorf("baseline %t: got %+v", baseline, got)
		}
	}
}

func TestAMisspeltKeyDoesNotBecomeAnAttribute(t *testing.T) {
	s := newCatalogueShop(t)
	w := ask(s.handler(), "POST", "/v2/tables/sales/catalogue",
		`{"item":"i3","brnad":"b1","category":"k4"}`, s.token.show)
	if body := w.Body.String(); w.Code != 400 || !strings.Contains(body, "brnad") ||
		!strings.Contains(body, "it has brand, category") {
		t.Errorf("got %d %s", w.Code, body)
	}
	s.wantOnly(`"only":"category=k3","not":"brand=b1"`, "i13 i23 i3")
}

func TestTheFirstPostGuessesOnlyUsualAttributes(t *testing.T) {
	s := newBasketShop(t)
	w := ask(s.handler(), "POST", "/v2/tables/sales/catalogue",
		`{"item":"i3","availabel":false}`, s.token.show)
	if w.Code != 400 || !strings.Contains(w.Body.String(), "availabel") {
		t.Errorf("got %d %s", w.Code, w.Body)
	}
	s.post("catalogue?attributes=season", `{"item":"i3","season":"winter"}`)
	s.wantOnly(`"only":"season=winter"`, "i3")
}

func TestALargerCatalogueLowersTheRowLimit(t *testing.T) {
	s := newCatalogueShop(t)
	limit := 1_000_000
	s.deps.HistoryRows = func() int { return limit }
	s.Swap(s.model, 2, [32]byte{})
	all := s.histories().purchases
	limit /= 2
	s.post("catalogue", `{"item":"new1"}`)
	if s.histories().purchases != all {
		t.Error("a limit that cuts no rows has reloaded them")
	}
	limit = all.Log.Len() / 2
	s.post("catalogue", `{"item":"new2"}`)
	if got := s.histories().purchases.Log.Len(); got != limit {
		t.Errorf("the index has %d rows, want %d", got, limit)
	}
}

func TestTheRowLimitAllowsForTheCatalogueAfterARestart(t *testing.T) {
	s := newCatalogueShop(t)
	s.must(s.deps.Tables.Close())
	s.open()
	const limit = 100
	s.deps.HistoryRows = func() int {
		if s.deps.Tables.CatalogueBytes() > 0 {
			return limit
		}
		return 2 * limit
	}
	s.Swap(s.model, 1, [32]byte{})
	if got := s.histories().purchases.Log.Len(); got != limit {
		t.Errorf("the index has %d rows, want %d", got, limit)
	}
}
