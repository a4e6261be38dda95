package inference

import (
	"encoding/json"
	"fmt"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc/credentials/insecure"

	"choir.example/internal/basket"
	"choir.example/internal/data/schemas"
	"choir.example/internal/predict/scoring"
	"choir.example/model"
	"choir.example/node/internal/storetest"
	"choir.example/node/store"
)

// basketShop is a server with the basket recommender "toy" and its table "sales".
type basketShop struct {
	*Server
	t      testing.TB
	dir    string
	header string // of the table's files
	model  *model.Model
}

const salesHeader = "line,customer,at,item,units\n"

func salesSchema(items []string) *schemas.Schema {
	s := &schemas.Schema{Name: "sales", Unit: "row", Label: "item", Grow: true, Baskets: true,
		Columns: []schemas.Column{
			{Name: "customer", Owner: true, Required: true},
			{Name: "at", Kind: schemas.Time, Required: true},
			{Name: "history", Kind: schemas.Sequence, Length: 20, Max: float64(len(items)), Of: "item",
				By: "customer"},
			{Name: "item", Kind: schemas.ID, Categories: items},
			{Name: "units", Quantity: true},
			{Name: "line", Kind: schemas.Key, Key: true},
		}}
	s.Complete()
	return s
}

// newBasketShop sells the items i0 to i59. Customer cN has bought one pair, such as i4 and i5 for c2
// and c32. The pair of i0 and i1 is the most popular.
func newBasketShop(t testing.TB) *basketShop {
	var items []string
	for i := range 60 {
		items = append(items, fmt.Sprint("i", i))
	}
	var sales strings.Builder
	for i := range 242 {
		fmt.Fprintf(&sales, "%d,c%d,2026-03-10 10:00,i%d,1\n", i, i/2, i%60)
	}
	return basketShopOf(t, items, sales.String())
}

// basketShopOf imports sales, and serves a model that is trained on them.
func basketShopOf(t testing.TB, items []string, sales string) *basketShop {
	return trainedShop(t, salesSchema(items), salesHeader, sales)
}

func trainedShop(t testing.TB, own *schemas.Schema, header, sales string) *basketShop {
	s, items := &basketShop{t: t, dir: t.TempDir(), header: header}, own.LabelColumn().Categories
	recommend, view := model.RecommendBaskets, basket.View
	if own.Problem() == schemas.Events {
		recommend, view = model.RecommendEvents, basket.ViewEvents
	}
	s.open(own)
	s.load(sales)
	ids, m := len(items)+1, &model.Model{Name: "toy", Variant: "float32", Schema: own.WithoutKeys()}
	spec, err := model.Head{Recommend: recommend, Repeats: true}.Spec(
		model.DefaultArchitecture(m.Schema), []int{20}, ids, ids)
	s.must(err)
	m.Network, err = spec.Compile()
	s.must(err)
	m.Statistics, err = schemas.NewStatistics(m.Schema, []int64{5})
	s.must(err)
	m.Params = m.Network.Initial(0)
	p, err := loadPurchases(m, s.deps.Tables.Main(), 0, false)
	s.must(err)
	for range basket.Rounds {
		var sum []int64
		for _, n := range p.Log.Count(view(m.Params, ids)) {
			sum = append(sum, int64(n))
		}
		view(m.Params, ids).Advance(sum)
	}
	p.close()
	s.model = m
	s.Swap(m, 1, [32]byte{})
	return s
}

func (s *basketShop) must(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

func (s *basketShop) open(tables ...*schemas.Schema) {
	s.Server = bareServer(s.t)
	s.deps.Now = func() time.Time { return time.Date(2026, 3, 12, 0, 0, 0, 0, time.UTC) }
	s.deps.Personalises = func(*model.Model) bool { return true }
	withTables(s.t, s.Server, s.dir, tables...)
}

func (s *basketShop) restart() {
	s.must(s.deps.Tables.Close())
	s.open()
	s.Swap(s.model, 1, [32]byte{})
}

func (s *basketShop) load(sales string) (importID string) {
	s.t.Helper()
	done, err := s.deps.Tables.Main().Import(s.t.Context(), strings.NewReader(s.header+sales),
		store.Source{Name: "sales.csv", Exports: store.ExportsRows})
	s.must(err)
	return done.Import.ID
}

func (s *basketShop) post(route, body string) {
	s.t.Helper()
	if w := ask(s.handler(), "POST", "/v2/tables/sales/"+route, body, s.token.show); w.Code != 200 {
		s.t.Fatalf("%s: %d %s", body, w.Code, w.Body)
	}
}

func (s *basketShop) send(sales string) { s.post("rows", s.header+sales) }

func (s *basketShop) buy(predictionID string, items ...any) {
	s.t.Helper()
	_, err := s.addFeedback(Feedback{PredictionID: predictionID, Outcome: items})
	s.must(err)
}

// offerRequest returns a request with inputs such as "customer=c1&history=i2 i3".
func offerRequest(inputs, parameters string) string {
	var tensors []string
	for input := range strings.SplitSeq(inputs, "&") {
		name, value, _ := strings.Cut(input, "=")
		tensors = append(tensors,
			fmt.Sprintf(`{"name":%q,"datatype":"BYTES","shape":[1],"data":[%q]}`, name, value))
	}
	return fmt.Sprintf(`{"inputs":[%s],"parameters":{%s}}`, strings.Join(tensors, ","), parameters)
}

type offer struct {
	items                []string
	scores               map[string]float64
	id, warnings, answer string
}

// allItems asks for more items than the release has.
const allItems = `"k":100`

func (s *basketShop) request(inputs, parameters string) *httptest.ResponseRecorder {
	return ask(s.handler(), "POST", inferPath, offerRequest(inputs, parameters), nil)
}

func (s *basketShop) offer(inputs, parameters string) offer {
	s.t.Helper()
	var got struct {
		Parameters map[string]string
		Outputs    []Tensor
	}
	w := s.request(inputs, parameters)
	if err := json.Unmarshal(w.Body.Bytes(), &got); err != nil || w.Code != 200 {
		s.t.Fatalf("%s: %d %s", inputs, w.Code, w.Body)
	}
	o := offer{nil, map[string]float64{}, got.Parameters["prediction_id"], got.Parameters["warnings"],
		got.Parameters["answer"]}
	for i, item := range got.Outputs[0].Data {
		if name := item.(string); name != "" {
			o.items, o.scores[name] = append(o.items, name), got.Outputs[1].Data[i].(float64)
		}
	}
	return o
}

// ranking returns the warnings, and the rounded scores of all items.
func (s *basketShop) ranking(inputs, parameters string) string {
	o := s.offer(inputs, allItems+parameters)
	text := o.warnings
	for _, item := range slices.Sorted(slices.Values(o.items)) {
		text += fmt.Sprintf(" %s:%.4f", item, o.scores[item])
	}
	return text
}

// wantBest checks the best items, in alphabetical order.
func (s *basketShop) wantBest(inputs, parameters string, want ...string) {
	s.t.Helper()
	got := s.offer(inputs, parameters).items
	if !slices.Equal(slices.Sorted(slices.Values(got[:min(len(got), len(want))])), want) {
		s.t.Errorf("%s {%s}: got %v, want %v first", inputs, parameters, got, want)
	}
}

func (s *basketShop) wantOffered(inputs, item string, want bool) {
	s.t.Helper()
	if slices.Contains(s.offer(inputs, allItems).items, item) != want {
		s.t.Errorf("%s: offered %s: %t, want %t", inputs, item, !want, want)
	}
}

// scored returns the items for a customer in a scored file.
func (s *basketShop) scored(customer float64, q scoring.Request) []string {
	s.t.Helper()
	m := s.models()["toy"]
	row := make(schemas.Row, m.model.Schema.Values())
	row[0] = customer
	got, err := s.scoreBatch(s.t.Context(), m, scoring.EncodeRequest(q, []schemas.Row{row}), fullAccess)
	s.must(err)
	return got.Outputs[0].Texts
}

func TestNextBasket(t *testing.T) {
	s := newBasketShop(t)
	s.wantBest("customer=c2", "", "i4", "i5")
	s.wantBest("customer=c2", `"only_new":true`, "i0", "i1")
	s.wantBest("customer=c2", `"exclude":["i4","i0"]`, "i1", "i5")
	s.wantBest("customer=stranger", "", "i0", "i1")
	s.send("a,ann,2026-03-11 10:00,i8,1\n")
	s.wantBest("customer=ann", `"only_new":true`, "i9")
	for onlyNew, want := range map[bool]string{false: "i8", true: "i9"} {
		q := scoring.Request{Model: describedScoring(t, s.Server).Personal, Items: 2, OnlyNew: onlyNew}
		if got := s.scored(schemas.HashOwner("ann"), q); !slices.Contains(got, want) ||
			onlyNew && slices.Contains(got, "i8") {
			t.Errorf("a file with only_new %t got %v, want %s", onlyNew, got, want)
		}
	}
}

func TestOnlyNewOverGRPC(t *testing.T) {
	s, c := startGRPC(t, Config{Dir: t.TempDir(), HTTP: "127.0.0.1:0", GRPC: "127.0.0.1:0",
		RequireToken: new(false)},
		insecure.NewCredentials())
	shop := newBasketShop(t)
	shop.send("a,7,2026-03-11 10:00,i8,1\n")
	s.current.Store(shop.current.Load())
	for onlyNew, parameter := range map[bool]string{false: "", true: `"only_new":{"boolParam":true}`} {
		var reply struct {
			RawOutputContents [][]byte
			Outputs           []struct {
				Contents struct{ BytesContents [][]byte }
			}
		}
		shop.must(c.ask(t.Context(), t, "ModelInfer", fmt.Sprintf(`{"modelName":"toy",
			"parameters":{%s},"outputs":[{"name":"items"}],"inputs":[
			{"name":"customer","datatype":"INT64","shape":[1],"contents":{"int64Contents":[7]}}]}`,
			parameter), &reply))
		if got := fmt.Sprintf("%q", reply); strings.Contains(got, "i8") == onlyNew {
			t.Errorf("only_new %t: %s", onlyNew, got)
		}
	}
}

func TestListedItemsAreASetOfAnySize(t *testing.T) {
	s := newBasketShop(t)
	var given, partners []string
	for i := 10; i < 60; i += 2 {
		given, partners = append(given, fmt.Sprint("i", i)), append(partners, fmt.Sprint("i", i+1))
	}
	forward := "history=" + strings.Join(given, " ")
	s.wantBest(forward, allItems, partners...)
	s.wantOffered(forward, "i10", false)
	slices.Reverse(given)
	if s.ranking(forward, "") != s.ranking("history=i20 "+strings.Join(given, " "), "") {
		t.Error("the order or a repeated item changed the scores")
	}
	s.wantBest(`customer=c2&history=["i8"]`, "", "i9")
}

func TestANewItemReachesItsBuyerAndAfterThreeBuyersOthers(t *testing.T) {
	const sale = "a,ann,2026-03-11 10:00,green tea,1\n"
	for name, sell := range map[string]func(s *basketShop){
		"import":   func(s *basketShop) { s.load(sale) },
		"row":      func(s *basketShop) { s.send(sale) },
		"feedback": func(s *basketShop) { s.buy(s.offer("customer=ann", "").id, "green tea") },
	} {
		t.Run(name, func(t *testing.T) {
			s := newBasketShop(t)
			index := s.models()["toy"].histories.purchases
			sell(s)
			s.wantBest("customer=ann", "", "green tea")
			s.send("b,bob,2026-03-11 10:00,green tea,1\n")
			s.wantOffered("customer=c2", "green tea", false)
			s.send("c,eve,2026-03-11 10:00,green tea,1\n")
			s.wantOffered("customer=c2", "green tea", true)
			s.wantOffered("history=i4 green tea", "green tea", false)
			if name != "import" && index != s.models()["toy"].histories.purchases {
				t.Error("the table was read again")
			}
			before := s.ranking("customer=ann", "")
			s.restart()
			if after := s.ranking("customer=ann", ""); after != before {
				t.Errorf("a restart changed\n%s\nto\n%s", before, after)
			}
		})
	}
}

func TestFeedbackFormsOneBasket(t *testing.T) {
	s := newBasketShop(t)
	id, asked := s.offer("customer=ann", "").id, s.deps.Now()
	s.buy(id, "i10", "i20")
	s.deps.Now = func() time.Time { return asked.Add(20 * time.Hour) }
	s.buy(id, "i30")
	rows, err := storetest.Rows(s.deps.Tables.Main(), nil)
	s.must(err)
	rows = slices.DeleteFunc(rows, func(r schemas.Row) bool { return r[1] != float64(asked.Unix()) })
	got := s.offer("customer=ann", "").scores
	if len(rows) != 3 || got["i10"] == 0 || got["i10"] != got["i30"] {
		t.Errorf("%d of 3 rows have the prediction's time; scores %v", len(rows), got)
	}
}

func TestUndonePurchasesAreNotRecommended(t *testing.T) {
	for name, undo := range map[string]string{
		"cancelled": "b,ann,2026-03-11 12:00,new,-2\n",
		"replaced":  "a,ann,2026-03-11 10:00,i8,2\n",
	} {
		t.Run(name, func(t *testing.T) {
			s := newBasketShop(t)
			s.send("a,ann,2026-03-11 10:00,new,2\n")
			s.wantBest("customer=ann", "", "new")
			s.send(undo)
			s.wantOffered("customer=ann", "new", false)
			before := s.ranking("customer=ann", "")
			s.restart()
			if after := s.ranking("customer=ann", ""); after != before {
				t.Errorf("a restart changed\n%s\nto\n%s", before, after)
			}
		})
	}
}

// Removed rows leave memory without waiting for a request. Predictions are then the same as if the
// rows had never been stored.
func TestRemovedRowsLeaveTheRecommender(t *testing.T) {
	for name, remove := range map[string]func(s *basketShop, importID string) error{
		"erasure": func(s *basketShop, _ string) error {
			eraseCustomer(s.t, s.Server, "ann", func() { s.wantOffered("customer=ann", "new", false) })
			return nil
		},
		"expiry": func(s *basketShop, _ string) error {
			now := s.deps.Now
			s.must(s.deps.Tables.SetKeep(store.Keep{All: 5 * 24 * time.Hour, Now: now, Machine: now}))
			return s.Forget(nil, func() error {
				_, err := s.deps.Tables.Expire(s.t.Context(), store.Sweep{Destroy: true, Confirm: true})
				return err
			})
		},
		"deleted import": func(s *basketShop, id string) error {
			_, err := s.DeleteImport(id)
			return err
		},
		"dropped table": func(s *basketShop, _ string) error {
			_, err := s.DropTable("sales")
			return err
		},
	} {
		t.Run(name, func(t *testing.T) {
			s := newBasketShop(t)
			want := s.ranking("customer=ann", `,"exclude":"new"`)
			id := s.load("a,ann,2026-03-01 10:00,new,1\nb,ann,2026-03-01 10:00,i8,1\n")
			s.wantOffered("customer=ann", "new", true)
			s.must(remove(s, id))
			log := s.models()["toy"].histories.purchases.Log
			if log.Knows(schemas.HashOwner("ann")) || log.Items.Len() != 61 {
				t.Error("the customer or the item is still in memory")
			}
			if got := s.ranking("customer=ann", `,"exclude":"new"`); got != want {
				t.Errorf("got\n%s\nwant\n%s", got, want)
			}
		})
	}
}

func TestSharedPredictionsRevealNoLocalSales(t *testing.T) {
	s := newBasketShop(t)
	const shared = `,"answer":"shared"`
	observe := func(answer string) string {
		return fmt.Sprint(s.ranking("customer=c2", answer), s.ranking("history=i4 new", answer),
			s.ranking("customer=c2", answer+`,"candidates":"new i8 i9"`),
			s.offer("customer=c2", allItems+answer).answer,
			s.scored(1, scoring.Request{Model: s.models()["toy"].digest, Items: 100}))
	}
	want, personal := observe(shared), observe("")
	s.send("a,ann,2026-03-11 10:00,new,1\nb,ann,2026-03-11 10:00,i8,1\n")
	if observe("") == personal {
		t.Error("the sales did not change the personal prediction")
	}
	if got := observe(shared); got != want {
		t.Errorf("answer: shared got\n%s\nwant\n%s", got, want)
	}
	s.deps.Personalises = func(*model.Model) bool { return false }
	if got := observe(`,"answer":"personal"`); got != want {
		t.Errorf("personalise: false got\n%s\nwant\n%s", got, want)
	}
}

func TestBasketWarnings(t *testing.T) {
	s := newBasketShop(t)
	s.send("a,ann,2026-03-11 10:00,new,1\n")
	for _, c := range []struct{ inputs, parameters, want string }{
		{"customer=ann", `"candidates":["new"]`, ""},
		{"customer=ann", `"candidates":["old"]`, `"old" is not a known item`},
		{"customer=bob", "", "no rows for this customer; predicted without a history"},
		{"customer=bob&history=i4", "", ""},
		{"history=new", "", `does not know which items go with "new"; skipped`},
		{"item=i4", "", "send it as the input history"},
		{"customer=ann&item=i4", "", "send it as the input history"},
		{"customer=ann&at=2026-03-12&item=i4", "", ""},
	} {
		got := s.offer(c.inputs, c.parameters).warnings
		if !strings.Contains(got, c.want) || c.want == "" && got != "" {
			t.Errorf("%+v: got %q", c, got)
		}
	}
	s.model.Unseen = model.UnseenRefuse
	for _, inputs := range []string{"history=new", "history=[{}]", "history=i1&history=i2"} {
		if w := s.request(inputs, ""); w.Code != 400 {
			t.Errorf("%s: %d %s", inputs, w.Code, w.Body)
		}
	}
}

func TestPersonalItemIsOfferedOnlyToItsBuyer(t *testing.T) {
	const card = "Gift card for jane@example.com"
	s := newBasketShop(t)
	for c := 7; c < 10; c++ {
		s.send(fmt.Sprintf("a%d,c%[1]d,2026-03-11 10:00,%s,1\n", c, card))
		s.send(fmt.Sprintf("b%d,c%[1]d,2026-03-11 10:00,4111111111111111,1\n", c))
	}
	s.wantOffered("customer=c7", card, true)
	s.wantOffered("customer=c2", card, false)
	s.wantOffered("customer=c2", "4111111111111111", true)
}

func TestRowLimitKeepsTheNewestPurchases(t *testing.T) {
	s := newBasketShop(t)
	s.send("a,new,2026-03-11 10:00,i1,1\nb,old,2026-03-01 10:00,i2,1\n")
	p, err := loadPurchases(s.model, s.deps.Tables.Main(), 10, true)
	s.must(err)
	if l := p.Log; l.Len() != 10 || !l.Knows(schemas.HashOwner("new")) || l.Knows(schemas.HashOwner("old")) {
		t.Errorf("the index has %d rows, want the 10 with the latest times", l.Len())
	}
}

func TestEmptyCustomerIsAGuest(t *testing.T) {
	s := newBasketShop(t)
	const guest = "customer=&history=i4&line=new"
	if got, want := s.ranking(guest, ""), s.ranking("history=i4", ""); got != want {
		t.Errorf("got %s, want %s", got, want)
	}
	null := strings.Replace(offerRequest(guest, ""), `[""]`, "[null]", 1)
	if w := ask(s.handler(), "POST", inferPath, null, nil); w.Code != 200 {
		t.Errorf("null: %d %s", w.Code, w.Body)
	}
	s.send("900,NA,2026-03-11 10:00,i8,1\n901,NA,2026-03-11 10:00,i9,1\n")
	if got, want := s.ranking("customer=NA", ""), s.ranking("customer=", ""); got != want {
		t.Errorf("NA: got %s, want %s", got, want)
	}
	taken, err := s.addFeedback(Feedback{PredictionID: s.offer("customer=NA", "").id, Outcome: "i8"})
	if err != nil || taken.Examples != 0 || taken.Warning != "1 row without a customer skipped" {
		t.Errorf("feedback: %+v, %v", taken, err)
	}
}

func TestCommasInAHistoryGetAHint(t *testing.T) {
	s := newBasketShop(t)
	for history, want := range map[string]bool{"i4,i5": true, "i4 tea": false, `["a,b"]`: false} {
		if got := s.offer("history="+history, "").warnings; strings.Contains(got, "JSON array") != want {
			t.Errorf("%s: %s", history, got)
		}
	}
}
