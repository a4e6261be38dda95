package main

import (
	"io"
	"net/http"
	"net/http/cookiejar"
	"net/http/httptest"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"choir.example/internal/testutil/program"
	"choir.example/internal/testutil/tier"
)

// A visitor is a browser with its own cookies.
type visitor struct {
	*testing.T
	client http.Client
	shop   string
	page   string // the latest response
}

func newVisitor(t *testing.T, shop *httptest.Server) *visitor {
	jar, _ := cookiejar.New(nil) // cannot fail
	return &visitor{T: t, client: http.Client{Jar: jar}, shop: shop.URL}
}

func (v *visitor) get(path string) *visitor { return v.read(v.client.Get(v.shop + path)) }

func (v *visitor) post(path, form string) *visitor {
	return v.read(v.client.Post(v.shop+path, "application/x-www-form-urlencoded",
		strings.NewReader(form)))
}

func (v *visitor) read(response *http.Response, err error) *visitor {
	if err != nil {
		v.Fatal(err)
	}
	defer response.Body.Close()
	page, err := io.ReadAll(response.Body)
	v.page = string(page)
	if err != nil || !strings.HasSuffix(v.page, "</html>") {
		v.Fatalf("%s: %s, %v:\n%s", response.Request.URL, response.Status, err, page)
	}
	return v
}

// section returns the ids of the products in a section of the page.
func (v *visitor) section(id string) (products []string) {
	_, text, _ := strings.Cut(v.page, `<section id="`+id+`">`)
	text, _, _ = strings.Cut(text, "</section>")
	for _, m := range regexp.MustCompile(`/products/(\w+)`).FindAllStringSubmatch(text, -1) {
		products = append(products, m[1])
	}
	return products
}

// expect checks the first product of a section, and that the node accepted every request.
func (v *visitor) expect(section string, anyOf ...string) {
	v.Helper()
	if got := v.section(section); len(got) == 0 || !slices.Contains(anyOf, got[0]) {
		v.Errorf("%s are %v; want one of %v first", section, got, anyOf)
	}
	if strings.Contains(v.page, ">failed<") {
		v.Error("a request to the node failed")
	}
}

func TestShopWithARealNode(t *testing.T) {
	tier.Costly.Require(t)
	program.TrackSources(t, "choir.example/cmd/choir")
	n, stop, err := startFederation(t.Context(), t.TempDir(), tier.Setting("BINARY"), 1)
	if err != nil {
		t.Fatal(err)
	}
	defer stop()
	shop := httptest.NewServer(newShop(n))
	defer shop.Close()

	ann, bob := newVisitor(t, shop), newVisitor(t, shop)
	ann.get("/products/mug").expect("picks", "dripper")
	bob.get("/products/robe").expect("picks", "basket")
	ann.get("/").expect("picks", ids(inCollection("Coffee"))...)
	bob.get("/").expect("picks", ids(inCollection("Bath"))...)

	// The README suggests this search.
	guest := newVisitor(t, shop)
	before := guest.get("/search?q=Linen").section("results")
	after := guest.get("/products/plate").get("/search?q=Linen").section("results")
	if len(after) != len(named("linen")) ||
		slices.Index(after, "napkins") >= slices.Index(before, "napkins") {
		t.Errorf("a plate changes the results for linen from %v to %v", before, after)
	}
	for query, collection := range map[string]string{"cosy": "Living", "绿植": "Plants"} {
		newVisitor(t, shop).get("/search?q="+url.QueryEscape(query)).
			expect("picks", ids(inCollection(collection))...)
	}
	ann.get("/search?q=...").expect("picks", ids(inCollection("Coffee"))...)
	for _, query := range []string{"na", "none", "null"} {
		if strings.Contains(newVisitor(t, shop).get("/search?q="+query).page, ">failed<") {
			t.Errorf("the node refuses a search for %q", query)
		}
	}

	ann.post("/cart", "add=rug").post("/cart", "remove=rug").post("/cart", "add=teapot")
	if picks := ann.section("picks"); !slices.Contains(picks, "teacup") ||
		slices.Contains(picks, "teapot") || slices.Contains(picks, "rug") ||
		!strings.Contains(ann.page, "Total €48") {
		t.Errorf("a cart with a teapot gets %v:\n%s", picks, ann.page)
	}
	ann.post("/checkout", "order=1").expect("picks", ids(catalogue)...)
	if !strings.Contains(ann.page, "purchase</b> <span>Stoneware teapot") ||
		!strings.Contains(ann.get("/cart").page, "Your cart is empty") {
		t.Errorf("after the checkout:\n%s", ann.page)
	}
	t.Run("similar items", func(t *testing.T) { testSimilarItemsFillTheShelf(t, shop) })
	t.Run("own products", func(t *testing.T) { testOwnProductsAreNotOffered(t, shop) })
	t.Run("remove", func(t *testing.T) { testCartShelfReactsToRemove(t, shop) })
}

// Without the filter, a moka pot would bring up its companion, which belongs to another collection.
func testSimilarItemsFillTheShelf(t *testing.T, shop *httptest.Server) {
	v := newVisitor(t, shop)
	for _, p := range catalogue {
		picks := v.get("/products/" + p.ID).section("picks")
		if len(picks) != shelf || slices.ContainsFunc(picks,
			func(id string) bool { return id == p.ID || byID[id].Collection != p.Collection }) {
			t.Errorf("items similar to %s are %v", p.ID, picks)
		}
	}
}

func testOwnProductsAreNotOffered(t *testing.T, shop *httptest.Server) {
	v := newVisitor(t, shop)
	own := []string{"mug", "dripper", "kettle"}
	for _, id := range own {
		v.get("/products/"+id).post("/cart", "add="+id)
	}
	isOwn := func(id string) bool { return slices.Contains(own, id) }
	visit := func(when string) {
		for _, path := range []string{"/", "/?collection=Coffee", "/products/press", "/cart",
			"/search?q=espresso", "/search?q=...", "/thanks"} {
			picks := v.get(path).section("picks")
			if len(picks) == 0 || slices.ContainsFunc(picks, isOwn) {
				t.Errorf("%s, %s offers %v", when, path, picks)
			}
		}
	}
	visit("before the checkout")
	v.post("/checkout", "order=1")
	visit("after the checkout")
}

// After Remove, the shelf changes, and no longer has the removed product's companion.
func testCartShelfReactsToRemove(t *testing.T, shop *httptest.Server) {
	for _, c := range []struct{ add, remove string }{{"teapot", "teapot"}, {"mug robe", "robe"},
		{"mug robe", "mug"}, {"fig desklamp", "fig"}, {"pan armchair notebook", "pan"},
		{"pan armchair notebook", "armchair"}} {
		v := newVisitor(t, shop)
		for id := range strings.FieldsSeq(c.add) {
			v.get("/products/"+id).post("/cart", "add="+id)
		}
		before := v.section("picks")
		after := v.post("/cart", "remove="+c.remove).section("picks")
		if len(after) != shelf || slices.Equal(after, before) || slices.Contains(after, c.remove) ||
			slices.Contains(after, byID[c.remove].goesWith) {
			t.Errorf("%+v changes the shelf from %v to %v", c, before, after)
		}
	}
}

// shopWithoutNode returns a shop whose node fails every request.
func shopWithoutNode(t *testing.T) *httptest.Server {
	broken := httptest.NewServer(http.NotFoundHandler())
	t.Cleanup(broken.Close)
	shop := httptest.NewServer(newShop(node{url: broken.URL}))
	t.Cleanup(shop.Close)
	return shop
}

func TestDoubleClickBuysOnceAndSaysSo(t *testing.T) {
	v := newVisitor(t, shopWithoutNode(t))
	for i, id := range []string{"mug", "rug"} {
		button := regexp.MustCompile(`name="order" value="(\d+)"`).
			FindStringSubmatch(v.post("/cart", "add="+id).page)
		first := v.post("/checkout", "order="+button[1]).page
		v.post("/checkout", "order="+button[1])
		if strings.Contains(first, "only once") || !strings.Contains(v.page, "only once") ||
			!slices.Equal(v.section("order"), []string{id}) ||
			strings.Count(v.page, ">purchase</b>") != i+1 {
			t.Errorf("after a double click:\n%s", v.page)
		}
	}
	v.post("/cart", "add=fig").post("/checkout", "order=2")
	if !strings.Contains(v.get("/cart").page, "Total €") {
		t.Error("the form of an earlier order buys the new cart")
	}
}

func TestOnlyBuyersAreThanked(t *testing.T) {
	v := newVisitor(t, shopWithoutNode(t))
	for _, page := range []string{v.get("/thanks").page, v.get("/thanks?repeated").page,
		v.post("/checkout", "").page, v.post("/checkout", "order=1").page} {
		if strings.Contains(page, "Thank you") || !strings.Contains(page, "Your cart is empty") {
			t.Errorf("a guest who bought nothing sees:\n%s", page)
		}
	}
}

func TestSearchWithoutWordsSaysSo(t *testing.T) {
	v := newVisitor(t, shopWithoutNode(t)).get("/search?q=???")
	if !strings.Contains(v.page, "Search for one or a few words") {
		t.Error(v.page)
	}
}

func TestShopWorksWhileTheNodeFails(t *testing.T) {
	v := newVisitor(t, shopWithoutNode(t))
	if got := v.get("/search?q=oak").section("results"); !slices.Equal(got, ids(named("oak"))) ||
		!strings.Contains(v.page, ">failed<") {
		t.Errorf("results %v:\n%s", got, v.page)
	}
	if strings.Contains(v.get("/search?q=<script>").page, "<script>") {
		t.Error("the query is not escaped")
	}
	v.post("/cart", "add=mug").post("/cart", "add=mug").post("/cart", "add=no&remove=rug")
	if !strings.Contains(v.page, "Total €18") ||
		!strings.Contains(v.post("/checkout", "order=1").page, "Thank you") {
		t.Errorf("the checkout failed:\n%s", v.page)
	}
}

func TestCatalogueIsComplete(t *testing.T) {
	drawings, _ := files.ReadFile("pages/drawings.html")
	for _, p := range catalogue {
		if !strings.Contains(string(drawings), `<g id="`+p.ID+`"`) || byID[p.goesWith] == nil ||
			p.Euros == 0 || interests[p.Collection] == nil {
			t.Errorf("%+v lacks a drawing, a companion, a price or search terms", p)
		}
	}
}

func TestSeedDeterminesTheVisits(t *testing.T) {
	now := time.Now()
	if log := syntheticEvents(1, 0, now); log != syntheticEvents(1, 0, now) ||
		log == syntheticEvents(2, 0, now) {
		t.Error("the seed does not determine the visits")
	}
}
