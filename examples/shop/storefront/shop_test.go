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
	tier.Long.Require(t)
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

	ann.post("/cart", "add=rug").post("/cart", "remove=rug").post("/cart", "add=teapot")
	if picks := ann.section("picks"); !slices.Contains(picks, "teacup") ||
		slices.Contains(picks, "teapot") || slices.Contains(picks, "rug") ||
		!strings.Contains(ann.page, "Total €48") {
		t.Errorf("a cart with a teapot gets %v:\n%s", picks, ann.page)
	}
	ann.post("/checkout", "").expect("picks", ids(catalogue)...)
	if !strings.Contains(ann.page, "purchase</b> <span>Stoneware teapot") ||
		!strings.Contains(ann.get("/cart").page, "Your cart is empty") {
		t.Errorf("after the checkout:\n%s", ann.page)
	}
}

func TestShopWorksWhileTheNodeFails(t *testing.T) {
	broken := httptest.NewServer(http.NotFoundHandler())
	defer broken.Close()
	shop := httptest.NewServer(newShop(node{url: broken.URL}))
	defer shop.Close()
	v := newVisitor(t, shop)
	if got := v.get("/search?q=oak").section("results"); !slices.Equal(got, ids(named("oak"))) ||
		!strings.Contains(v.page, ">failed<") {
		t.Errorf("results %v:\n%s", got, v.page)
	}
	if strings.Contains(v.get("/search?q=<script>").page, "<script>") {
		t.Error("the query is not escaped")
	}
	v.post("/cart", "add=mug").post("/cart", "add=mug").post("/cart", "add=no&remove=rug")
	if !strings.Contains(v.page, "Total €18") || !strings.Contains(v.post("/checkout", "").page,
		"Thank you") {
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
